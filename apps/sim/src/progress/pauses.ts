/** Repeats each kind of work in *rounds*, and measures how long each step of a round has to wait. */
import type { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { seconds } from "../notes.js";

/** The longest that a step may take, with all its attempts, beside a healthy majority. */
export const MAX_PAUSE_MS = 10_000;
const RETRY_MS = 100;
/** The longest rest between two rounds. Rounds take most of the CPU time of a run. */
const REST_MS = 8_000;

/** The state of the cluster that a pause counts for. */
export interface Situation {
  readonly name: string;
  readonly limitMs: number;
  /** The check that a longer pause fails. */
  readonly checker: "work goes on" | "safe restarts";
}

interface Step {
  readonly name: string;
  beganMs: number;
  situation: Situation;
}

export class Pauses {
  readonly #cluster: SimCluster;
  readonly #steps = new Set<Step>();
  /** For each kind of work, when its latest complete round began. */
  readonly #roundsMs = new Map<string, number>();
  #situation: Situation = { name: "no fault", limitMs: MAX_PAUSE_MS, checker: "work goes on" };
  /** The kinds of work that are still being repeated. */
  #running = 0;
  readonly #resting = new Set<() => void>();
  #wokenMs = 0;
  #isStopped = false;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** A step that is in progress keeps its situation if that has the higher limit. */
  enter(situation: Situation): void {
    this.#situation = situation;
    for (const step of this.#steps) {
      if (situation.limitMs >= step.situation.limitMs) step.situation = situation;
    }
  }

  /** Notes that the faults begin now. The time for the steps in progress counts from here. */
  beginFaults(): void {
    for (const step of this.#steps) step.beganMs = this.#cluster.world.nowMs;
    this.wake();
  }

  repeat(client: SimClient, kind: string, round: () => Promise<unknown>): void {
    this.#roundsMs.set(kind, -Infinity);
    this.#running += 1;
    client.run(async () => {
      while (!this.#isStopped) {
        const beganMs = client.nowMs;
        await round();
        this.#roundsMs.set(kind, beganMs);
        this.#cluster.count(`progress: rounds of ${kind}`);
        if (beganMs >= this.#wokenMs) await this.#rest(client);
      }
      this.#running -= 1;
    });
  }

  /** Makes each kind of work begin a round now, or as soon as it has completed the current one. */
  wake(): void {
    this.#wokenMs = this.#cluster.world.nowMs;
    for (const endRest of this.#resting) endRest();
  }

  /** Ends the work after one more round of each kind. */
  async stop(): Promise<void> {
    await this.awaitRounds();
    this.#isStopped = true;
    this.wake();
    await this.#cluster.until(() => this.#running === 0);
  }

  /** Waits until each kind of work has begun and completed a further round. */
  async awaitRounds(): Promise<void> {
    const { nowMs } = this.#cluster.world;
    this.wake();
    await this.#cluster.until(() => Math.min(...this.#roundsMs.values()) >= nowMs);
  }

  /** Repeats `attempt` until the SDK reports no error. The run fails if that takes too long. */
  async step<Result>(
    client: SimClient,
    name: string,
    attempt: () => Promise<Result>,
  ): Promise<Result> {
    const { world, libraries } = this.#cluster;
    const step = { name, beganMs: world.nowMs, situation: this.#situation };
    this.#steps.add(step);
    world.after(MAX_PAUSE_MS, () => this.#check(step));
    for (;;) {
      try {
        const result = await attempt();
        this.#steps.delete(step);
        this.#record(step);
        return result;
      } catch (error) {
        if (!libraries.isClientError(error)) throw error;
        world.note(client.name, `${name} fails`, error);
        await client.sleep(RETRY_MS);
      }
    }
  }

  #rest({ process, random }: SimClient): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        this.#resting.delete(end);
        cancel();
        process.post(resolve);
      };
      const cancel = process.schedule(random.between(0, REST_MS), end);
      this.#resting.add(end);
    });
  }

  #check(step: Step): void {
    if (!this.#steps.has(step)) return;
    const { world } = this.#cluster;
    const { name, limitMs, checker } = step.situation;
    const leftMs = step.beganMs + limitMs - world.nowMs;
    if (leftMs >= 1) return world.after(leftMs, () => this.#check(step));
    this.#record(step);
    world.fail(checker, `"${step.name}" has waited for ${seconds(limitMs)} (${name})`);
  }

  #record({ name, beganMs, situation }: Step): void {
    const { counts, world } = this.#cluster;
    const pauseMs = Math.round(world.nowMs - beganMs);
    const gauge = `longest pause in ms: ${situation.name}`;
    if (pauseMs <= (counts[gauge] ?? 0)) return;
    counts[gauge] = pauseMs;
    world.note("gauge", `"${name}" has taken ${pauseMs} ms (${situation.name})`);
  }
}
