/**
 * The report from which the balancer places leaders. It has the node's placement setting, its load
 * and its recent manual leadership transfers.
 */
import type { Clock } from "@titan/platform";
import { z } from "zod";
import type { CpuUsage } from "../../model/cpu-usage.js";
import type { LeaderPlacement } from "../../model/map/leader-order.js";

/** How long the balancer leaves a leader where an operator has put it. */
const PIN_MS = 10 * 60_000;
/** Load is averaged over at least this long. */
const MIN_WINDOW_MS = 2_000;

const byShard = z.array(z.tuple([z.int(), z.number()])).readonly();

export const leaderReportSchema = z.object({
  placement: z.enum(["load", "even"]).catch("even"),
  /**
   * The CPU utilization from 0 to 1. It is the higher of the main thread's use of one core and the
   * process's use of all cores available to it.
   */
  utilization: z.number(),
  /** Pairs of shard and requests per second, for each replica that had requests. */
  rates: byShard,
  /**
   * Pairs of shard and target node, for each recent manual transfer that was requested through this
   * node.
   */
  pins: byShard,
});

export type LeaderReport = Readonly<z.output<typeof leaderReportSchema>>;

interface CountedReplica {
  readonly shard: number;
  readonly requests: number;
}

interface LeaderReporterDeps {
  readonly placement: LeaderPlacement;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Reads the CPU time used so far. If it is undefined, the node counts as idle. */
  readonly cpuUsage: (() => CpuUsage) | undefined;
  readonly replicas: { replicas(): readonly CountedReplica[] };
}

export class LeaderReporter {
  readonly #deps: LeaderReporterDeps;
  readonly #pins = new Map<number, { readonly node: number; readonly untilMs: number }>();
  #load: Pick<LeaderReport, "utilization" | "rates"> = { utilization: 0, rates: [] };
  // The readings at the start of the current window.
  readonly #requests = new WeakMap<CountedReplica, number>();
  #sinceMs: number;
  #usage: CpuUsage | undefined;

  constructor(deps: LeaderReporterDeps) {
    this.#deps = deps;
    this.#sinceMs = deps.clock.monotonicMs();
    this.#usage = deps.cpuUsage?.();
  }

  get placement(): LeaderPlacement {
    return this.#deps.placement;
  }

  pin(shard: number, node: number): void {
    this.#pins.set(shard, { node, untilMs: this.#deps.clock.monotonicMs() + PIN_MS });
  }

  report(): LeaderReport {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#sinceMs >= MIN_WINDOW_MS) this.#measure(nowMs);
    for (const [shard, { untilMs }] of this.#pins) if (untilMs <= nowMs) this.#pins.delete(shard);
    const pins = [...this.#pins].map(([shard, { node }]): [number, number] => [shard, node]);
    return { placement: this.placement, ...this.#load, pins };
  }

  #measure(nowMs: number): void {
    const windowMs = nowMs - this.#sinceMs;
    const rates: [number, number][] = [];
    for (const replica of this.#deps.replicas.replicas()) {
      const count = replica.requests - (this.#requests.get(replica) ?? 0);
      if (count > 0) rates.push([replica.shard, (1_000 * count) / windowMs]);
      this.#requests.set(replica, replica.requests);
    }
    const usage = this.#deps.cpuUsage?.();
    const usedMs = usage && this.#usage ? busyMs(this.#usage, usage) : 0;
    this.#load = { utilization: Math.min(1, usedMs / windowMs), rates };
    this.#sinceMs = nowMs;
    this.#usage = usage;
  }
}

function busyMs(before: CpuUsage, after: CpuUsage): number {
  const processMs = after.processMs - before.processMs;
  return Math.max(Math.min(processMs, after.threadMs - before.threadMs), processMs / after.cores);
}
