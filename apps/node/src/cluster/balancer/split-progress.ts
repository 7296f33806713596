/** Detects stalled splits, and backs off after a cancelled one. */

import type { Stall } from "@titan/platform/status-sentences";
import { splittingShard } from "../../model/map/splits.js";
import type { ClusterFacts } from "./facts.js";
import { describeSplit } from "./split-plan.js";

/** After this time a split is reported, and no longer holds up the moves of other shards. */
const STALLED_MS = 30_000;
/** Each attempt pauses the shard, so the delay doubles with every cancelled one. */
const RETRY_MS = { first: 2_000, most: 300_000 };

interface SplitAssessment {
  /** What each stalled split is waiting for, by shard. */
  readonly stalled: ReadonlyMap<number, Stall>;
  readonly splitBackoff: string | undefined;
}

interface Backoff {
  readonly shard: number;
  readonly reason: string;
  readonly forMs: number;
  atMs: number;
}

export class SplitProgress {
  /** When each shard was first seen splitting or sealed. */
  #since = new Map<number, { readonly epoch: number | undefined; readonly atMs: number }>();
  /** The last split that this balancer began, until it has ended. */
  #attempt: { readonly shard: number; readonly count: number } | undefined;
  #backoff: Backoff | undefined;

  /** @param count the number of shards before the split */
  begun(shard: number, count: number): void {
    this.#attempt = { shard, count };
  }

  /** Must be called after each poll. */
  assess(facts: Omit<ClusterFacts, "settling">, nowMs: number): SplitAssessment {
    const before = this.#since;
    const stalled = new Map<number, Stall>();
    this.#since = new Map();
    for (const { shard, split } of facts.map.shards) {
      if (split === undefined && facts.shards.get(shard)?.isSealed !== true) continue;
      const known = before.get(shard);
      const atMs = known !== undefined && known.epoch === split?.epoch ? known.atMs : nowMs;
      this.#since.set(shard, { epoch: split?.epoch, atMs });
      if (nowMs - atMs < STALLED_MS) continue;
      stalled.set(shard, { kind: "split", shard, meaning: describeSplit(facts, shard) });
    }
    this.#noteOutcome(facts, nowMs);
    const backoff = this.#backoff;
    // The backoff starts when the shard is unsealed and takes writes again, which may be long after
    // the cancellation.
    if (backoff && facts.shards.get(backoff.shard)?.isSealed === true) backoff.atMs = nowMs;
    const isWaiting = backoff !== undefined && nowMs < backoff.atMs + backoff.forMs;
    return { stalled, splitBackoff: isWaiting ? backoff.reason : undefined };
  }

  #noteOutcome({ map }: Omit<ClusterFacts, "settling">, nowMs: number): void {
    if (map.growth === undefined) this.#backoff = undefined;
    if (this.#attempt === undefined) return;
    const { shard, count } = this.#attempt;
    if (splittingShard(map) !== undefined) return;
    this.#attempt = undefined;
    const forMs = Math.min(RETRY_MS.most, 2 * (this.#backoff?.forMs ?? RETRY_MS.first / 2));
    // Replace semicolons, because they separate the parts of the balancer's status line.
    const failure = map.growth?.failure?.replaceAll(";", ",");
    const why = failure === undefined ? "" : ` (${failure})`;
    const reason = `the split of shard ${shard} was cancelled${why}, and will be tried again`;
    this.#backoff = map.shards.length > count ? undefined : { shard, reason, atMs: nowMs, forMs };
  }
}
