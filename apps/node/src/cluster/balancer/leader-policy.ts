/**
 * Decides when to spread leaders over more nodes, and when to pack them onto few nodes again.
 * Leaders on one node share network frames and log writes, so one saturated node may serve more
 * than two would. Each spread is therefore a trial.
 *
 * For example, node 1 leads all shards and is saturated at 50,000 requests per second:
 * 1. Leaders with about half of the load move to node 2.
 * 2. Unless capacity rises by 10 %, they move back.
 * 3. Otherwise they stay until the rate has been below 30,000 for a minute.
 *
 * Repeated reversals double the delay before the next change, so periodic load does not keep
 * leaders moving. The state is not replicated: losing it costs at most one needless packing.
 */
import { sum } from "../../model/collections.js";
import type { ClusterFacts, Step, Transfer } from "./facts.js";
import {
  type Load,
  leaderCounts,
  mayTransfer,
  packingTransfers,
  spreadingTransfers,
} from "./leader-transfers.js";

const MINUTE_MS = 60_000;
export const SATURATED = 0.85;
const MIN_SAMPLE_INTERVAL_MS = 2_500;
/**
 * The number of samples per decision. Averages leave out the first sample, because the load may
 * have changed while it was taken.
 */
const SAMPLES = 4;
/**
 * Sampling pauses this long after a transfer, so that clients can find the new leaders and the JIT
 * compiler can warm up.
 */
const WARM_UP_MS = 5_000;
/** A trial must raise requests per unit of peak utilization by this factor. */
const MIN_GAIN = 1.1;
/**
 * A trial must also keep this share of the request rate. Lower utilization is no gain if the
 * cluster got slower.
 */
const MIN_RATE_KEPT = 0.95;
/**
 * A spread is no longer needed once the request rate falls below this share of the rate that caused
 * it.
 */
const LOW_RATE = 0.6;
/**
 * After a failed trial, the next one may start at once if the request rate has grown by this
 * factor.
 */
const HIGHER_RATE = 1.5;
const RETRY_DELAY_MS = 2 * MINUTE_MS;
const PACK_DELAY_MS = MINUTE_MS;
const MAX_DELAY_MS = 60 * MINUTE_MS;
/** The pause before packing a shard again whose transfer had no effect. */
const REPEAT_MS = 10_000;
const MAX_SPREADS = 64;

interface Spread {
  /** The cluster's requests per second before the spread. */
  readonly rate: number;
  readonly transfers: readonly Transfer[];
}

interface Trial extends Spread {
  /**
   * The peak utilization before the trial. `nodes` is the number of nodes that led shards at that
   * time.
   */
  readonly peak: number;
  readonly nodes: number;
}

export class LeaderPolicy {
  #samples: Load[] = [];
  #nextSampleMs = -Infinity;
  #trial: Trial | undefined;
  #failed: (Trial & { readonly atMs: number; readonly delayMs: number }) | undefined;
  /** The spreads in effect, oldest first. Without any, leaders are packed. */
  readonly #spreads: Spread[] = [];
  /** When the latest spread was last seen to be needed. */
  #neededAtMs: number;
  #packedAtMs = -Infinity;
  #packDelayMs = PACK_DELAY_MS;
  /** When each shard was last packed. */
  readonly #attempts = new Map<number, number>();

  constructor(facts: ClusterFacts, nowMs: number) {
    this.#neededAtMs = nowMs;
    // The previous balancer may have spread the leaders of a busy cluster on purpose.
    const load = loadOf(facts);
    const used = sum(
      [...leaderCounts(facts).keys()].map((node) => load.utilization.get(node) ?? 0),
    );
    if (used >= SATURATED && rateOf(load) > 0)
      this.#spreads.push({ rate: Infinity, transfers: [] });
  }

