/**
 * Implements `update`: it reads the key, calls the user's function, writes the result with
 * compare-and-set, and retries after a conflict.
 *
 * A client's concurrent updates of one key are queued. A *round* applies the waiting functions in order
 * after one read, so n updates do not cost n² attempts. Their results are written as a *chain* (see
 * `update-chain.ts`), so that a watch sees each. A quorum keyspace has no watches, and gets only the final
 * value. No update resolves before the writes, since its function may have seen a value that is never
 * stored. Retries need no backoff: a conflict means that another client succeeded.
 *
 * The write validates the read, so the read may be *unconfirmed*: the leader serves it without checking
 * that it still leads. If the round then writes nothing, it reads the key again before it resolves any
 * update.
 *
 * A queue outlives the call that created it. Each function therefore runs in the async context of its
 * own call, and each request in the context of an update that it serves.
 */

import {
  nameInKeyspace,
  REMOVE,
  type Remove,
  retryConflicts,
  withTimeLeft,
} from "@titan/kv-common";
import { ChurnMap, captureContext, type InContext } from "@titan/platform";
import type { CompareAndSetResponse, KeyValue } from "@titan/proto";
import { type CallScope, latestDeadlineScope } from "../model/call-scope.js";
import {
  abortedError,
  ClientError,
  closedError,
  isClientError,
  notApplied,
  type Outcome,
} from "../model/errors.js";
import type { CallOptions } from "../model/requests.js";
import { mayDependOnReads } from "../model/transaction-refusals.js";
import type { Caller } from "./caller.js";
import { ChainLimit, type Link, toRequest } from "./update-chain.js";

/** A round waits this long for asynchronous functions; a slower one joins a later round. */
const ROUND_WAIT_MS = 100;
/**
 * Requests time out this much before their updates, so that their more specific errors are reported.
 */
const CALL_MARGIN_MS = 5;

type Value = Uint8Array | undefined;
type Stored = Pick<KeyValue, "value" | "revision" | "ttlMs"> | undefined;
type Written = Pick<CompareAndSetResponse, "applied" | "revision"> & {
  readonly current: Stored;
};

/** Replaces get and compare-and-set, in a keyspace that has no revisions. */
export interface UpdateTarget {
  /** Updates share a round only if their targets have the same name. */
  readonly name: string;
  read(bounds: CallOptions): Promise<Stored>;
  /**
   * Replaces what was read last, and without `ttlMs` keeps its expiry.
   * @returns false if the key has to be read again first
   */
  write(value: Value, ttlMs: number | undefined, bounds: CallOptions): Promise<boolean>;
}

export interface UpdateRequest {
  readonly target?: UpdateTarget | undefined;
  readonly keyspace: string;
  readonly key: Uint8Array;
  /** With 0 the key keeps its expiry. */
  readonly ttlMs: number;
  /** Applies only if this update creates the key. */
  readonly initialTtlMs?: number | undefined;
  /** If this update creates the key, the keyspace's default TTL does not apply. */
  readonly skipDefaultTtl?: true;
  readonly onWritten?: (revision: number) => void;
  /** Must not modify the bytes that it gets. */
  readonly change: (old: Value) => Promise<Value | Remove>;
}

/** The result of calling an update's function on `old`: a new value or an exception. */
type Proposal = { readonly old: Value } & (
  | { readonly next: Value | Remove }
  | { readonly error: unknown }
);

interface Update extends UpdateRequest {
  readonly scope: CallScope;
  readonly inContext: InContext;
  phase: "waiting" | "changing" | "writing";
  /** The proposal is reused, without calling the function again, while the value is the same. */
  proposal?: Proposal;
  /** Set after a round was rejected as invalid. Its updates are retried singly to find the culprit. */
  goesAlone?: true;
  resolve(value: Value): void;
  reject(error: unknown): void;
}

interface Member {
  readonly update: Update;
  readonly answer: () => void;
  /** The index of the update's own link, or else of the one whose success confirms what it saw. */
  readonly link: number;
  readonly isWriter: boolean;
}

