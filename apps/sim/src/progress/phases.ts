/** Gives a minority of the nodes lasting faults, and requires that all work goes on beside them. */
import { findShardTags } from "@titan/testkit/transactions";
import { TestRandom } from "@titan/testkit/world";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import { shardsLed } from "../placement-check.js";
import { complaintsOf, names, runDoctor } from "./doctor.js";
import { LASTING } from "./faults.js";
import type { LastingFault, LastingFaultName, ProgressPlan } from "./lasting-fault.js";
import { MAX_PAUSE_MS, Pauses, type Situation } from "./pauses.js";
import { WORK } from "./work.js";

/** How long the operator watches the cluster, from `MAX_PAUSE_MS` after the faults began. */
const WATCH_MS = 5_000;
/** As in `titan doctor --wait`. */
const DOCTOR_POLL_MS = 500;
/** How long a node is down in an ordinary restart. */
const DOWNTIME_MS = 3_000;
const DISK_FAULTS: readonly LastingFaultName[] = ["hung syncs", "slow syncs", "full disk"];

export async function runProgress(cluster: SimCluster, plan: ProgressPlan): Promise<void> {
  const run = new ProgressRun(cluster, plan);
  await run.startWork();
  await run.beginFaults();
  await cluster.world.sleep(MAX_PAUSE_MS);
  await run.operate();
  await run.finish();
}

class ProgressRun {
  readonly #cluster: SimCluster;
  readonly #plan: ProgressPlan;
  readonly #pauses: Pauses;
  readonly #operator: SimClient;
  readonly #nodes: readonly SimNode[];
  readonly #faulty = new Map<SimNode, LastingFaultName>();
  readonly #faults: Promise<void>[] = [];
  readonly #workEnding = new AbortController();
  readonly #faultsEnding = new AbortController();
  readonly #situation: Situation;
  /** The faulty nodes that still write, however slowly. */
  readonly #slow = new Set<SimNode>();

