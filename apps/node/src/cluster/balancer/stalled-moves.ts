/**
 * Marks failing or slow moves as stalled, so that other moves can begin. A stalled move stays in
 * the map and is still retried, because the cause may be temporary.
 */
import type { ClusterFacts, Step } from "./facts.js";

/** A move stalls when it has failed this often, over at least this time. */
const MIN_FAILURES = 3;
const FAILING_MS = 5_000;
/**
 * A move also stalls at this age, because a Raft snapshot that keeps failing looks like a slow one.
 * The limit doubles with each slow move, so that large copies do not pile up.
 */
const SLOW_MS = 30_000;
/** After a step of a stalled move fails, the move waits this long so that other moves can run. */
const RETRY_MS = 3_000;

interface Progress {
  readonly sinceMs: number;
  failures: number;
  stall: "failing" | "slow" | undefined;
  failedStep: { readonly atMs: number; readonly reason: string } | undefined;
}

type Facts = Omit<ClusterFacts, "settling">;

export class StalledMoves {
  /** The progress of each move that was in the map at the last poll, by shard number. */
  readonly #moves = new Map<number, Progress>();

  /** Must be called after each poll. */
  assess(facts: Facts, nowMs: number): Pick<ClusterFacts, "stalled" | "postponed"> {
    const stalled = new Set<number>();
    const postponed = new Map<number, string>();
    for (const { shard, move } of facts.map.shards) {
      if (move === undefined) {
        this.#moves.delete(shard);
        continue;
      }
      const progress = this.#progressOf(shard, nowMs);
      if (isFailing(shard, facts)) progress.failures += 1;
      progress.stall ??= this.#stallOf(progress, nowMs);
      if (progress.stall === undefined) continue;
      stalled.add(shard);
      const { failedStep } = progress;
      if (failedStep && nowMs < failedStep.atMs + RETRY_MS) postponed.set(shard, failedStep.reason);
    }
    return { stalled, postponed };
  }

  /** @param isEarly whether the step only came too early, as it does during a healthy copy */
  failed(step: Step, reason: string, isEarly: boolean, nowMs: number): void {
    const progress = "shard" in step ? this.#moves.get(step.shard) : undefined;
    if (progress === undefined) return;
    if (!isEarly) progress.failures += 1;
    progress.failedStep = { atMs: nowMs, reason };
  }

  /** Returns the reason for the most recent failed step of a shard's move. */
  lastFailure(shard: number): string | undefined {
    return this.#moves.get(shard)?.failedStep?.reason;
  }

  clear(): void {
    this.#moves.clear();
  }

  #progressOf(shard: number, sinceMs: number): Progress {
    const fresh = { sinceMs, failures: 0, stall: undefined, failedStep: undefined };
    return this.#moves.getOrInsert(shard, fresh);
  }

  #stallOf({ sinceMs, failures }: Progress, nowMs: number): Progress["stall"] {
    const ageMs = nowMs - sinceMs;
    if (failures >= MIN_FAILURES && ageMs >= FAILING_MS) return "failing";
    const slow = [...this.#moves.values()].filter(({ stall }) => stall === "slow").length;
    return ageMs >= SLOW_MS * 2 ** slow ? "slow" : undefined;
  }
}

function isFailing(shard: number, { shards, unopened, quorumTransfers }: Facts): boolean {
  return !shards.has(shard) || [unopened, quorumTransfers?.failing].some((set) => set?.has(shard));
}