/** The updates that share one read, and the value that results from them. */
interface Round {
  readonly members: Member[];
  /** Each change of the value, in order. */
  readonly links: Link[];
  value: Value;
  /** If this is undefined, the key keeps its expiry. */
  ttlMs: number | undefined;
  /** The first update that changed the value. Without one, nothing is written. */
  writer: Update | undefined;
}

/**
 * Predicts from the last round whether the next will write. Only then is an unconfirmed read useful.
 */
interface Forecast {
  expectsWrite: boolean;
}

export class Updater {
  readonly #caller: Caller;
  readonly #queues = new ChurnMap<string, KeyQueue>();
  readonly #forecast: Forecast = { expectsWrite: true };
  #count = 0;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** @returns the key's value after this update */
  async update(request: UpdateRequest, options: CallOptions | undefined): Promise<Value> {
    const { maxConcurrentCalls, maxQueuedCalls } = this.#caller.options;
    if (this.#count >= maxConcurrentCalls + maxQueuedCalls) {
      const message = `${this.#count} updates are already in flight (maxQueuedCalls)`;
      throw notApplied("CLIENT_OVERLOADED", message);
    }
    const scope = this.#caller.openScope(options);
    const { key, keyspace, target } = request;
    const name = nameInKeyspace(
      keyspace,
      `${Buffer.from(key).toString("base64")} ${target?.name ?? ""}`,
    );
    const queue = this.#queues.get(name) ?? new KeyQueue(this.#caller, request, this.#forecast);
    this.#queues.set(name, queue);
    this.#count += 1;
    queue.users += 1;
    try {
      return await new Promise<Value>((resolve, reject) => {
        const inContext = captureContext();
        queue.add({ ...request, scope, inContext, phase: "waiting", resolve, reject });
      });
    } finally {
      scope.finish();
      this.#count -= 1;
      queue.users -= 1;
      if (queue.users === 0) {
        this.#queues.delete(name);
        queue.close();
      }
    }
  }
}

class KeyQueue {
  readonly #caller: Caller;
  readonly #place: Pick<UpdateRequest, "key" | "keyspace" | "target">;
  readonly #forecast: Forecast;
  /** Whether the value that the current round starts from may have been outdated when it was read. */
  #isUnconfirmed = false;
  /** How many updates have not been answered. */
  users = 0;
  #waiting = new Set<Update>();
  #isRunning = false;
  /**
   * The wait for slow functions. It halves after a round in which none returned, since they may hang.
   */
  #roundWaitMs = ROUND_WAIT_MS;
  readonly #chainLimit = new ChainLimit();
  readonly #closing = new AbortController();

  constructor(
    caller: Caller,
    place: Pick<UpdateRequest, "key" | "keyspace" | "target">,
    forecast: Forecast,
  ) {
    this.#caller = caller;
    this.#place = place;
    this.#forecast = forecast;
  }

  add(update: Update): void {
    const end = (): void => {
      this.#waiting.delete(update);
      update.reject(endError(update));
    };
    if (!isLive(update)) return end();
    update.scope.signal.addEventListener("abort", end, { once: true });
    this.#waiting.add(update);
    void this.#run();
  }

