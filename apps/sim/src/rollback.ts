/**
 * Simulates rolling back the disks of a majority of nodes. That can cause a *fork*, in which replicas
 * have committed different entries. Every acknowledged write must then be either in the cluster, or in
 * the stale backup of a node that reports a fork. At the end, the operator replaces those nodes.
 */
import type { TitanClient } from "@titan/client";
import { sample } from "@titan/testkit/transactions";
import { Machine, type TestRandom } from "@titan/testkit/world";
import type { ClusterPlan } from "./cluster/cluster-plan.js";
import { FIRST_SHARD_GROUP, internalsOf, META_GROUP } from "./cluster/replica-checker.js";
import { SimClient } from "./cluster/sim-client.js";
import type { SimCluster } from "./cluster/sim-cluster.js";
import type { SimNode } from "./cluster/sim-node.js";
import { runClient } from "./quorum/phases.js";
import { textOf } from "./recovery/feed-audit.js";

type Plan = NonNullable<ClusterPlan["rollback"]>;

const MINORITIES = ["down", "isolated", "down", "restarting", "up"] as const;
/** How long reconnected nodes get to detect a fork: enough for elections and two checksum audits. */
const MEET_MS = 12_000;
const REPLACE_WITHIN_MS = 120_000;
const LOST_KEYSPACE = "lost";

export function rollbackPlanOf(seed: number, random: TestRandom): Plan {
  return {
    minority: MINORITIES[seed % MINORITIES.length] ?? "down",
    lostTerms: random.pick([0, 1, 1, 2]),
    losesKeyspace: random.chance(0.4),
    newKeys: random.pick([1, 8, 60]),
  };
}

export async function runRollback(cluster: SimCluster, plan: Plan): Promise<void> {
  const { world } = cluster;
  const written = await fork(cluster, plan);
  await world.sleep(MEET_MS);
  const forked = await reportedForks(cluster);
  cluster.count(`checked: rollbacks ${forked.length > 0 ? "with" : "without"} a fork`);
  const healthy = cluster.nodes.find((node) => node.raft?.group(META_GROUP)?.role === "leader");
  if (healthy === undefined) return world.fail("heals", "the meta group has no leader");
  cluster.replicas.map = internalsOf(healthy, META_GROUP)?.map;
  const served = await ask(healthy, (sdk) => keysOf(sdk, "linearizable"));
  for (const node of cluster.nodes) await checkReads(node, served);
  const kept = new Set(served);
  if (await readsLostKeyspace(healthy, (value) => value !== undefined)) kept.add(LOST_KEYSPACE);
  for (const node of forked) {
    if (world.random.chance(0.5)) await restartAlone(node, served);
    for (const key of await ask(node, (sdk) => readOut(cluster, sdk))) kept.add(key);
  }
  const missing = written.filter((key) => !kept.has(key));
  if (missing.length > 0)
    world.fail("forks reported", `no node reports that it has ${missing.join(" ")}`);
  cluster.count("checked: writes that only a fork has", kept.size - served.length);
  for (const node of forked) await replace(node);
}

/** @returns the keys that were acknowledged on either side */
async function fork(cluster: SimCluster, plan: Plan): Promise<string[]> {
  const { world, nodes } = cluster;
  const { random } = world;
  const majority = sample(random, nodes, Math.ceil(nodes.length / 2));
  const minority = nodes.filter((node) => !majority.includes(node));
  const writer = random.pick(majority);
  const written = await write(writer, "old", 3);
  const copies = majority.map((node) => ({ node, disk: new Machine(world, "copy").disk }));
  for (const { node, disk } of copies) disk.copyFrom(node.machine.disk);
  written.push(...(await write(writer, "early", random.pick([0, 4]))));
  for (let term = 0; term < plan.lostTerms; term++) await changeLeaders(cluster);
  written.push(...(await write(writer, "lost", random.pick([1, 12, 30]))));
  if (plan.losesKeyspace) {
    await ask(writer, (sdk) => sdk.admin.createKeyspace(LOST_KEYSPACE));
    await world.sleep(500);
    await ask(writer, (sdk) => sdk.keyspace(LOST_KEYSPACE).put(LOST_KEYSPACE, ""));
    written.push(LOST_KEYSPACE);
  }
  await world.sleep(2_000);

  world.note("world", `${majority.map(({ id }) => id).join(" ")} are rolled back`, plan);
  cluster.isRolledBack = true;
  const mend = isolate(cluster, plan.minority === "isolated" ? minority : []);
  const back = Promise.all(
    copies.map(({ node, disk }) =>
      node.restart("kill", () => world.sleep(4_000).then(() => node.machine.disk.copyFrom(disk))),
    ),
  ).then(() => undefined);
  const done = back.then(
    async () => void written.push(...(await write(writer, "new", plan.newKeys))),
  );
  const away = { down: done, restarting: back, isolated: undefined, up: undefined }[plan.minority];
  if (away) await Promise.all(minority.map((node) => node.restart("kill", () => away)));
  await done;
  mend();
  return written;
}