  /** Records the current load, and returns a step for the caller to perform if one is due. */
  next(facts: ClusterFacts, nowMs: number): Step | undefined {
    if (this.#spreads.length > 0 && isPacked(facts)) this.#spreads.length = 0;
    const step = this.#pack(facts, nowMs) ?? this.#followLoad(facts, nowMs);
    if (step !== undefined && step.reason !== "packing") {
      this.#samples = [];
      this.#nextSampleMs = nowMs + WARM_UP_MS;
    }
    return step;
  }

  #pack(facts: ClusterFacts, nowMs: number): LeaderStep | undefined {
    if (this.#trial !== undefined || this.#spreads.length > 0) return undefined;
    const transfers = packingTransfers(facts).filter(
      ({ shard }) => nowMs - (this.#attempts.get(shard) ?? -Infinity) >= REPEAT_MS,
    );
    for (const { shard } of transfers) this.#attempts.set(shard, nowMs);
    return stepOf("packing", transfers);
  }

  #followLoad(facts: ClusterFacts, nowMs: number): LeaderStep | undefined {
    if (nowMs < this.#nextSampleMs) return undefined;
    this.#nextSampleMs = nowMs + MIN_SAMPLE_INTERVAL_MS;
    this.#samples = [...this.#samples, loadOf(facts)].slice(-SAMPLES);
    if (this.#samples.length < SAMPLES) return undefined;
    const load = average(this.#samples.slice(1));
    // A rate that is still rising, as on a node that has just begun to lead, cannot be compared.
    if (rateOf(this.#samples.at(-1) ?? load) > MIN_GAIN * rateOf(load)) return undefined;
    if (this.#trial !== undefined) return this.#endTrial(this.#trial, facts, load, nowMs);
    const saturated = [...leaderCounts(facts).keys()].filter((node) =>
      this.#samples.every(({ utilization }) => (utilization.get(node) ?? 0) >= SATURATED),
    );
    const rate = this.#spreads.at(-1)?.rate ?? 0;
    // Spread leaders can be saturated at a low rate, because their batches are small. So decide by
    // the request rate if the rate that caused the spread is known.
    const isNeeded = rate === Infinity ? saturated.length > 0 : rateOf(load) >= LOW_RATE * rate;
    if (isNeeded) this.#neededAtMs = nowMs;
    if (nowMs - this.#neededAtMs < this.#packDelayMs) {
      return this.#beginTrial(facts, load, saturated, nowMs);
    }
    this.#packedAtMs = nowMs;
    return stepOf("the load has fallen", undo(facts, this.#spreads.pop()?.transfers ?? []));
  }

  #beginTrial(
    facts: ClusterFacts,
    load: Load,
    saturated: readonly number[],
    nowMs: number,
  ): LeaderStep | undefined {
    const [rate, nodes] = [rateOf(load), leaderCounts(facts).size];
    const failed = this.#failed;
    const isRepeat = failed?.nodes === nodes && rate < HIGHER_RATE * failed.rate;
    if (isRepeat && nowMs < failed.atMs + failed.delayMs) return undefined;
    const transfers = spreadingTransfers(facts, load, saturated);
    if (transfers.length > 0)
      this.#trial = { rate, nodes, transfers, peak: peakOf(load, transfers) };
    return stepOf("a node is saturated", transfers);
  }

  #endTrial(trial: Trial, facts: ClusterFacts, load: Load, nowMs: number): LeaderStep | undefined {
    this.#trial = undefined;
    const growth = rateOf(load) / trial.rate;
    const gain = (growth * trial.peak) / peakOf(load, trial.transfers);
    if (growth < MIN_RATE_KEPT || gain < MIN_GAIN) {
      const { atMs = -Infinity, delayMs: lastMs = 0 } = this.#failed ?? {};
      const delayMs = nowMs - atMs < 2 * MAX_DELAY_MS ? doubled(lastMs) : RETRY_DELAY_MS;
      this.#failed = { ...trial, atMs: nowMs, delayMs };
      return stepOf("spreading did not help", undo(facts, trial.transfers));
    }
    if (this.#spreads.push(trial) > MAX_SPREADS) this.#spreads.splice(1, 1);
    this.#neededAtMs = nowMs;
    if (this.#packedAtMs > -Infinity) {
      const wasPremature = nowMs - this.#packedAtMs < MAX_DELAY_MS;
      this.#packDelayMs = wasPremature ? doubled(this.#packDelayMs) : PACK_DELAY_MS;
      this.#packedAtMs = -Infinity;
    }
    return undefined;
  }
}

type LeaderStep = Extract<Step, { readonly type: "transfer-leaders" }>;

function stepOf(reason: string, transfers: readonly Transfer[]): LeaderStep | undefined {
  return transfers.length === 0 ? undefined : { type: "transfer-leaders", reason, transfers };
}

function isPacked(facts: ClusterFacts): boolean {
  return facts.shards.size === facts.map.shards.length && leaderCounts(facts).size === 1;
}

/** Reverses transfers, except those from a node that no longer leads any shard. */
function undo(facts: ClusterFacts, transfers: readonly Transfer[]): readonly Transfer[] {
  const counts = leaderCounts(facts);
  return transfers
    .map(({ shard, from, to }) => ({ shard, from: to, to: from }))
    .filter((transfer) => counts.has(transfer.to) && mayTransfer(facts, transfer));
}

function loadOf({ leaderReports }: ClusterFacts): Load {
  const utilization = new Map<number, number>();
  const rates = new Map<number, number>();
  for (const [node, report] of leaderReports ?? []) {
    if (report === undefined) continue;
    utilization.set(node, report.utilization);
    for (const [shard, rate] of report.rates) rates.set(shard, (rates.get(shard) ?? 0) + rate);
  }
  return { utilization, rates };
}

function average(samples: readonly Load[]): Load {
  const mean = (field: keyof Load, missing: number): ReadonlyMap<number, number> => {
    const keys = new Set(samples.flatMap((sample) => [...sample[field].keys()]));
    const total = (key: number) => sum(samples.map((sample) => sample[field].get(key) ?? missing));
    return new Map([...keys].map((key) => [key, total(key) / samples.length]));
  };
  // A node that did not respond counts as fully utilized.
  return { utilization: mean("utilization", 1), rates: mean("rates", 0) };
}

/** The highest utilization among the nodes that take part in the transfers. */
function peakOf({ utilization }: Load, transfers: readonly Transfer[]): number {
  const nodes = transfers.flatMap(({ from, to }) => [from, to]);
  return Math.max(...nodes.map((node) => utilization.get(node) ?? 1));
}

function rateOf({ rates }: Load): number {
  return sum([...rates.values()]);
}

function doubled(delayMs: number): number {
  return Math.min(MAX_DELAY_MS, 2 * delayMs);
}
