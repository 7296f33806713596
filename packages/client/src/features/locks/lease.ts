/**
 * A lease is a set of keys whose times to live this process renews as long as it runs.
 *
 * A key is gone at most `ttlMs` after its last renewal, so its presence does not prove that its
 * owner lives. Each key costs three writes in `ttlMs`: for thousands of keys, give each owner one
 * leased key and let the others refer to it.
 */
import { setMaxListeners } from "node:events";
import { captureContext, type InContext, outsideTransactions } from "@titan/platform";
import { CLEANUP, Cleanup, type CleanupDeps, type HeldLease } from "../../call/cleanup.js";
import { IS_URGENT, nothing, wholeMs } from "../../model/call-scope.js";
import { isClientError, notApplied } from "../../model/errors.js";
import { type Key, keyToBytes, retainKey, toLatin1 } from "../../model/keys.js";
import { asUncertain, isUncertain } from "../../model/outcomes.js";
import type {
  CallOptions,
  CasRequest,
  CasResult,
  Entry,
  PutOptions,
  WriteResult,
} from "../../model/requests.js";
import {
  hasPassedByWall,
  isNearlyOver,
  LeaseTimer,
  type Moment,
  momentOf,
  RENEWALS,
  RETRY_MS,
  TRUSTED_SHARE,
} from "./lease-timer.js";
import { Turns } from "./turns.js";

export interface LeaseOptions {
  /** How long the keys outlive their owner, from 1_000 ms to a day. @default 10_000 */
  readonly ttlMs?: number | undefined;
  /**
   * Whether a new key is removed again if its `put` times out or is aborted. With `false`, the
   * lease keeps the key if it was stored. @default true
   */
  readonly undoAbandonedPuts?: boolean | undefined;
}

/** A set of keys that expire `ttlMs` after this process ends. */
export interface Lease<V = string> extends AsyncDisposable {
  readonly ttlMs: number;
  /** The keys of the lease, oldest first. A key that somebody else changes drops out. */
  readonly keys: readonly Key[];
  /** Fires when a key could not be renewed in time, or the lease or the client has ended. */
  readonly signal: AbortSignal;
  /**
   * Stores `value` for as long as the lease lives. Writes of one key wait for each other, and each
   * deadline begins with its turn. A new key is removed again if its put times out or is aborted.
   * After another unknown outcome, the lease keeps the key if the next renewal finds the value.
   * @throws ClientError `CLIENT_OVERLOADED` beyond 1,024 keys or 1,024 waiting puts of one key,
   *   `CLIENT_CLOSED` once the lease is over, and those of a put
   */
  put(key: Key, value: V, options?: CallOptions): Promise<WriteResult>;
  /** Deletes a key, unless somebody else has written it since. @returns whether it did */
  delete(key: Key, options?: CallOptions): Promise<boolean>;
  /** Deletes all keys and ends the lease. Idempotent. If it rejects, what is left expires. */
  revoke(): Promise<void>;
}

export const MAX_LEASE_KEYS = 1_024;
/** How many puts of one key may wait for their turn. */
export const MAX_LEASE_PUTS = 1_024;
/**
 * How many unconfirmed values of a key are remembered. If an older one was stored, it is left to
 * expire.
 */
const MAX_UNSURE = 16;
const NOT_RENEWED = "a key could not be renewed in time";

/** A lease needs these calls of a client whose values are bytes. */
export interface LeaseCalls<V = Uint8Array> {
  put(key: Key, value: V, options?: PutOptions): Promise<WriteResult>;
  cas(key: Key, request: CasRequest<V>, options?: CallOptions): Promise<CasResult<V, Key>>;
  getEntry(key: Key, options?: CallOptions): Promise<Entry<V, Key> | undefined>;
}

export interface LeaseDeps<V> extends CleanupDeps {
  readonly calls: LeaseCalls;
  readonly undoAbandonedPuts?: boolean;
  /** The timeout of a put that has none of its own. */
  readonly timeoutMs?: number;
  encode(value: V): Uint8Array;
}

