/** A read-only map in memory that follows a range of keys. */

import { inspect } from "node:util";
import { checkSteps, checkWatchOptions } from "@titan/kv-common";
import {
  bindContext,
  checkOptions,
  escapeControls,
  type OptionNames,
  onAbort,
  outsideTransactions,
  reasonOf,
} from "@titan/platform";
import { Attempts } from "../../call/attempts.js";
import type { Caller } from "../../call/caller.js";
import { READ } from "../../call/retry-policies.js";
import type { CallScope } from "../../model/call-scope.js";
import { type ClientError, isClientError, notApplied } from "../../model/errors.js";
import { BOUNDS, type RangeBounds } from "../../model/keys.js";
import { CALL_OPTIONS, checkInteger } from "../../model/options.js";
import type { CallOptions } from "../../model/requests.js";
import type { View } from "../view/view.js";
import { type MirrorChange, MirrorContents, type MirrorNotice } from "./mirror-contents.js";
import { MirrorUpdater } from "./mirror-updater.js";
import { watchBounds, watchRequest } from "./watch.js";

/** Which keys a mirror holds. Without a prefix or bound it holds the whole keyspace. */
export interface MirrorOptions extends RangeBounds {
  /**
   * The most that it may hold: the stored bytes of keys and values, plus 128 for each entry (2,048
   * for an invalid one). Beyond that it fails with `CLIENT_RESOURCE_EXHAUSTED`. Decoded values can
   * take more memory than their bytes, and a reload holds a second copy.
   * @default 67_108_864 (64 MiB)
   */
  readonly maxBytes?: number | undefined;
  /**
   * Milliseconds that opening may take.
   * @default the client's, counted again for each 10,000 keys or 4 MiB
   */
  readonly timeoutMs?: number | undefined;
  /** Cancels opening with `CLIENT_ABORTED`. It has no effect on a mirror that is open. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Receives `CLIENT_DECODE_FAILED` for each invalid entry, what listeners throw, faults of a
   * server that force a reload, and the error with which an open mirror fails.
   * With it, reads leave out the invalid entries. Without it, a read that covers one throws.
   * @default a process warning for the first invalid entry and for every other error
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/**
 * A local copy of a range of keys. It reconnects for as long as it takes, reloads when it has
 * missed too much, and serves its last contents meanwhile. Plain objects and arrays in it are
 * frozen; other values must not be modified either. Iteration is not in key order.
 *
 * It fails when it outgrows `maxBytes` (`CLIENT_RESOURCE_EXHAUSTED`) or the cluster refuses it, as
 * when its keyspace is dropped (`CLIENT_NOT_FOUND`). From then on every read throws that error.
 */
export interface Mirror<V> extends ReadonlyMap<string, V>, AsyncDisposable {
  /**
   * Whether it is connected and has caught up. The latest writes may still be on their way. A
   * broken connection shows at once; a silent or isolated node within about 15 seconds plus the
   * client's `timeoutMs`.
   */
  readonly isCurrent: boolean;
  /** A snapshot of the keys that do not decode, each with its error. */
  readonly invalid: ReadonlyMap<string, ClientError>;
  /**
   * Resolves when it has every write that was acknowledged before the call. This asks all shards.
   * Concurrent calls share the work.
   * @throws ClientError `CLIENT_TIMEOUT`, `CLIENT_ABORTED`, `CLIENT_CLOSED`, or the error with
   *   which the mirror failed
   */
  sync(options?: CallOptions): Promise<void>;
  /**
   * Calls `listener` after each change, and after a reload for each difference.
   * @returns a function that removes the listener
   */
  onChange(listener: (change: MirrorChange<V>) => unknown): () => void;
  /**
   * Stops updating the mirror, as closing the client does. The last contents stay readable.
   * Idempotent.
   */
  close(): Promise<void>;
}

const DEFAULT_MAX_BYTES = 64 * 1024 * 1024;
const MIRROR_OPTIONS: OptionNames<MirrorOptions> = {
  ...BOUNDS,
  maxBytes: true,
  onError: true,
  ...CALL_OPTIONS,
};

export class LiveMirror<V> implements Mirror<V> {
  readonly #caller: Caller;
  readonly #transactions: View["transactions"];
  readonly #contents: MirrorContents<V>;
  readonly #updater: MirrorUpdater<V>;
  readonly #listeners = new Set<(change: MirrorChange<V>) => Promise<void>>();
  readonly #onError: (error: unknown) => unknown;
  readonly #omitsInvalid: boolean;
  /** Ends when the mirror or its client is closed, or the mirror fails. */
  readonly #life: CallScope;
  #opening: CallScope | undefined;
  #running: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;

