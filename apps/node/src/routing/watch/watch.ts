/**
 * Reports the changes of a range of keys over all shards. Each shard is followed at whichever
 * replica answers, and each answer begins where the last one ended, so nothing is missed or comes
 * twice, whoever leads. If a slow reader needs history that is gone, it is told so.
 */

import { isWithin, type KeyBounds } from "@titan/kv-common";
import type { Reservation } from "../../model/memory-budget.js";
import { endOf, type Timers, waitFor } from "../../model/waiting.js";
import type { ShardChange } from "../../shard/shard-replica.js";
import { spanOf } from "../../shard/state/lock-index.js";
import { toKeySpan } from "../scan-range.js";
import type { ShardTable } from "../shard-table.js";
import type { FeedSubscription, HistoryFeeds } from "./history-feed.js";
import { type HistoryReader, NO_KEYS } from "./history-reader.js";
import { ShardFollower } from "./shard-follower.js";

export interface WatchRequest extends KeyBounds {
  readonly keyspace: number;
  /** Changes after these revisions, by shard; a shard not named starts now. */
  readonly from: ReadonlyMap<number, number>;
  /** The longest time between two progress events; 0 means the default. */
  readonly progressIntervalMs: number;
  /** The values of changes are not needed. @default false */
  readonly keysOnly?: boolean;
  /** Changes that wait to be taken are reserved as parts of it. */
  readonly memory?: Reservation | undefined;
}

/** Events are in order within each shard. */
export type WatchEvent =
  /** Everything of that shard up to `progress` has been reported with this event. */
  | {
      readonly type: "changes";
      readonly shard: number;
      readonly changes: readonly ShardChange[];
      readonly progress: number;
    }
  | { readonly type: "progress"; readonly progress: ReadonlyMap<number, number> }
  /** The last event: history of these shards is gone; a watch can start from there. */
  | { readonly type: "compacted"; readonly oldest: ReadonlyMap<number, number> };

/** Ends behind a `compacted`, when its signal aborts, or by throwing. */
export type Watch = AsyncGenerator<WatchEvent, void, undefined>;

export interface WatchDeps {
  readonly reader: HistoryReader;
  readonly feeds: HistoryFeeds;
  readonly clock: Timers;
}

const DEFAULT_PROGRESS_MS = 10_000;
const MIN_PROGRESS_MS = 100;
/** After this time, a watch with known positions begins without the shards that are silent. */
const MAX_BEGIN_MS = 2_000;
/** A watch does not wait for a shard without any of its keys once that is silent for this long. */
const BYSTANDER_MS = 1_000;

export class ShardWatch {
  readonly #deps: WatchDeps;
  readonly #intervalMs: number;
  readonly #subscription: FeedSubscription;
  readonly #followers: readonly ShardFollower[];
  /** The followers that have something to take, the earliest first. */
  readonly #ready = new Set<ShardFollower>();
  #failure: { readonly error: unknown } | undefined;
  #wake: () => void = () => undefined;

