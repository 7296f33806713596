/**
 * The balancer runs on the meta group's leader. In a loop, it polls all nodes, plans the next step
 * (`plan.ts`) and performs it.
 *
 * For example, node 4 joins, and shard 7 should move to it from node 1. Successive polls lead to:
 * 1. `begin-move`, which records the move in the cluster map.
 * 2. `add-learner`, after which node 4 receives a copy of the shard.
 * 3. `change-voters`, which replaces node 1 with node 4 once the copy has caught up.
 * 4. `finish-move`, which records the new replicas in the map.
 *
 * Each step follows from the polled state, so a new leader can continue at any point. Two balancers
 * at once do no harm, because every step is idempotent and is checked by the group that it changes.
 */

import { reasonOf } from "@titan/platform";
import type { BlockedWork, Stall } from "@titan/platform/status-sentences";
import { BackgroundLoop, type Timers } from "../../model/waiting.js";
import { NO_OUTAGE, type Outage } from "../control/outage.js";
import { BlockedNodes } from "./blocked-nodes.js";
import { blockedWork } from "./blocked-work.js";
import type { ClusterFacts, Move, Plan, Step } from "./facts.js";
import { GrowthPolicy } from "./growth-policy.js";
import { LeaderPolicy } from "./leader-policy.js";
import { outageOf, RemovalDelay } from "./lost-nodes.js";
import { movesUnderWay, planNext } from "./plan.js";
import { SplitProgress } from "./split-progress.js";
import { StalledMoves } from "./stalled-moves.js";

export interface BalancerPort extends Timers {
  /** Whether this node leads the meta group. */
  readonly isInCharge: boolean;
  /** Collects the cluster's state within a bounded time, omitting nodes that do not respond. */
  look(): Promise<Omit<ClusterFacts, "settling">>;
  /** Does one step. Rejects when it was refused, or when its outcome is not known. */
  perform(step: Step): Promise<void>;
  /** Whether an error of `perform` only means that the step came too early. @default false */
  isPassing?(error: unknown): boolean;
  /** Called after each step, with the error if it failed. */
  onStep?(step: Step, error: unknown): void;
  /** Called for an unexpected error in the balancer itself, which then continues. */
  onDefect?(error: unknown): void;
}

export const BALANCER_DEFAULTS = {
  caughtUpLag: 1000,
  replaceAfterMs: 30 * 60_000,
  /** The pause between polls when there is nothing to do. */
  idleMs: 3_000,
  /** The pause between steps, which throttles them. */
  stepMs: 100,
  /** The pause after a step that failed. */
  failureMs: 300,
  /** How long after a leadership transfer the shard's leader is not moved again. */
  settleMs: 10_000,
};

type BalancerOptions = Readonly<typeof BALANCER_DEFAULTS>;

/** A step that comes too early this many times in a row is reported as a failure. */
const MAX_EARLY_STEPS = 5;
/** After this time the polled state is too old, and the rest of a batch waits for a new poll. */
const MAX_FACTS_AGE_MS = 1_000;
/**
 * The time until a node's report includes a finished copy. Nodes measure their free disk space
 * every second.
 */
const MEASURED_MS = 2_500;

export interface BalancerStatus {
  readonly isInCharge: boolean;
  /** The last decision, or undefined if the map has changed since that decision. */
  readonly plan: Plan | undefined;
  /** The number of steps performed since this node became the meta group's leader. */
  readonly steps: number;
  /** Why the last step failed; undefined when it did not. */
  readonly failure: string | undefined;
  /** What each stalled move or split is waiting for. */
  readonly stalls: readonly Stall[];
  /** The work that an unresponsive or full node blocks, and how to unblock it. */
  readonly blocked: readonly BlockedWork[];
}