  /**
   * Resolves when the mirror is loaded and current.
   * @throws ClientError `CLIENT_RESOURCE_EXHAUSTED`, `CLIENT_TIMEOUT`, and those of a watch
   */
  static async open<V>(view: View<V, string>, options: MirrorOptions): Promise<Mirror<V>> {
    checkWatchOptions(options, MIRROR_OPTIONS, "mirror()");
    if (options.onError !== undefined && typeof options.onError !== "function") {
      throw new TypeError("onError must be a function");
    }
    const mirror = new LiveMirror(view, options);
    try {
      mirror.#opening = view.caller.openScope(options);
      const release = view.watcher.reserve();
      // The sync is requested before the load begins, so that the load itself satisfies it.
      const loaded = mirror.#syncWithin(mirror.#opening);
      mirror.#running = mirror.#run().finally(release);
      await loaded;
      return mirror;
    } catch (error) {
      await mirror.close();
      throw error;
    } finally {
      mirror.#opening?.finish();
      mirror.#opening = undefined;
    }
  }

  private constructor(view: View<V, string>, options: MirrorOptions) {
    const { maxBytes = DEFAULT_MAX_BYTES, onError = createWarner(), timeoutMs } = options;
    checkInteger(maxBytes, "maxBytes", 1);
    const request = watchRequest(options, view.keyspace);
    this.#caller = view.caller;
    this.#transactions = view.transactions;
    this.#onError = onError;
    this.#omitsInvalid = options.onError !== undefined;
    this.#contents = new MirrorContents(view.codec, maxBytes);
    this.#updater = new MirrorUpdater({
      ...view,
      request,
      bounds: watchBounds({ giveUpAfterMs: Number.POSITIVE_INFINITY }, request, view.caller),
      contents: this.#contents,
      notify: (notices) => this.#notify(notices),
      onLoading: () => {
        if (timeoutMs === undefined) this.#opening?.arm();
      },
    });
    this.#life = view.caller.openScope(undefined);
    this.#life.disarm();
  }

  get isCurrent(): boolean {
    return this.#life.end === undefined && this.#updater.isCurrent;
  }

  get invalid(): ReadonlyMap<string, ClientError> {
    return new Map(this.#read().invalid);
  }

  get size(): number {
    return this.#allValues().size;
  }

  get(key: string): V | undefined {
    return this.#valuesFor(key).get(key);
  }

  has(key: string): boolean {
    return this.#valuesFor(key).has(key);
  }

  keys() {
    return this.#checked(this.#allValues().keys());
  }

  values() {
    return this.#checked(this.#allValues().values());
  }

  entries() {
    return this.#checked(this.#allValues().entries());
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  forEach(visit: (value: V, key: string, map: this) => void, thisArg?: unknown): void {
    for (const [key, value] of this) visit.call(thisArg, value, key, this);
  }

  [inspect.custom](): unknown {
    return this.#failure ?? new Map(this.#contents.values);
  }

  async sync(options?: CallOptions): Promise<void> {
    checkOptions(options, CALL_OPTIONS, "sync()");
    const scope = this.#caller.openScope(options);
    try {
      await this.#syncWithin(scope);
    } finally {
      scope.finish();
    }
  }

  onChange(listener: (change: MirrorChange<V>) => unknown): () => void {
    if (typeof listener !== "function") throw new TypeError("onChange() takes a function");
    // The same function may be added more than once.
    const own = bindContext((change: MirrorChange<V>) => callAsync(listener, change));
    this.#listeners.add(own);
    return () => void this.#listeners.delete(own);
  }

  async close(): Promise<void> {
    this.#end();
    await this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #checked<T>(iterator: MapIterator<T>): MapIterator<T> {
    return checkSteps(iterator, () => this.#transactions.refuseInLiveFunction());
  }

  #read(): MirrorContents<V> {
    this.#transactions.refuseInLiveFunction();
    if (this.#failure !== undefined) throw this.#failure.error;
    return this.#contents;
  }

  /** @throws ClientError `CLIENT_DECODE_FAILED`, so that an invalid entry is not taken for none */
  #valuesFor(key: string): ReadonlyMap<string, V> {
    const { values, invalid } = this.#read();
    const error = this.#omitsInvalid || invalid.size === 0 ? undefined : invalid.get(key);
    if (error !== undefined) throw error;
    return values;
  }

  /** @throws ClientError `CLIENT_DECODE_FAILED` of the first invalid entry */
  #allValues(): ReadonlyMap<string, V> {
    const [firstInvalid = ""] = this.#read().invalid.keys();
    return this.#valuesFor(firstInvalid);
  }

  async #run(): Promise<void> {
    try {
      await this.#updater.run(this.#life.signal);
    } catch (error) {
      if (this.#life.end !== undefined) return;
      this.#failure = { error };
      this.#contents.clear();
      if (this.#opening === undefined) this.#report(error);
    } finally {
      this.#end();
    }
  }

  #end(): void {
    this.#life.close();
    this.#life.finish();
    this.#listeners.clear();
  }

  async #syncWithin(scope: CallScope): Promise<void> {
    const forget = onAbort(this.#life.signal, () => scope.close());
    await this.#updater.sync(scope.signal);
    forget();
    if (this.#failure !== undefined) throw this.#failure.error;
    if (scope.end !== undefined) throw notSynced(this.#caller, scope);
  }

  #notify(notices: readonly MirrorNotice<V>[]): void {
    for (const notice of notices) {
      if (this.#life.end !== undefined) return;
      if (isClientError(notice)) {
        this.#report(notice);
        continue;
      }
      for (const listener of [...this.#listeners]) {
        listener(notice).catch((error: unknown) => this.#report(error));
      }
    }
  }

  #report(problem: unknown): void {
    callAsync(this.#onError, problem).catch(warn);
  }
}

/** Calls at once, and rejects whether `callback` throws or rejects. */
async function callAsync<T>(callback: (argument: T) => unknown, argument: T): Promise<void> {
  await outsideTransactions(() => callback(argument));
}

function notSynced({ context }: Caller, scope: CallScope): ClientError {
  if (scope.end?.kind === "aborted") return new Attempts(context, scope, READ).ended("pausing");
  if (scope.end?.kind === "closed") return notApplied("CLIENT_CLOSED", "the mirror is closed");
  const message = `the mirror did not catch up within ${scope.timeoutMs} ms`;
  const { suffix, metadata } = context.pool.problem();
  return notApplied("CLIENT_TIMEOUT", message + suffix, { metadata });
}

/** An older program may have written thousands of invalid entries; one warning is enough. */
function createWarner(): (error: unknown) => void {
  let hasSeenInvalid = false;
  return (error) => {
    const isInvalid = isClientError(error) && error.code === "CLIENT_DECODE_FAILED";
    if (!isInvalid || !hasSeenInvalid) warn(error);
    hasSeenInvalid ||= isInvalid;
  };
}

function warn(error: unknown): void {
  process.emitWarning(escapeControls(reasonOf(error)), "TitanMirrorWarning");
}