/** What a key holds, as far as is known. */
interface Stored {
  readonly value: Uint8Array;
  readonly revision: number;
}

interface LeasedKey {
  readonly key: Key;
  /** The key as a Latin-1 string, under which it is stored in `#held`. */
  readonly name: string;
  /** The last write that is known to have happened. */
  stored: Stored | undefined;
  /** The latest write whose answer arrived after its put had given up. */
  lateWrite?: WriteResult;
  /** Values that may have been written since `stored`. */
  unsure: readonly Uint8Array[];
  /** Values of unanswered puts. Unlike renewals, they may still land after later writes. */
  unanswered: readonly Uint8Array[];
  /**
   * Whether the lease should keep the key. With `undoAbandonedPuts`, it is false while every put of
   * the key has been refused, timed out or been aborted.
   */
  isWanted: boolean;
  /** When the last put or renewal that succeeded began; undefined before the first. */
  asked: Moment | undefined;
  readonly turns: Turns;
  /** How many puts wait or run; at most {@link MAX_LEASE_PUTS}. */
  puts: number;
  cancelRenewal: () => void;
}

export class RenewedLease<V> implements Lease<V>, HeldLease {
  readonly #deps: LeaseDeps<V>;
  readonly #held = new Map<string, LeasedKey>();
  readonly #over = new AbortController();
  readonly #inHolderContext: InContext = captureContext();
  readonly #validity: LeaseTimer;
  #revoking: Promise<void> | undefined;

  constructor(
    readonly ttlMs: number,
    deps: LeaseDeps<V>,
  ) {
    this.#deps = deps;
    // Every renewal that is in flight listens to this signal.
    setMaxListeners(0, this.#over.signal);
    this.#validity = new LeaseTimer(deps.clock, {
      onDoubt: () => {
        for (const leased of this.#held.values()) this.#renewIn(leased, 0);
      },
      onEnd: () => this.#end(NOT_RENEWED),
    });
    deps.holdings.add(this);
  }