async function changeLeaders({ nodes, world }: SimCluster): Promise<void> {
  for (const { raft, machine } of nodes) {
    for (const group of raft?.groups().filter(({ role }) => role === "leader") ?? []) {
      const others = group.status().config.voters.filter((voter) => voter !== raft?.nodeId);
      machine.process?.post(() => group.transferLeadership(world.random.pick(others)));
    }
  }
  await world.sleep(300);
}

/** @returns a function that ends the isolation */
function isolate({ nodes, world }: SimCluster, isolated: readonly SimNode[]): () => void {
  const { network } = world;
  const others = nodes.filter((node) => !isolated.includes(node));
  const links = isolated.flatMap(({ machine: one }) =>
    others.flatMap(({ machine }) => [network.link(one, machine), network.link(machine, one)]),
  );
  for (const link of links) link.cuts += 1;
  return () => {
    for (const link of links) link.cuts -= 1;
    network.retransmit();
  };
}

async function reportedForks({ nodes }: SimCluster): Promise<SimNode[]> {
  const forked: SimNode[] = [];
  for (const node of nodes) {
    const { cluster } = await ask(node, (sdk) => sdk.status());
    const own = cluster?.nodes.find(({ nodeId }) => nodeId === node.id);
    if (own?.troubles.some(({ kind }) => kind?.startsWith("forked"))) forked.push(node);
  }
  return forked;
}

/**
 * Checks that a node serves the cluster's history or refuses the read, even if it is a stale read.
 */
async function checkReads(node: SimNode, served: readonly string[]): Promise<void> {
  const seen = await ask(node, (sdk) => keysOf(sdk, "stale").catch(() => served));
  const hasKeyspace = JSON.stringify(node.cluster.replicas.map).includes(`"${LOST_KEYSPACE}"`);
  const usesOwnMap = !hasKeyspace && (await readsLostKeyspace(node, () => true));
  if (seen.join() === served.join() && !usesOwnMap) return;
  node.cluster.world.fail("forks reported", `${node.id} serves another history: ${seen.join(" ")}`);
}

/**
 * Checks that a forked node still knows of its fork after a restart without contact to the others.
 */
async function restartAlone(node: SimNode, served: readonly string[]): Promise<void> {
  const { cluster } = node;
  const mend = isolate(cluster, [node]);
  await node.restart("kill", () => cluster.world.sleep(100));
  await cluster.until(() => node.running !== undefined, REPLACE_WITHIN_MS);
  await checkReads(node, served);
  mend();
  await cluster.world.sleep(MEET_MS);
}

async function readOut({ libraries }: SimCluster, sdk: TitanClient): Promise<string[]> {
  const { backup, memoryStorage, readBackup } = libraries.backups;
  const storage = memoryStorage();
  await backup(sdk, storage, { stale: true });
  const keys: string[] = [];
  for await (const { key } of readBackup(storage)) keys.push(textOf(key));
  return keys;
}

async function replace(node: SimNode): Promise<void> {
  const { cluster, raft, machine } = node;
  const stopped = raft?.groups().filter(({ id, state }) => id !== META_GROUP && state === "failed");
  const added = cluster.add("join");
  await cluster.until(() => added.running !== undefined, REPLACE_WITHIN_MS);
  cluster.dismiss(node);
  if (!(await cluster.until(() => cluster.entryOf(node)?.state === "left", REPLACE_WITHIN_MS))) {
    cluster.world.fail("heals", `${node.id} cannot leave`);
  }
  // A node whose map has forked does not exit by itself.
  await node.restart("stop", async () => node.retire());
  const paths = machine.disk.files.snapshot().paths();
  for (const shard of stopped?.map(({ id }) => id - FIRST_SHARD_GROUP) ?? []) {
    if (paths.some((path) => path.startsWith(`/data/shards/${shard}/`))) continue;
    cluster.world.fail("forks kept", `${node.id} has deleted its replica of shard ${shard}`);
  }
}

async function write(node: SimNode, prefix: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}/${at}`);
  await ask(node, async (sdk) => {
    for (const key of keys) await sdk.put(key, "");
  });
  return keys;
}

async function keysOf(sdk: TitanClient, consistency: "linearizable" | "stale"): Promise<string[]> {
  const keys: string[] = [];
  for await (const key of sdk.keys({ consistency })) keys.push(key);
  return keys;
}

/** Whether a read of the lost keyspace is answered, with a value that `fits`. */
function readsLostKeyspace(node: SimNode, fits: (value?: string) => boolean): Promise<boolean> {
  const read = (sdk: TitanClient) => sdk.keyspace(LOST_KEYSPACE).get(LOST_KEYSPACE);
  return ask(node, (sdk) => read(sdk).then(fits, () => false));
}

/** Repeats a call at one node until it succeeds. */
async function ask<Result>(
  node: SimNode,
  call: (sdk: TitanClient) => Promise<Result>,
): Promise<Result> {
  const client = SimClient.at(node);
  let result: Result | undefined;
  await runClient(client, async () => {
    result = await client.retryUntilOk("call", call);
  });
  return result as Result;
}
