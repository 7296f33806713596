/**
 * The operator of an upgrade run, who follows `docs/operate/upgrade.md`: pauses the balancer, upgrades
 * some or all nodes one at a time, steps back to the last release, upgrades all nodes and resumes the
 * balancer. The clients call at each step. Unlike a careful operator, this one does not wait for
 * faults to end.
 */
import { sample } from "@titan/testkit/transactions";
import type { TestRandom } from "@titan/testkit/world";
import { SimClient } from "./cluster/sim-client.js";
import type { SimCluster } from "./cluster/sim-cluster.js";
import type { SimNode } from "./cluster/sim-node.js";

/** The time that a step may take beyond the last fault. */
const STEP_WITHIN_MS = 120_000;

export class Upgrade {
  readonly #cluster: SimCluster;
  readonly #random: TestRandom;
  #firstLevel: number | undefined;
  /** How long the scheduled faults last. */
  readonly #faultsMs: number;
  /** The longest pause before a step. */
  #maxPauseMs = 0;
  #overlapping: Promise<void> | undefined;
  #hasSteppedBack = false;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#random = cluster.world.random.fork();
    this.#faultsMs = cluster.scenario.burstsMs.at(-1) ?? 0;
  }

  /**
   * Scripts and lasting outages allow no other restarts, and need the balancer. So they get a cluster
   * that is half upgraded, or fully if they split shards, which nodes of different releases never do.
   */
  async beforeScript(): Promise<void> {
    await this.#upgradeAndStepBack();
    await this.#upgradeAllBut(1);
    await this.#setBalancer("running");
    if (this.#cluster.scenario.splits) await this.#upgradeAllBut(0);
  }

  /** Spreads all steps over the time of the scheduled faults. */
  duringFaults(): void {
    const { world, nodes } = this.#cluster;
    const random = this.#random;
    this.#maxPauseMs = (random.pick([0, 0.5, 1]) * this.#faultsMs) / nodes.length;
    const steps = async (): Promise<void> => {
      // A late start finds the moves and splits that the last release has begun.
      await world.sleep(random.pick([0, random.between(0, this.#faultsMs / 2)]));
      await this.#upgradeAndStepBack();
      // A running balancer moves replicas between the releases. It would raise the level without
      // regard to an old node that has yet to join.
      const { members, nodes } = this.#cluster;
      if (random.chance(0.5) && members.length === nodes.length) await this.#setBalancer("running");
      await this.#complete();
    };
    this.#overlapping = steps();
  }

  /** Takes the remaining steps, once the faults are over. */
  finish(): Promise<void> {
    return this.#overlapping ?? this.#complete();
  }

  /** Counts what the run has covered. The cluster must have settled. */
  count(): void {
    const cluster = this.#cluster;
    const sdk = cluster.libraries === cluster.releases.checkout ? "this" : "the last release's";
    const levels = `from level ${this.#firstLevel} to ${cluster.replicas.map?.featureLevel}`;
    cluster.count(`checked: upgrades ${levels}, with ${sdk} SDK`);
    if (this.#hasSteppedBack) cluster.count("checked: upgrades with a step back");
  }

  async #upgradeAndStepBack(): Promise<void> {
    const cluster = this.#cluster;
    await this.#setBalancer("paused");
    this.#firstLevel = cluster.replicas.map?.featureLevel;
    cluster.installsLastRelease = false;
    for (const node of this.#some(cluster.members)) await this.#install(node, true);
    const upgraded = cluster.members.filter(({ isUpgraded }) => isUpgraded);
    for (const node of this.#some(upgraded)) await this.#install(node, false);
  }

  async #complete(): Promise<void> {
    await this.#upgradeAllBut(0);
    await this.#setBalancer("running");
  }

  async #upgradeAllBut(count: number): Promise<void> {
    const old = this.#cluster.nodes.filter(({ isUpgraded }) => !isUpgraded);
    const nodes = sample(this.#random, old, old.length).slice(count);
    for (const node of nodes) await this.#install(node, true);
  }

  #some(nodes: readonly SimNode[]): SimNode[] {
    const count = Math.min(nodes.length, 1 + this.#random.nextInt(Math.max(1, nodes.length)));
    return sample(this.#random, nodes, count);
  }

  /** Restarts the node with this checkout or the last release, and waits until it serves. */
  async #install(node: SimNode, isUpgraded: boolean): Promise<void> {
    const cluster = this.#cluster;
    const random = this.#random;
    await cluster.world.sleep(random.between(0, this.#maxPauseMs));
    if (node.isRetired || node.isUpgraded === isUpgraded) return;
    cluster.world.note("operator", `${isUpgraded ? "upgrades" : "steps back on"} ${node.id}`);
    cluster.wakeClients();
    await node.restart(random.pick(["stop", "stop", "stop", "kill"]), () => {
      node.isUpgraded = isUpgraded;
      return cluster.world.sleep(random.between(0, 500));
    });
    // A node that has yet to join may need the balancer for that.
    if (cluster.entryOf(node) === undefined) return;
    const isDone = (): boolean => node.running !== undefined || node.isRetired;
    if (!(await cluster.until(isDone, this.#faultsMs + STEP_WITHIN_MS))) {
      cluster.world.fail("starts", `${node.id} does not serve after its change of release`);
    }
    if (node.isRetired) return;
    cluster.count(`checked: nodes ${isUpgraded ? "upgraded" : "stepped back"}`);
    this.#hasSteppedBack ||= !isUpgraded;
    cluster.wakeClients();
  }

  async #setBalancer(state: "paused" | "running"): Promise<void> {
    const cluster = this.#cluster;
    const isPaused = state === "paused";
    const operator = new SimClient(cluster, "operator");
    operator.run(async () => {
      while ((cluster.replicas.map?.isBalancerPaused === true) !== isPaused) {
        await operator.call(`sets the balancer ${state}`, ({ admin }, options) =>
          isPaused ? admin.pauseBalancer(options) : admin.resumeBalancer(options),
        );
        await operator.sleep(200);
      }
      await operator.close();
    });
    if (await cluster.until(() => !operator.isBusy, this.#faultsMs + STEP_WITHIN_MS)) return;
    operator.fail("serves", `the balancer cannot be set ${state}`);
  }
}
