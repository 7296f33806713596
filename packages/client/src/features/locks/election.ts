/** An election is a lock whose holder has a name, and which anybody may observe. */

import { OWNER_DIGITS } from "@titan/kv-common";
import type { Caller } from "../../call/caller.js";
import { isClientError } from "../../model/errors.js";
import type { Key } from "../../model/keys.js";
import { checkOptional, MAX_TIMER_MS } from "../../model/options.js";
import type { CallOptions, Entry, ReadOptions } from "../../model/requests.js";
import type { WatchEvent, WatchOptions } from "../watch/watch.js";
import { leaseTtlOf } from "./lease-timer.js";
import { acquire, type HeldLock, type LockDeps } from "./lock.js";

interface ElectionCalls {
  getEntry(key: Key, options?: ReadOptions): Promise<Entry<string> | undefined>;
  watch(options: WatchOptions & { keysOnly?: false }): AsyncIterable<WatchEvent<string>>;
}

export interface CampaignOptions {
  /** How soon a leader that is gone is replaced, from 1_000 ms to a day. @default 10_000 */
  readonly ttlMs?: number | undefined;
  /** Milliseconds to wait for being elected. @default 2_147_483_647, some 24 days */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait. */
  readonly signal?: AbortSignal | undefined;
}

/** `timeoutMs` bounds the start of the observation, and `signal` ends it with `CLIENT_ABORTED`. */
export interface ObserveOptions extends CallOptions {}

export interface Leader {
  /** The name that the candidate gave to `campaign`. */
  readonly name: string;
  /** The id of this leadership. A candidate that is elected again gets a new one. */
  readonly id: string;
}

/** This process's leadership, which renews itself until it is resigned or lost. */
export interface Leadership extends Leader, AsyncDisposable {
  /** A fencing token that grows with each leadership. Send it with what only a leader may do. */
  readonly token: number;
  /** Fires when this process is no longer certain to lead. */
  readonly signal: AbortSignal;
  /** Steps down. Idempotent. If it rejects, the leadership ends when its lease expires. */
  resign(): Promise<void>;
}

export interface Election {
  /**
   * Waits until this candidate leads. Candidates are not elected in order of arrival.
   * @param name how others see this leader, such as its address
   * @throws ClientError `CLIENT_TIMEOUT`, `CLIENT_ABORTED`, or a lasting failure of a call
   */
  campaign(name: string, options?: CampaignOptions): Promise<Leadership>;
  /** Who leads; `undefined` when nobody does. */
  leader(options?: ReadOptions): Promise<Leader | undefined>;
  /**
   * Yields the present leader and then each change, perhaps without those who led only briefly.
   * @throws ClientError those of a watch, except `CLIENT_COMPACTED`
   */
  observe(options?: ObserveOptions): AsyncIterable<Leader | undefined>;
}

/** The first read of the leader waits for a node as long as a watch does. */
const READ_MS = 60_000;

export function createElection(
  key: Key,
  caller: Caller,
  deps: LockDeps & { readonly calls: ElectionCalls },
): Election {
  const { calls } = deps;
  return {
    async campaign(name, options = {}) {
      if (typeof name !== "string") throw new TypeError("a candidate name must be a string");
      const ttlMs = leaseTtlOf(options);
      const { timeoutMs = MAX_TIMER_MS, signal } = options;
      const scope = caller.openScope({ timeoutMs, signal });
      try {
        return leadershipOf(await acquire({ key, ttlMs, label: name }, scope, deps), name);
      } finally {
        scope.finish();
      }
    },
    leader: async (options) => leaderIn((await calls.getEntry(key, options))?.value),
    observe: (options = {}) => ({ [Symbol.asyncIterator]: () => observe(key, calls, options) }),
  };
}

function leadershipOf(lock: HeldLock, name: string): Leadership {
  const { owner, token, signal } = lock;
  const id = owner.slice(0, OWNER_DIGITS);
  const resign = () => lock.release();
  return { name, token, signal, id, resign, [Symbol.asyncDispose]: resign };
}

async function* observe(
  key: Key,
  calls: ElectionCalls,
  { signal, timeoutMs }: ObserveOptions,
): AsyncGenerator<Leader | undefined, void> {
  checkOptional(timeoutMs, "timeoutMs", MAX_TIMER_MS);
  // `null` means that nothing has been yielded yet, and `undefined` that nobody leads.
  let reported: string | undefined | null = null;
  for (;;) {
    let readRevision: number | undefined;
    try {
      for await (const event of calls.watch({ key, signal, timeoutMs })) {
        let value: string | undefined;
        if (event.type === "progress") {
          if (readRevision !== undefined) continue;
          // The watch does not report the state from before it began.
          const entry = await calls.getEntry(key, { signal, timeoutMs: timeoutMs ?? READ_MS });
          readRevision = entry?.revision ?? 0;
          value = entry?.value;
        } else {
          if (event.revision <= (readRevision ?? 0)) continue;
          value = event.type === "put" ? event.value : undefined;
        }
        // A lease that is renewed is a change of the key, but not of the leader.
        if (value === reported) continue;
        reported = value;
        yield leaderIn(value);
      }
      return;
    } catch (error) {
      // After missing too much history, a new watch reads the present leader.
      if (!isClientError(error) || error.code !== "CLIENT_COMPACTED") throw error;
    }
  }
}

function leaderIn(value: string | undefined): Leader | undefined {
  if (value === undefined) return undefined;
  return { id: value.slice(0, OWNER_DIGITS), name: value.slice(OWNER_DIGITS) };
}