  get keys(): readonly Key[] {
    return [...this.#held.values()].map(({ key }) => key);
  }

  get signal(): AbortSignal {
    return this.#over.signal;
  }

  async put(key: Key, value: V, options?: CallOptions): Promise<WriteResult> {
    const bytes = this.#deps.encode(value);
    const name = toLatin1(keyToBytes(key));
    this.#checkLive();
    const leased = this.#held.get(name) ?? this.#admit(newKey(retainKey(key), name));
    if (leased.puts >= MAX_LEASE_PUTS) {
      throw notApplied(
        "CLIENT_OVERLOADED",
        `${MAX_LEASE_PUTS} puts are already queued for this key`,
      );
    }
    leased.puts += 1;
    return leased.turns.unlessAbortedFirst(options, "not-applied", (onTurn) =>
      this.#putInTurn(leased, (now) => {
        onTurn();
        return this.#write(now, bytes, options);
      }).finally(() => {
        leased.puts -= 1;
      }),
    );
  }

  async delete(key: Key, options?: CallOptions): Promise<boolean> {
    const name = toLatin1(keyToBytes(key));
    this.#checkLive();
    const leased = this.#held.get(name);
    if (leased === undefined) return false;
    return leased.turns.unlessAbortedFirst(options, "unknown", (onTurn) =>
      leased.turns.run(async () => {
        onTurn();
        this.#drop(leased);
        return this.#remove(leased, options).catch((error: unknown) => {
          throw asUncertain(error, "the key was detached from the lease and will expire");
        });
      }),
    );
  }

  revoke(): Promise<void> {
    this.#revoking ??= this.#removeAll("the lease was revoked");
    return this.#revoking;
  }

  giveBack(options: CallOptions): Promise<void> {
    this.#revoking ??= this.#removeAll("the client is closed", options);
    return this.#revoking.catch(nothing);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke();
  }

  /**
   * Runs a put after the key's earlier operations. If one of those has dropped the key, it is added
   * to the lease again.
   */
  #putInTurn<Result>(
    leased: LeasedKey,
    write: (leased: LeasedKey) => Promise<Result>,
  ): Promise<Result> {
    return leased.turns.run(async () => {
      this.#checkLive();
      const now = this.#held.get(leased.name);
      if (now !== undefined && now !== leased) return this.#putInTurn(now, write);
      if (now === undefined) this.#admit(Object.assign(leased, NEVER_WRITTEN));
      return write(leased);
    });
  }

  async #write(
    leased: LeasedKey,
    value: Uint8Array,
    options: CallOptions | undefined,
  ): Promise<WriteResult> {
    const { calls, clock, undoAbandonedPuts = true } = this.#deps;
    const { unsure } = leased;
    const asked = momentOf(clock);
    leased.isWanted ||= !undoAbandonedPuts;
    leased.unsure = [...unsure, value].slice(-MAX_UNSURE);
    // The renewals of a lease with keys keep the process alive, so waiting for an answer is free.
    const usedAtMs = (): number =>
      this.#held.size > 0 && !this.signal.aborted ? clock.monotonicMs() : this.#deps.usedAtMs();
    const cleanup = new Cleanup<WriteResult>({ ...this.#deps, usedAtMs }, ({ answer }, last) =>
      this.#undoPut(leased, answer, last),
    );
    try {
      // The renewals of a stored key wait for this put, which takes their place.
      const isNew = leased.asked === undefined;
      const call = { ...options, ttlMs: this.ttlMs, [CLEANUP]: cleanup, [IS_URGENT]: !isNew };
      const { revision } = await cleanup.unlessDone(calls.put(leased.key, value, call));
      leased.isWanted = true;
      if (isNew && isNearlyOver(clock, asked, this.ttlMs, this.ttlMs)) {
        await this.#confirm(leased, { value, revision }, asked, options);
      } else {
        this.#renewed(leased, { value, revision }, asked);
      }
      return { revision };
    } catch (error) {
      if (isUncertain(error)) {
        leased.isWanted ||= !hasGivenUp(error);
        leased.unanswered = [...leased.unanswered, value].slice(-MAX_UNSURE);
        // The next renewal finds out whether the put happened.
        this.#renewIn(leased, this.ttlMs / RENEWALS);
      } else {
        leased.unsure = unsure;
        if (leased.stored === undefined && unsure.length === 0) this.#drop(leased);
      }
      throw error;
    }
  }

  /**
   * Renews a new key whose put was answered late, within the put's deadline. The key's TTL may have
   * begun only just now, but without a renewal it has to be counted from `asked`.
   */
  async #confirm(
    leased: LeasedKey,
    stored: Stored,
    asked: Moment,
    options: CallOptions | undefined,
  ): Promise<void> {
    const { clock, timeoutMs = Number.POSITIVE_INFINITY } = this.#deps;
    const elapsedMs = (): number => clock.monotonicMs() - asked.monotonicMs;
    leased.stored = stored;
    leased.unsure = [];
    const leftMs = Math.floor((options?.timeoutMs ?? timeoutMs) - elapsedMs());
    if (leftMs > 0) await this.#renew(leased, leftMs, options?.signal).catch(nothing);
    if (leased.asked !== undefined) return;
    const trustedMs = this.ttlMs * TRUSTED_SHARE;
    if (elapsedMs() >= trustedMs || hasPassedByWall(clock, asked, trustedMs))
      return this.#end(NOT_RENEWED);
    leased.asked = asked;
    this.#armEnd();
    this.#renewIn(leased, 0);
  }

  /**
   * Removes the value that a failed put has stored, unless the program expects the lease to keep
   * the key. Only the revision identifies that write, since anyone may store the same value. It
   * does not wait in the key's queue.
   */
  async #undoPut(
    leased: LeasedKey,
    write: WriteResult | undefined,
    options: CallOptions | undefined,
  ): Promise<boolean> {
    if (write === undefined) return false;
    const held = this.#held.get(leased.name);
    if (!this.signal.aborted && held?.isWanted === true) {
      held.lateWrite = write;
      return false;
    }
    const isRemoved = await this.#removeIf(leased.key, write, [], options);
    if (!leased.isWanted && leased.puts === 0) this.#drop(leased);
    return isRemoved;
  }

  #remove(leased: LeasedKey, options?: CallOptions): Promise<boolean> {
    const { key, stored, lateWrite } = leased;
    const values = ownValues(leased);
    const cleanup = new Cleanup(
      this.#deps,
      async (_, last) =>
        (await this.#removeIf(key, stored, [], last)) || this.#removeIf(key, lateWrite, [], last),
    );
    return cleanup.unlessDone(this.#removeIf(key, stored, values, options));
  }

  /** Removes the key if it has the revision of `write`, or one of `values`. */
  async #removeIf(
    key: Key,
    write: WriteResult | undefined,
    values: readonly Uint8Array[],
    options: CallOptions | undefined,
  ): Promise<boolean> {
    const known = write === undefined ? [] : [{ revision: write.revision }];
    for (const expected of [...known, ...values.map((value) => ({ value }))]) {
      const { applied } = await this.#deps.calls.cas(key, { expected, remove: true }, options);
      if (applied) return true;
    }
    return false;
  }

  async #removeAll(why: string, options?: CallOptions): Promise<void> {
    this.#end(why);
    const removals = [...this.#held.values()].map((leased) =>
      leased.turns.run(async () => {
        await this.#remove(leased, options);
      }),
    );
    this.#held.clear();
    const results = await Promise.allSettled(removals);
    const failed = results.find((result) => result.status === "rejected");
    if (failed) throw asUncertain(failed.reason, "the lease has ended; remaining keys will expire");
  }

  #renewed(leased: LeasedKey, stored: Stored, asked: Moment): void {
    leased.stored = stored;
    leased.unsure = [];
    leased.asked = asked;
    this.#armEnd();
    const dueMs = asked.monotonicMs + this.ttlMs / RENEWALS;
    this.#renewIn(leased, Math.max(0, dueMs - this.#deps.clock.monotonicMs()));
  }

  /** Sets the timer that ends the lease when the first of its keys expires. */
  #armEnd(): void {
    this.#validity.stop();
    if (this.#over.signal.aborted) return;
    let first: Moment | undefined;
    for (const { asked } of this.#held.values()) {
      if (asked === undefined) continue;
      if (first === undefined || asked.monotonicMs < first.monotonicMs) first = asked;
    }
    if (first !== undefined) this.#validity.trust(first, this.ttlMs * TRUSTED_SHARE);
  }

  #renewIn(leased: LeasedKey, delayMs: number): void {
    leased.cancelRenewal();
    if (this.#over.signal.aborted || this.#held.get(leased.name) !== leased) return;
    leased.cancelRenewal = this.#deps.clock.schedule(delayMs, () => {
      const renew = (): Promise<void> => this.#inHolderContext(() => this.#renew(leased));
      leased.turns.run(renew).catch((error: unknown) => {
        const isClosed = isClientError(error) && error.code === "CLIENT_CLOSED";
        if (isClosed) this.#end("the client is closed");
        else this.#renewIn(leased, RETRY_MS);
      });
    });
  }

  async #renew(leased: LeasedKey, maxMs = this.ttlMs, signal = this.signal): Promise<void> {
    if (this.#over.signal.aborted || this.#held.get(leased.name) !== leased) return;
    if (!leased.isWanted) return this.#drop(leased);
    const { calls, clock } = this.#deps;
    const { key } = leased;
    const asked = momentOf(clock);
    const timeoutMs = wholeMs(Math.min(maxMs, this.ttlMs / RENEWALS));
    const options = { timeoutMs, signal, [IS_URGENT]: true };
    const stored = await this.#ownState(leased, options);
    if (stored === undefined) return this.#lose(leased);
    leased.stored = stored;
    const { value, revision } = stored;
    // A write that got no answer may still arrive, even after the lookup.
    const { unsure } = leased;
    const others = unsure.filter((other) => !areEqual(other, value));
    leased.unsure = [...others, value].slice(-MAX_UNSURE);
    const request = { expected: { revision }, value, ttlMs: this.ttlMs };
    try {
      const result = await calls.cas(key, request, options);
      if (result.applied) this.#renewed(leased, { value, revision: result.revision }, asked);
      else if (unsure.length + leased.unanswered.length > 0) this.#renewIn(leased, 0);
      else this.#lose(leased);
    } catch (error) {
      if (isClientError(error) && error.outcome === "not-applied") leased.unsure = unsure;
      throw error;
    }
  }

  /** Returns what the key holds if the lease wrote it. After unknown outcomes this reads it. */
  async #ownState(leased: LeasedKey, options: CallOptions): Promise<Stored | undefined> {
    const { key, stored, unsure } = leased;
    if (unsure.length === 0) return stored;
    const entry = await this.#deps.calls.getEntry(key, options);
    if (entry === undefined) return undefined;
    const isOwn =
      entry.revision === stored?.revision ||
      ownValues(leased).some((value) => areEqual(value, entry.value));
    return isOwn ? { value: entry.value, revision: entry.revision } : undefined;
  }

  #admit(leased: LeasedKey): LeasedKey {
    if (this.#held.size >= MAX_LEASE_KEYS) {
      throw notApplied("CLIENT_OVERLOADED", `a lease can hold at most ${MAX_LEASE_KEYS} keys`);
    }
    this.#held.set(leased.name, leased);
    return leased;
  }

  #drop(leased: LeasedKey): void {
    leased.cancelRenewal();
    if (this.#held.get(leased.name) === leased) this.#held.delete(leased.name);
    this.#armEnd();
  }

  /** Drops a key that somebody else wrote, or that expired while the machine slept. */
  #lose(leased: LeasedKey): void {
    const { asked } = leased;
    const trustedMs = this.ttlMs * TRUSTED_SHARE;
    if (asked !== undefined && hasPassedByWall(this.#deps.clock, asked, trustedMs)) {
      this.#end(NOT_RENEWED);
    }
    this.#drop(leased);
  }

  #checkLive(): void {
    if (!this.#over.signal.aborted) return;
    const { message } = this.#over.signal.reason as Error;
    throw notApplied("CLIENT_CLOSED", message);
  }

  #end(why: string): void {
    if (this.#over.signal.aborted) return;
    for (const { cancelRenewal } of this.#held.values()) cancelRenewal();
    this.#validity.stop();
    this.#deps.holdings.delete(this);
    this.#inHolderContext(() => outsideTransactions(() => this.#over.abort(new Error(why))));
  }
}

/** The state of a key before its first write, until which it cannot expire. */
const NEVER_WRITTEN = { stored: undefined, unsure: [], asked: undefined, isWanted: false } as const;

function newKey(key: Key, name: string): LeasedKey {
  return {
    key,
    name,
    ...NEVER_WRITTEN,
    unanswered: [],
    turns: new Turns(),
    puts: 0,
    cancelRenewal: nothing,
  };
}

function hasGivenUp(error: unknown): boolean {
  return isClientError(error) && ["CLIENT_TIMEOUT", "CLIENT_ABORTED"].includes(error.code);
}

function ownValues({ unsure, unanswered }: LeasedKey): Uint8Array[] {
  return [...new Set([...unsure, ...unanswered])];
}

function areEqual(left: Uint8Array, right: Uint8Array): boolean {
  return Buffer.from(left).equals(right);
}