  /** Ends a call that nobody waits for any more. */
  close(): void {
    if (this.#isRunning) this.#closing.abort();
  }

  #putBack(updates: readonly Update[]): void {
    if (updates.length === 0) return;
    for (const update of updates) update.phase = "waiting";
    this.#waiting = new Set([...updates.filter(isLive), ...this.#waiting]);
    void this.#run();
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    // Lets the updates of this turn join the first round.
    await Promise.resolve();
    while (this.#waiting.size > 0) {
      // Updates join before the read, so that none sees a value older than its call.
      const first = this.#waiting.values().next().value as Update;
      const updates = first.goesAlone === true ? [first] : [...this.#waiting];
      for (const update of updates) this.#waiting.delete(update);
      await first.inContext(() => this.#serve(updates));
    }
    this.#isRunning = false;
  }

  /** Answers each of `updates`, or leaves it to a later round. Never rejects. */
  async #serve(updates: readonly Update[]): Promise<void> {
    let open = updates;
    try {
      let stored = await this.#read(open, this.#forecast.expectsWrite);
      // The queue already keeps this client's updates from competing, so the retries need no
      // further ordering.
      await retryConflicts(async () => {
        const round = await this.#propose(open, stored?.value);
        open = round.members.map(({ update }) => update);
        // An update that has ended meanwhile was rejected as "not-applied", so its change must not
        // be written.
        if (!open.every(isLive)) return undefined;
        if (round.links.length > 1 && this.#place.target === undefined) {
          await this.#writeChain(round, stored);
          return round;
        }
        const result = await this.#conclude(round, stored);
        if (result?.applied !== false) {
          if (result) for (const update of open) update.onWritten?.(result.revision);
          for (const { answer } of round.members) answer();
          return round;
        }
        for (const update of open) update.phase = "waiting";
        stored = result.current;
        return undefined;
      });
    } catch (error) {
      const isInvalid = isClientError(error) && error.code === "CLIENT_INVALID_ARGUMENT";
      if (open.length > 1 && isInvalid && error.outcome === "not-applied") {
        for (const update of open) update.goesAlone = true;
        this.#putBack(open);
      } else {
        for (const update of open) update.reject(error);
      }
    }
  }

  async #propose(updates: readonly Update[], value: Value): Promise<Round> {
    const round: Round = { members: [], links: [], value, ttlMs: undefined, writer: undefined };
    let cancel: (() => void) | undefined;
    const late = new Promise<undefined>((resolve) => {
      cancel = this.#caller.context.clock.schedule(this.#roundWaitMs, () => resolve(undefined));
    });
    for (const [at, update] of updates.entries()) {
      if (!isLive(update)) continue;
      if (this.#place.target === undefined && this.#chainLimit.isReached(round.links)) {
        this.#putBack(updates.slice(at));
        break;
      }
      const proposing = propose(update, round.value);
      const proposal = await Promise.race([proposing, late]);
      if (proposal === undefined) {
        void proposing.then(() => this.#putBack([update]));
        this.#putBack(updates.slice(at + 1));
        break;
      }
      join(round, update, proposal);
    }
    cancel?.();
    this.#roundWaitMs = round.members.length > 0 ? ROUND_WAIT_MS : Math.ceil(this.#roundWaitMs / 2);
    return round;
  }

  /** Writes the round's value, or confirms its read. @returns `undefined` if neither is needed */
  async #conclude(round: Round, stored: Stored): Promise<Written | undefined> {
    const { writer, members } = round;
    if (members.length === 0) return undefined;
    const isUnconfirmed = this.#isUnconfirmed;
    this.#isUnconfirmed = false;
    this.#forecast.expectsWrite = writer !== undefined;
    const readAgain = async (): Promise<Written> => {
      const updates = members.map(({ update }) => update);
      for (const update of updates) update.phase = "waiting";
      return { applied: false, revision: 0, current: await this.#read(updates) };
    };
    if (writer === undefined) return isUnconfirmed ? readAgain() : undefined;
    try {
      return await writer.inContext(() => this.#write(round, stored));
    } catch (error) {
      if (!isUnconfirmed || !mayDependOnReads(error)) throw error;
      const conflict = await readAgain();
      if (conflict.current?.revision === stored?.revision) throw error;
      return conflict;
    }
  }

  async #read(updates: readonly Update[], expectsWrite = false): Promise<Stored> {
    const { key, keyspace, target } = this.#place;
    if (target !== undefined) return target.read(this.#boundsFor(updates));
    const request = { key, keyspace, read: undefined, allowUnconfirmed: expectsWrite || undefined };
    const { answer } = await this.#caller.call("get", request, this.#boundsFor(updates));
    this.#isUnconfirmed = answer.unconfirmed === true;
    return answer.found ? answer : undefined;
  }

  async #write({ members, links, value, ttlMs }: Round, stored: Stored): Promise<Written> {
    const { target } = this.#place;
    const updates = members.map(({ update }) => update);
    for (const update of updates) update.phase = "writing";
    if (target !== undefined) {
      const applied = await target.write(value, ttlMs, this.#boundsFor(updates));
      return { applied, revision: 0, current: applied ? undefined : await this.#read(updates) };
    }
    const request = toRequest(this.#place, links, 0, stored);
    return (await this.#caller.call("compareAndSet", request, this.#boundsFor(updates))).answer;
  }

  /** Sends all links at once. Answers each member whose link is applied, and puts the others back. */
  async #writeChain({ members, links }: Round, stored: Stored): Promise<void> {
    this.#isUnconfirmed = false;
    this.#forecast.expectsWrite = true;
    const open = new Set(members);
    const byLink = Map.groupBy(members, ({ link }) => link);
    const send = async (member: Member): Promise<boolean> => {
      const { update, link } = member;
      const request = toRequest(this.#place, links, link, stored);
      const bounds = this.#boundsFor([update]);
      update.phase = "writing";
      try {
        const { answer: written } = await this.#caller.call("compareAndSet", request, bounds);
        if (!written.applied) return false;
        update.onWritten?.(written.revision);
        for (const one of byLink.get(link) ?? []) if (open.delete(one)) one.answer();
        return true;
      } catch (error) {
        // The refused value may stem from one that was never stored, so it gets a round of its own.
        const isDenied = isClientError(error) && error.code === "CLIENT_PERMISSION_DENIED";
        if (mayDependOnReads(error) && !isDenied) update.goesAlone = true;
        else if (open.delete(member)) update.reject(error);
        return false;
      } finally {
        update.phase = "waiting";
      }
    };
    const writers = members.filter(({ isWriter }) => isWriter);
    const applied = await Promise.all(writers.map((one) => one.update.inContext(() => send(one))));
    this.#chainLimit.adapt(applied);
    this.#putBack(Array.from(open, ({ update }) => update));
  }

  /** A call lasts until the latest deadline of its updates. */
  #boundsFor(updates: readonly Update[]): CallOptions {
    const scope = latestDeadlineScope(updates);
    const leftMs = Math.max(1, Math.floor(scope.remainingMs()) - CALL_MARGIN_MS);
    return withTimeLeft({ signal: this.#closing.signal }, scope.timeoutMs, leftMs);
  }
}

/**
 * Whether an update is still running. The deadline is checked directly, because its timer may be
 * overdue, for example after a function that blocked.
 */
function isLive({ scope }: Update): boolean {
  return scope.end === undefined && scope.remainingMs() > 0;
}

async function propose(update: Update, old: Value): Promise<Proposal> {
  if (update.proposal !== undefined && isSame(update.proposal.old, old)) return update.proposal;
  update.phase = "changing";
  const changing = update.inContext(() => update.change(old));
  update.proposal = await changing.then(
    (next) => ({ old, next }),
    (error: unknown) => ({ old, error }),
  );
  update.phase = "waiting";
  return update.proposal;
}

function join(round: Round, update: Update, proposal: Proposal): void {
  const { members, links, value: old } = round;
  const next = "error" in proposal ? undefined : proposal.next;
  if (next !== undefined) {
    round.value = next === REMOVE ? undefined : (next as Uint8Array);
    const ttlMs =
      next === REMOVE ? 0 : update.ttlMs || (old === undefined ? update.initialTtlMs : undefined);
    const skipDefaultTtl = old === undefined ? update.skipDefaultTtl : undefined;
    links.push({ old, value: round.value, ttlMs, skipDefaultTtl });
    round.ttlMs = ttlMs ?? round.ttlMs;
    round.writer ??= update;
  }
  const { value } = round;
  const answer = () =>
    "error" in proposal ? update.reject(proposal.error) : update.resolve(value);
  members.push({
    update,
    answer,
    link: Math.max(0, links.length - 1),
    isWriter: next !== undefined,
  });
}

function isSame(a: Value, b: Value): boolean {
  return a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0;
}

function endError({ scope: { end, timeoutMs }, phase }: Update): ClientError {
  const outcome: Outcome = phase === "writing" ? "unknown" : "not-applied";
  const init = { outcome, cause: end?.cause };
  if (end?.kind === "closed") return closedError(init);
  if (end?.kind === "aborted") return abortedError(init);
  const why =
    phase === "changing"
      ? "its function has not returned"
      : "no node answered, or others kept changing the key";
  const message = `the update took more than ${timeoutMs} ms: ${why}`;
  return new ClientError({ ...init, code: "CLIENT_TIMEOUT", message });
}
