/**
 * Measures the overhead of a cluster of a given size: idle, under light load, when a machine fails,
 * and when it grows by 10 %. The figures are returned as the run's counts.
 */
import { type ClusterPlan, faultlessPlan } from "../cluster/cluster-plan.js";
import { FIRST_SHARD_GROUP, META_GROUP } from "../cluster/replica-checker.js";
import { SimClient } from "../cluster/sim-client.js";
import { type Releases, SimCluster } from "../cluster/sim-cluster.js";
import { seconds } from "../notes.js";
import { shardsLed, unsettled } from "../placement-check.js";
import { Traffic } from "./traffic.js";

export interface Size {
  readonly nodes: number;
  readonly shards: number;
}

/**
 * Long enough for idle Raft groups to stop their heartbeats, and for the frequent polling after a
 * start to end.
 */
const CALM_MS = 15_000;
const IDLE_MS = 30_000;
const LOAD_SECONDS = 4;
const SETTLE_WITHIN_MS = 900_000;
const FAIL_OVER_WITHIN_MS = 10_000;
/** Longer than the balancer's polling interval, so that no further step can be pending. */
const SETTLED_FOR_MS = 4_000;
/** The interval of progress messages, in real time. */
const PROGRESS_MS = 20_000;

export async function runScale(seed: number, size: Size, releases: Releases): Promise<SimCluster> {
  const cluster = new SimCluster(planOf(seed, size), releases);
  const traffic = new Traffic(cluster);
  cluster.world.maxEventsPerSecond *= size.nodes;
  let phaseName = "found";
  const run = async (): Promise<void> => {
    cluster.found();
    cluster.count("Founding, s", await settle(cluster));
    cluster.count("Map, KiB", JSON.stringify(cluster.replicas.map).length / 1_024);
    await cluster.world.sleep(CALM_MS);
    for (const [name, phase] of Object.entries({ idle, write, "fail over": failOver, grow })) {
      phaseName = name;
      traffic.reset();
      await phase(cluster, traffic);
    }
  };
  const progress = setInterval(() => console.error(progressOf(cluster, phaseName)), PROGRESS_MS);
  await cluster.world.run(() => traffic.during(run));
  clearInterval(progress);
  return cluster;
}

function progressOf({ world, replicas }: SimCluster, phase: string): string {
  const { user, system } = process.cpuUsage();
  const cpu = `${((user + system) / 1e6).toFixed(0)} s of CPU time`;
  const memory = `${(process.memoryUsage.rss() / 2 ** 30).toFixed(1)} GiB`;
  return `... ${phase} at ${seconds(world.nowMs)}, map epoch ${replicas.map?.epoch ?? 0}, ${cpu}, ${memory}`;
}

function planOf(seed: number, { nodes, shards }: Size): ClusterPlan {
  return faultlessPlan(seed, nodes, { shards, replicationFactor: 3, leaderPlacement: "even" });
}

/** @returns the seconds until the cluster was settled permanently */
async function settle(cluster: SimCluster): Promise<number> {
  const { world, replicas } = cluster;
  const beganMs = world.nowMs;
  for (let sinceMs = beganMs, epoch = 0; ; await world.sleep(500)) {
    const problem = replicas.map?.epoch === epoch ? unsettled(cluster) : "the map is changing";
    epoch = replicas.map?.epoch ?? 0;
    if (problem !== undefined) sinceMs = world.nowMs;
    if (world.nowMs - sinceMs >= SETTLED_FOR_MS) return (sinceMs - beganMs) / 1_000;
    if (world.nowMs - beganMs > SETTLE_WITHIN_MS) world.fail("heals", `${problem}`);
  }
}

async function idle(cluster: SimCluster, traffic: Traffic): Promise<void> {
  await cluster.world.sleep(IDLE_MS);
  cluster.count("Idle: messages/s per node", traffic.mean("writes"));
  cluster.count("Idle: of these, keep-alives", traffic.mean("keep-alives"));
  cluster.count("Idle: reports/s per node", traffic.mean("reports"));
  cluster.count("Idle: messages/s, busiest node", traffic.peak("writes"));
  cluster.count("Idle: reports, KiB/s, busiest node", traffic.peak("report bytes") / 1_024);
}

/** Sends each node one put per second, which makes it poll the other nodes' memory use. */
async function write(cluster: SimCluster, traffic: Traffic): Promise<void> {
  const clients = cluster.nodes.map((node) => {
    const client = SimClient.at(node);
    client.run(async () => {
      for (let put = 0; put < LOAD_SECONDS; put++) {
        await client.retryUntilOk("put", (sdk) => sdk.put(client.unique(), "v"));
        await client.sleep(1_000);
      }
      await client.close();
    });
    return client;
  });
  await cluster.until(() => !clients.some(({ isBusy }) => isBusy));
  cluster.count("Writing: reports/s per node", traffic.mean("reports"));
}

/**
 * Measures failover after a power cut. That closes no connections, so idle groups notice it only
 * through missing keep-alives.
 */
async function failOver(cluster: SimCluster): Promise<void> {
  const { world, nodes, replicas } = cluster;
  await world.sleep(CALM_MS);
  const [victim] = nodes
    .filter(({ raft }) => raft?.group(META_GROUP)?.role !== "leader")
    .sort((a, b) => shardsLed(b) - shardsLed(a));
  const isLed = (shard: number): boolean =>
    nodes.some(({ raft }) => raft?.group(FIRST_SHARD_GROUP + shard)?.role === "leader");
  const led = [...(replicas.map?.shards.keys() ?? [])].filter(
    (shard) => victim?.raft?.group(FIRST_SHARD_GROUP + shard)?.role === "leader",
  );
  await victim?.restart("power cut", async () => {
    const cutMs = world.nowMs;
    const hasRecovered = await cluster.until(() => led.every(isLed), FAIL_OVER_WITHIN_MS);
    if (!hasRecovered) world.fail("leaders", `the shards of ${victim.id} have no leader`);
    cluster.count("Power cut: idle shards have leaders, s", (world.nowMs - cutMs) / 1_000);
  });
  await settle(cluster);
}

async function grow(cluster: SimCluster, traffic: Traffic): Promise<void> {
  const { replicas, scenario } = cluster;
  const epoch = replicas.map?.epoch ?? 0;
  const added = Array.from({ length: Math.ceil(scenario.nodes / 10) }, () => cluster.add("join"));
  const balancedAfter = await settle(cluster);
  const moved = added.reduce((sum, { raft }) => sum + (raft?.groups().length ?? 1) - 1, 0);
  cluster.count("A tenth more nodes: replicas moved", moved);
  cluster.count("A tenth more nodes: balanced, s", balancedAfter);
  cluster.count("A tenth more nodes: map changes", (replicas.map?.epoch ?? 0) - epoch);
  cluster.count("A tenth more nodes: reports, MiB", traffic.total("report bytes") / 2 ** 20);
  cluster.count("A tenth more nodes: all traffic, MiB", traffic.total("bytes") / 2 ** 20);
}
