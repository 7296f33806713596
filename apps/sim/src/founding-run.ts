/**
 * Checks that `titan init` creates exactly one cluster, although its requests are lost, repeated and
 * concurrent, and nodes crash meanwhile. Without a request, empty nodes must create none.
 */
import { faultlessPlan } from "./cluster/cluster-plan.js";
import { loadRelease, type Release } from "./cluster/release.js";
import { SimClient } from "./cluster/sim-client.js";
import { SimCluster } from "./cluster/sim-cluster.js";
import type { SimNode } from "./cluster/sim-node.js";
import { unsettled } from "./placement-check.js";

const UNASKED_MS = 5_000;
const FAULTS_MS = 6_000;
const HEAL_WITHIN_MS = 120_000;

/** @returns whether all seeds passed */
export async function checkFoundings(bundle: string, seeds: Iterable<number>): Promise<boolean> {
  const checkout = loadRelease(bundle);
  const totals = { seeds: 0, failed: 0, "founded under faults": 0 };
  for (const seed of seeds) {
    const { world, counts } = await runFounding(seed, checkout);
    totals.seeds += 1;
    totals["founded under faults"] += counts["founded under faults"] ?? 0;
    if (world.violation === undefined) continue;
    totals.failed += 1;
    const { checker, message } = world.violation;
    console.log(`FAILED: pnpm sim --founding --seed ${seed}  # ${checker}: ${message}`);
  }
  console.log(
    Object.entries(totals)
      .map(([name, count]) => `${name}: ${count}`)
      .join(", "),
  );
  return totals.failed === 0;
}

async function runFounding(seed: number, checkout: Release): Promise<SimCluster> {
  const nodes = 1 + (seed % 5);
  const autoJoin = nodes > 1 && seed % 3 === 0;
  const plan = faultlessPlan(seed, nodes, { shards: 1, replicationFactor: 3, autoJoin });
  const founding = !autoJoin && seed % 4 === 1 ? "join" : "peers";
  const latencyMs = seed % 2 === 0 ? 1 : 40;
  const cluster = new SimCluster({ ...plan, founding, latencyMs }, { checkout });
  const { world } = cluster;
  const clusterIds = new Set<string>();
  await world.run(async () => {
    cluster.addNodes();
    await expectNoCluster(cluster, "before titan init");
    await Promise.all([
      ...[1, 2, 3].map(() => askUnreliably(cluster, clusterIds)),
      ...[1, 2].map(() => disturb(cluster)),
    ]);
    if (clusterIds.size > 0) cluster.count("founded under faults");
    cluster.init();
    if (!(await cluster.until(() => unsettled(cluster) === undefined, HEAL_WITHIN_MS))) {
      world.fail("heals", `after the last titan init, ${unsettled(cluster)}`);
    }
    for (const id of await askAll(cluster, false)) clusterIds.add(id ?? "none");
    if (clusterIds.size !== 1) world.fail("one cluster", `nodes named ${[...clusterIds].join()}`);
    await loseAllDisks(cluster);
    await expectNoCluster(cluster, "after all disks were lost");
  });
  return cluster;
}

/** Sends requests to random nodes. Each operator may be cut off, give up early or be killed. */
async function askUnreliably(cluster: SimCluster, clusterIds: Set<string>): Promise<void> {
  const { world } = cluster;
  const { random } = world;
  const endMs = world.nowMs + FAULTS_MS;
  while (world.nowMs < endMs) {
    const node = random.pick(cluster.nodes);
    const operator = SimClient.at(node);
    operator.abortChance = 0.3;
    operator.run(async () => {
      const result = await operator.call("init", (sdk, options) => sdk.admin.init(options));
      const clusterId = result.outcome === "ok" ? result.answer.clusterId : undefined;
      if (clusterId !== undefined) clusterIds.add(clusterId);
    });
    await world.sleep(random.between(0, random.pick([5, 200])));
    const answers = world.network.link(node.machine, operator.process.machine);
    const cuts = random.chance(0.3) ? 1 : 0;
    answers.cuts += cuts;
    await world.sleep(random.between(0, random.pick([5, 200, 1_500])));
    operator.process.kill();
    answers.cuts -= cuts;
  }
}

/** Restarts nodes, and cuts links between them. */
async function disturb(cluster: SimCluster): Promise<void> {
  const { world } = cluster;
  const { random, network } = world;
  const endMs = world.nowMs + FAULTS_MS;
  const wait = (): Promise<void> => world.sleep(random.between(0, random.pick([50, 1_500])));
  while (world.nowMs < endMs) {
    await wait();
    const node = random.pick(cluster.nodes);
    if (random.chance(0.5)) {
      await node.restart(random.pick(["kill", "power cut", "stop"] as const), wait);
      continue;
    }
    const link = network.link(node.machine, random.pick(cluster.nodes).machine);
    link.cuts += 1;
    await wait();
    link.cuts -= 1;
    network.retransmit();
  }
}

async function loseAllDisks(cluster: SimCluster): Promise<void> {
  const wipe = async (node: SimNode): Promise<void> => {
    await cluster.world.sleep(100);
    node.machine.disk.wipe();
    // The first node keeps the command line with which it has created the cluster.
    node.lacksJoin = node.entry === "alone";
  };
  await Promise.all(cluster.nodes.map((node) => node.restart("kill", () => wipe(node))));
}

async function expectNoCluster(cluster: SimCluster, when: string): Promise<void> {
  await cluster.world.sleep(UNASKED_MS);
  await askAll(cluster, true);
  await cluster.world.sleep(UNASKED_MS);
  if ((await askAll(cluster, true)).every((id) => id === undefined)) return;
  cluster.world.fail("waits for init", `a node has created a cluster ${when}`);
}

/** @returns the cluster of each node */
async function askAll(cluster: SimCluster, dryRun: boolean): Promise<(string | undefined)[]> {
  const clusterIds: (string | undefined)[] = [];
  for (const node of cluster.nodes) {
    const operator = SimClient.at(node);
    operator.run(async () => {
      const status = await operator.retryUntilOk("init", (sdk) => sdk.admin.init({ dryRun }));
      clusterIds.push(status.clusterId);
      await operator.close();
    });
    await cluster.until(() => !operator.isBusy);
  }
  return clusterIds;
}