  /** @throws KvError `FIELD_INVALID` */
  constructor(deps: WatchDeps, request: WatchRequest, table: ShardTable) {
    const span = toKeySpan(request);
    const { from, keyspace, keysOnly = false, progressIntervalMs: asked } = request;
    this.#deps = deps;
    this.#intervalMs = asked === 0 ? DEFAULT_PROGRESS_MS : Math.max(MIN_PROGRESS_MS, asked);
    const range = { keyspace, ...(span ?? NO_KEYS), afterFrom: false, reverse: false };
    const own = new Set(table.shardsOf(request));
    const each = {
      reader: deps.reader,
      feeds: deps.feeds,
      range,
      keysOnly,
      memory: request.memory,
      isMeant: (change: ShardChange) =>
        change.keyspace === keyspace && span !== undefined && isWithin(span, change.key),
      onNews: (follower: ShardFollower) => {
        if (follower.held !== undefined) this.#ready.add(follower);
        this.#wake();
      },
    };
    this.#followers = Array.from(
      { length: table.count },
      (_, shard) =>
        new ShardFollower(shard, from.get(shard), { ...each, isBystander: !own.has(shard) }),
    );
    this.#subscription = { span: span && spanOf(range), members: this.#followers };
  }

  async *events(outer: AbortSignal): Watch {
    const end = endOf(outer);
    const { signal } = end;
    this.#deps.feeds.subscribe(this.#subscription);
    for (const follower of this.#followers) {
      follower.run(signal).catch((error: unknown) => {
        this.#failure ??= { error };
        this.#wake();
      });
    }
    try {
      yield* this.#merge(signal);
    } finally {
      end.abort();
      this.#deps.feeds.unsubscribe(this.#subscription);
      for (const follower of this.#followers) follower.stop();
    }
  }

  async *#merge(signal: AbortSignal): Watch {
    const { clock } = this.#deps;
    const startedMs = clock.monotonicMs();
    // The first progress says that the watch has begun, and comes before any change.
    let progressAtMs: number | undefined;
    while (!signal.aborted) {
      if (this.#failure !== undefined) throw this.#failure.error;
      const compacted = this.#compacted();
      if (compacted.size > 0) {
        yield { type: "compacted", oldest: compacted };
        return;
      }
      const nowMs = clock.monotonicMs();
      // Progress is due even while changes keep coming.
      if (progressAtMs === undefined ? this.#begins(nowMs, startedMs) : progressAtMs <= nowMs) {
        progressAtMs = nowMs + this.#intervalMs;
        yield { type: "progress", progress: this.#progress() };
        continue;
      }
      const event = progressAtMs === undefined ? undefined : this.#next();
      if (event !== undefined) yield event;
      else await this.#sleep((progressAtMs ?? nextBeginMs(nowMs, startedMs)) - nowMs, signal);
    }
  }

  #begins(nowMs: number, startedMs: number): boolean {
    return this.#followers.every(({ shard, hasBegun, isBystander, progress }) => {
      if (hasBegun) return true;
      if (!isBystander) return nowMs - startedMs >= MAX_BEGIN_MS && progress !== undefined;
      const silentSinceMs = this.#deps.reader.silentSinceMs(shard) ?? startedMs;
      return nowMs - Math.min(startedMs, silentSinceMs) >= BYSTANDER_MS;
    });
  }

  /** A silent bystander is at 0, so that a watch of other keys from there misses nothing. */
  #progress(): ReadonlyMap<number, number> {
    return new Map(this.#followers.map(({ shard, progress = 0 }) => [shard, progress]));
  }

  #compacted(): ReadonlyMap<number, number> {
    const oldest = new Map<number, number>();
    for (const { shard, held } of this.#ready) {
      if (held?.type === "compacted") oldest.set(shard, held.oldest);
    }
    return oldest;
  }

  /** Takes what has waited for longest. */
  #next(): WatchEvent | undefined {
    const [follower] = this.#ready;
    if (follower === undefined) return undefined;
    this.#ready.delete(follower);
    const { shard, held } = follower;
    if (held?.type !== "changes") throw new Error("assertion: a compacted answer comes first");
    follower.release();
    return { type: "changes", shard, changes: held.changes, progress: held.progress };
  }

  /** Waits until something happens, `delayMs` at most. */
  #sleep(delayMs: number, signal: AbortSignal): Promise<void> {
    return waitFor(this.#deps.clock, Math.max(0, delayMs), signal, (wake) => {
      this.#wake = wake;
    });
  }
}

/** When to look again whether a watch begins: as long as it has not, its followers wake it. */
function nextBeginMs(nowMs: number, startedMs: number): number {
  const nextMs = [BYSTANDER_MS, MAX_BEGIN_MS].find((afterMs) => nowMs - startedMs < afterMs);
  return nextMs === undefined ? nowMs + MAX_BEGIN_MS : startedMs + nextMs;
}