export class Balancer {
  readonly #port: BalancerPort;
  readonly #options: BalancerOptions;
  /** When each shard's last leadership transfer was requested. */
  readonly #transfers = new Map<number, number>();
  readonly #stalledMoves = new StalledMoves();
  #splits = new SplitProgress();
  #growth = new GrowthPolicy();
  #removalDelay = new RemovalDelay();
  #blockedNodes = new BlockedNodes();
  #stalls: readonly Stall[] = [];
  #blocked: readonly BlockedWork[] = [];
  #outage = NO_OUTAGE;
  /**
   * The replica copies that finished too recently (see `MEASURED_MS`) to show in the reports of
   * free disk space.
   */
  #copies: (Move & { readonly atMs: number })[] = [];
  #plan: Plan | undefined;
  #leaders: LeaderPolicy | undefined;
  /** The map has changed since the last poll began. */
  #isOutdated = false;
  /** Set when leader transfers fail, so that repeating them cannot starve the other steps. */
  #defersLeaders = false;
  #steps = 0;
  /** Steps in a row that came too early. */
  #earlySteps = 0;
  /** How many polls in a row ended in waiting. */
  #waits = 0;
  #failure: string | undefined;
  readonly #loop: BackgroundLoop<number>;

  constructor(port: BalancerPort, options: BalancerOptions) {
    this.#port = port;
    this.#options = options;
    const run = () =>
      this.#run().catch((error: unknown) => {
        port.onDefect?.(error);
        return options.idleMs;
      });
    // If the map changed during a run, the next one comes after `stepMs` at the latest.
    this.#loop = new BackgroundLoop(port, run, (pauseMs) =>
      this.#isOutdated ? Math.min(pauseMs, options.stepMs) : pauseMs,
    );
  }

  start(): void {
    this.#plan = undefined;
    this.#loop.runIn(0);
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** Schedules an early poll, because something has changed. */
  nudge(): void {
    this.#isOutdated = true;
    this.#loop.runIn(0);
  }

  /**
   * The unresponsive nodes found by the last poll. It is empty while the balancer is paused or runs
   * on another node.
   */
  get outage(): Outage {
    return this.#outage;
  }

  status(): BalancerStatus {
    const { isInCharge } = this.#port;
    const plan = this.#isOutdated ? undefined : this.#plan;
    return {
      isInCharge,
      plan,
      steps: this.#steps,
      failure: this.#failure,
      stalls: this.#stalls,
      blocked: this.#blocked,
    };
  }

  /** @returns milliseconds until the next poll */
  async #run(): Promise<number> {
    const { idleMs, stepMs, failureMs } = this.#options;
    if (this.#isOutdated) this.#plan = undefined;
    this.#isOutdated = false;
    if (!this.#port.isInCharge) {
      this.#plan = undefined;
      this.#steps = 0;
      this.#earlySteps = 0;
      this.#failure = undefined;
      this.#transfers.clear();
      this.#stalledMoves.clear();
      this.#splits = new SplitProgress();
      this.#growth = new GrowthPolicy();
      this.#removalDelay = new RemovalDelay();
      this.#blockedNodes = new BlockedNodes();
      this.#stalls = [];
      this.#blocked = [];
      this.#outage = NO_OUTAGE;
      this.#leaders = undefined;
      return idleMs;
    }
    this.#copies = this.#copies.filter(({ atMs }) => this.#port.monotonicMs() - atMs < MEASURED_MS);
    const polled = { ...(await this.#port.look()), recentCopies: this.#copies };
    if (this.#loop.isStopped || !this.#port.isInCharge) return idleMs;
    const facts = this.#blockedNodes.assess(polled, this.#port.monotonicMs());
    const stalls = this.#stalledMoves.assess(facts, this.#port.monotonicMs());
    const splits = this.#splits.assess(facts, this.#port.monotonicMs());
    const stalled = new Set([...(stalls.stalled ?? []), ...splits.stalled.keys()]);
    const { splitBackoff } = splits;
    const observed = { ...facts, ...stalls, stalled, splitBackoff, settling: this.#settling() };
    const defersRemoval = this.#removalDelay.isRunning(
      observed,
      this.#options,
      this.#port.monotonicMs(),
    );
    const assessed = { ...observed, defersRemoval };
    this.#stalls = [...this.#moveStalls(assessed), ...splits.stalled.values()];
    this.#blocked = blockedWork(assessed, this.#options);
    this.#outage = facts.map.isBalancerPaused ? NO_OUTAGE : outageOf(assessed, this.#options);
    const plan = this.#decide(assessed);
    this.#plan = plan;
    this.#waits = plan.type === "wait" ? this.#waits + 1 : 0;
    if (plan.type === "even") return idleMs;
    // The pause grows, because each poll asks every node and a wait may last for hours.
    if (plan.type === "wait") return Math.min(idleMs, stepMs * Math.ceil(this.#waits / 2));
    const endMs = this.#port.monotonicMs() + MAX_FACTS_AGE_MS;
    let hasProgressed = false;
    for (const step of [plan.step, ...(plan.more ?? [])]) {
      if (await this.#perform(step, facts.map.shards.length, step === plan.step))
        hasProgressed = true;
      if (this.#port.monotonicMs() > endMs || this.#loop.isStopped || !this.#port.isInCharge) break;
    }
    return hasProgressed ? stepMs : failureMs;
  }

  /**
   * @param isFirst whether the step is the first of its batch; only that one counts towards
   * `MAX_EARLY_STEPS`
   * @returns whether the step succeeded
   */
  async #perform(step: Step, shardCount: number, isFirst: boolean): Promise<boolean> {
    if (step.type === "transfer-leader") this.#transfers.set(step.shard, this.#port.monotonicMs());
    try {
      await this.#port.perform(step);
    } catch (error) {
      this.#defersLeaders = step.type === "transfer-leaders";
      const isEarly = this.#port.isPassing?.(error) === true;
      this.#stalledMoves.failed(step, reasonOf(error), isEarly, this.#port.monotonicMs());
      this.#earlySteps = isEarly ? this.#earlySteps + Number(isFirst) : 0;
      const isFailure = !isEarly || this.#earlySteps >= MAX_EARLY_STEPS;
      this.#failure = isFailure ? reasonOf(error) : undefined;
      this.#port.onStep?.(step, error);
      return false;
    }
    // A move may need another leadership transfer, which must not wait for `settleMs`.
    if (step.type === "begin-move" || step.type === "finish-move") {
      this.#transfers.delete(step.shard);
    }
    if (step.type === "change-voters")
      this.#copies.push({ ...step, atMs: this.#port.monotonicMs() });
    if (step.type === "begin-split") this.#splits.begun(step.shard, shardCount);
    this.#failure = undefined;
    this.#earlySteps = 0;
    this.#steps += 1;
    this.#port.onStep?.(step, undefined);
    return true;
  }

  /**
   * Chooses what to do next. Leaders are moved before replicas, because a saturated node cannot
   * wait for replicas to be copied.
   */
  #decide(facts: ClusterFacts): Plan {
    const nowMs = this.#port.monotonicMs();
    const growth = this.#growth.next(facts, nowMs);
    if (growth !== undefined) return { type: "step", step: growth };
    const followsLoad = facts.placement === "load" && !facts.map.isBalancerPaused;
    this.#leaders = followsLoad ? (this.#leaders ?? new LeaderPolicy(facts, nowMs)) : undefined;
    if (this.#defersLeaders) {
      const plan = planNext(facts, this.#options);
      if (plan.type === "step") return plan;
      this.#defersLeaders = false;
    }
    const step = this.#leaders?.next(facts, nowMs);
    return step === undefined ? planNext(facts, this.#options) : { type: "step", step };
  }

  #moveStalls(facts: ClusterFacts): readonly Stall[] {
    return movesUnderWay(facts, this.#options).flatMap(({ shard, isStalled, plan }): Stall[] => {
      if (!isStalled) return [];
      if (plan.type === "wait") return [{ kind: "move", shard, meaning: plan.reason }];
      const failure = this.#stalledMoves.lastFailure(shard);
      if (failure === undefined) return [];
      return [{ kind: "move", shard, meaning: `shard ${shard}: ${failure}` }];
    });
  }

  #settling(): ReadonlySet<number> {
    const since = this.#port.monotonicMs() - this.#options.settleMs;
    for (const [shard, atMs] of this.#transfers) if (atMs <= since) this.#transfers.delete(shard);
    return new Set(this.#transfers.keys());
  }
}