  constructor(cluster: SimCluster, plan: ProgressPlan) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#nodes = cluster.nodes;
    this.#pauses = new Pauses(cluster);
    this.#operator = new SimClient(cluster, "operator");
    const [first, second] = plan.faults;
    const shared = plan.sharedSyncMs > 0 ? "slow disks and a " : "";
    const name = second === undefined ? `${shared}${first?.name}` : "two faulty nodes";
    this.#situation = { name, limitMs: MAX_PAUSE_MS, checker: "work goes on" };
  }

  async startWork(): Promise<void> {
    const cluster = this.#cluster;
    const pauses = this.#pauses;
    const addresses = cluster.nodes.map(({ address }) => address);
    const readers = addresses.map((_, first) => {
      const endpoints = [...addresses.slice(first), ...addresses.slice(0, first)];
      return new SimClient(cluster, `reader${first + 1}`, { endpoints });
    });
    const client = new SimClient(cluster, "app");
    cluster.clients.push(client, ...readers);
    const step = <Result>(name: string, attempt: () => Promise<Result>): Promise<Result> =>
      pauses.step(client, name, attempt);
    const context = { cluster, client, readers, step, signal: this.#workEnding.signal };
    let isStarted = false;
    client.run(async () => {
      cluster.shardTags = await findShardTags(client.sdk, cluster.scenario.settings.shards);
      for (const [kind, work] of Object.entries(WORK))
        pauses.repeat(client, kind, await work(context));
      isStarted = true;
    });
    await cluster.until(() => isStarted);
    await pauses.awaitRounds();
    // Otherwise a faulty node could count as named by a finding that has nothing to do with its fault.
    const diagnosis = await runDoctor(this.#operator);
    if (this.#nodes.some((node) => names(diagnosis, node)))
      cluster.world.fail("no false alarm", complaintsOf(diagnosis).join(" "));
  }

  async beginFaults(): Promise<void> {
    const { nodes, world } = this.#cluster;
    const { faults, sharedSyncMs } = this.#plan;
    this.#pauses.enter(this.#situation);
    if (sharedSyncMs > 0) {
      world.note("FAULT 0", `every sync takes ${sharedSyncMs} ms`);
      for (const { machine } of nodes) machine.disk.extraSyncMs = sharedSyncMs;
      await world.sleep(3_000);
    }
    // Calls are in flight when the faults begin.
    this.#pauses.wake();
    await world.sleep(world.random.between(0, 20));
    for (const fault of faults) this.#faults.push(this.#inject(fault));
    this.#pauses.beginFaults();
  }

  /** Runs `doctor` again and again, and restarts a healthy node whenever `--wait` would allow it. */
  async operate(): Promise<void> {
    const cluster = this.#cluster;
    const { world, libraries } = cluster;
    const unnamed = new Map(this.#faulty);
    const endMs = world.nowMs + WATCH_MS;
    let hasRestarted = false;
    while (world.nowMs < endMs) {
      const diagnosis = await runDoctor(this.#operator);
      for (const [node, fault] of unnamed) {
        if (names(diagnosis, node) || cluster.entryOf(node)?.state === "left") unnamed.delete(node);
        // A node that keeps crashing looks healthy between its crashes.
        else if (fault !== "crash loop") this.#failUnnamed(node, complaintsOf(diagnosis));
      }
      const isSafe = libraries.judgedForRestart(diagnosis).counts.problem === 0;
      if (isSafe) await this.#restartHealthyNode();
      hasRestarted ||= isSafe;
      await world.sleep(DOCTOR_POLL_MS);
    }
    // That takes a run of `doctor` while the node is down, and a restart may have left no time for one.
    if (!hasRestarted) for (const node of unnamed.keys()) this.#failUnnamed(node, []);
  }

  /** Lets all work finish beside the faults, and only then ends them. */
  async finish(): Promise<void> {
    const cluster = this.#cluster;
    await this.#pauses.stop();
    for (const node of this.#nodes) {
      const fault = this.#faulty.get(node);
      const answers = fault === undefined || DISK_FAULTS.includes(fault);
      if (answers && cluster.entryOf(node)?.state !== "active")
        cluster.world.fail("placement", `${node.id} was removed, although it answers`);
    }
    this.#workEnding.abort();
    this.#faultsEnding.abort();
    await Promise.all(this.#faults);
    for (const { machine } of cluster.nodes) machine.disk.extraSyncMs = 0;
  }

  #inject({ name, hitsLeader, seed }: LastingFault): Promise<void> {
    const cluster = this.#cluster;
    const { signal } = this.#faultsEnding;
    const candidates = this.#healthyNodes().sort((a, b) => shardsLed(a) - shardsLed(b));
    const node = candidates.at(hitsLeader ? -1 : 0) as SimNode;
    this.#faulty.set(node, name);
    const who = `FAULT ${this.#faulty.size}`;
    const ended = new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()));
    return LASTING[name]({
      cluster,
      node,
      peers: cluster.nodes.filter((other) => other !== node).map(({ machine }) => machine),
      random: new TestRandom(seed),
      report: (what) => {
        cluster.count(`fault: ${name}`);
        cluster.world.note(who, `${name}: ${what}`);
      },
      last: () => ended,
      isOver: () => signal.aborted,
      stillWrites: () => this.#slow.add(node),
    });
  }

  /**
   * The node stays down until each kind of work has made a round without it. But `--wait` does not
   * wait for a node that is merely slow, and a majority that needs such a node can miss any deadline.
   * Beside one, the node returns after the usual time, and the pause may be that much longer.
   */
  async #restartHealthyNode(): Promise<void> {
    const cluster = this.#cluster;
    const { world } = cluster;
    const pauses = this.#pauses;
    const node = world.random.pick(this.#healthyNodes());
    const isBrief = this.#slow.size === this.#faulty.size;
    world.note("FAULT +", `doctor --wait calls a restart safe, so ${node.id} stops`);
    cluster.count("checked: restarts that doctor called safe");
    pauses.enter({
      name: `${this.#situation.name}, during a restart`,
      limitMs: MAX_PAUSE_MS + (isBrief ? DOWNTIME_MS : 0),
      checker: "safe restarts",
    });
    pauses.wake();
    await node.restart("stop", () => (isBrief ? world.sleep(DOWNTIME_MS) : pauses.awaitRounds()));
    await pauses.awaitRounds();
    pauses.enter(this.#situation);
  }

  #healthyNodes(): SimNode[] {
    return this.#cluster.nodes.filter((node) => !this.#faulty.has(node));
  }

  #failUnnamed(node: SimNode, complaints: readonly string[]): void {
    const found = complaints.join(" ") || "It finds no problem.";
    const problem = `doctor does not name ${node.id} (${this.#faulty.get(node)}). ${found}`;
    this.#cluster.world.fail("faults named", problem);
  }
}
