/**
 * Gathers the linearizable gets that arrive together into one read per shard, so that they
 * share one confirmation of the leader and one call to a peer.
 */

import { SharedTrace } from "../model/call-trace.js";
import { noMemory, type ReadMemory } from "../model/memory-budget.js";
import type { RequestScope } from "../model/request-scope.js";
import { isDamage, isLockTimeout } from "../shard/replica-errors.js";
import type { ReadEntry } from "../shard/shard-replica.js";
import type { RoutingDeps } from "./attempts.js";
import type { ReadCall } from "./peer-bodies.js";

/** Reads at least the first key, unless there is no memory for its value or it is deferred. */
type ReadKeys = (call: ReadCall, scope: RequestScope) => Promise<readonly ReadEntry[]>;

interface Waiting {
  readonly resolve: (entry: ReadEntry) => void;
  readonly reject: (error: unknown) => void;
  readonly memory: ReadMemory | undefined;
}

interface Group {
  readonly shard: number;
  readonly generation: number;
  readonly keyspace: number;
  readonly keys: Uint8Array[];
  readonly waiting: Waiting[];
  timeoutMs: number;
  trace?: SharedTrace;
}

/** The maximum number of gets in one read, since all their values are in memory at once. */
export const MAX_SHARED_GETS = 128;
/**
 * Limits per event loop iteration. A get for which there is no memory reads its value only to drop it,
 * and thousands of those without a yield would stall the node.
 */
const PER_TURN = { droppedBytes: 2 * 1024 * 1024, deferredGets: 16 };
const MAX_KEYSPACES = 65_536;
/** A shared read uses its shortest timeout, so gets are grouped by their timeout's power of two. */
const MAX_TIME_CLASSES = 64;
const RESOLVED = Promise.resolve();

export class GetBatcher {
  readonly #read: ReadKeys;
  readonly #deps: Pick<RoutingDeps, "view" | "clock">;
  #groups = new Map<number, Group>();
  #full: Group[] = [];
  #isDue = false;
  #droppedBytes = 0;
  /** The gets postponed to a later iteration. The limit on concurrent calls bounds their number. */
  readonly #deferred: (() => void)[] = [];
  #isTurnDue = false;

  constructor(read: ReadKeys, deps: Pick<RoutingDeps, "view" | "clock">) {
    this.#deps = deps;
    this.#read = read;
  }

  get(
    shard: number,
    keyspace: number,
    key: Uint8Array,
    scope: RequestScope,
    generation = 0,
  ): Promise<ReadEntry> {
    const { memory } = scope;
    const replica = this.#deps.view.replica(shard);
    return new Promise((resolve, reject) => {
      // A key that a transaction has locked would hold up the rest of its group.
      if (replica?.isLocked(keyspace, key) === true) {
        const { timeoutMs } = scope;
        const waiting = [{ resolve, reject, memory }];
        void this.#run(
          { shard, generation, keyspace, keys: [key], waiting, timeoutMs },
          scope.trace,
        );
        return;
      }
      const group = this.#group(shard, generation, keyspace, scope.timeoutMs);
      if (scope.trace !== undefined) {
        group.trace ??= new SharedTrace();
        group.trace.add(scope.trace);
      }
      group.keys.push(key);
      group.waiting.push({ resolve, reject, memory });
      if (this.#isDue) return;
      this.#isDue = true;
      // A leader's Raft host gathers reads by itself. Elsewhere, each further read costs a peer work.
      if (replica?.isLeader === true) void RESOLVED.then(this.#flush);
      else process.nextTick(this.#flush);
    });
  }

  #group(shard: number, generation: number, keyspace: number, timeoutMs: number): Group {
    const timeClass = Math.min(MAX_TIME_CLASSES - 1, 32 - Math.clz32(Math.max(0, timeoutMs)));
    const name = (shard * MAX_KEYSPACES + keyspace) * MAX_TIME_CLASSES + timeClass;
    const open = this.#groups.get(name);
    if (open?.generation === generation && open.keys.length < MAX_SHARED_GETS) {
      if (timeoutMs < open.timeoutMs) open.timeoutMs = timeoutMs;
      return open;
    }
    if (open !== undefined) this.#full.push(open);
    const group = { shard, generation, keyspace, keys: [], waiting: [], timeoutMs };
    this.#groups.set(name, group);
    return group;
  }

  readonly #flush = (): void => {
    this.#isDue = false;
    const groups = this.#full;
    for (const group of this.#groups.values()) groups.push(group);
    this.#groups = new Map();
    this.#full = [];
    for (const group of groups) void this.#run(group);
  };

  #awaitTurn(): void {
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    this.#deps.clock.schedule(0, () => {
      this.#isTurnDue = false;
      this.#droppedBytes = 0;
      for (const run of this.#deferred.splice(0, PER_TURN.deferredGets)) run();
      if (this.#deferred.length > 0) this.#awaitTurn();
    });
  }

  async #run(group: Group, trace: RequestScope["trace"] = group.trace): Promise<void> {
    const { shard, generation, keyspace, keys, waiting, timeoutMs } = group;
    const { clock } = this.#deps;
    const endMs = clock.monotonicMs() + timeoutMs;
    let refusedAt = -1;
    const take = (bytes: number, at = 0): boolean => {
      const own = waiting[at]?.memory;
      // Reuse the get's memory, since it holds only one value even if the key is read again.
      own?.reuse?.();
      if (own?.take(bytes) !== false) return true;
      refusedAt = at;
      this.#droppedBytes += bytes;
      this.#awaitTurn();
      return false;
    };
    let deferredAt = -1;
    const defers = (at: number): boolean => {
      if (this.#droppedBytes < PER_TURN.droppedBytes || !waiting[at]?.memory?.isShort) return false;
      deferredAt = at;
      return true;
    };
    const split = (from: number, size: number, to = keys.length): void => {
      for (let at = from; at < to; at += size) {
        const part = { keys: keys.slice(at, at + size), waiting: waiting.slice(at, at + size) };
        void this.#run({ ...group, ...part, timeoutMs: endMs - clock.monotonicMs() });
      }
    };
    try {
      const entries = await this.#read(
        { shard, keyspace, keys, freshness: { type: "linearizable", generation } },
        { timeoutMs, trace, memory: { take, defers } },
      );
      for (const [at, entry] of entries.entries()) waiting[at]?.resolve(entry);
      if (entries.length === keys.length) return;
      const next = entries.length;
      if (refusedAt === next) waiting[next]?.reject(noMemory());
      else if (deferredAt === next) this.#deferred.push(() => split(next, 1, next + 1));
      else return split(next, keys.length);
      this.#awaitTurn();
      // The get at `next` must wait for memory. Run the others separately, since they may be small.
      split(next + 1, 1);
    } catch (error) {
      if (keys.length === 1 || !(isDamage(error) || isLockTimeout(error))) {
        for (const { reject } of waiting) reject(error);
        return;
      }
      // Only the gets of the damaged or locked key should fail. Damage is located by halving.
      // Locked keys are retried singly, since each halving would wait for the lock again.
      split(0, isDamage(error) ? Math.ceil(keys.length / 2) : 1);
    }
  }
}
