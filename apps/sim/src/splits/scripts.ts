/**
 * Scripted scenarios for races with a shard split that random faults rarely produce. Each starts with
 * two shards. The *child* is the new shard, which takes half of its parent's tokens (key hashes). A
 * transaction's *home* is the shard that decides whether it commits.
 */
import type { TitanClient } from "@titan/client";
import type { RunningNode } from "@titan/node";
import { backupContents } from "@titan/testkit/transactions";
import type { Process } from "@titan/testkit/world";
import { NO_NODE } from "../cluster/quorum-checker.js";
import { FIRST_SHARD_GROUP } from "../cluster/replica-checker.js";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import { unsettled } from "../placement-check.js";
import { KEYSPACE } from "../quorum/guarantees.js";
import { runClient } from "../quorum/phases.js";
import type { Stage } from "../quorum/stage.js";
import { requestShards, tagsOfRanges } from "./phases.js";

interface Pin {
  readonly shard: number;
  readonly lastCommit?: number;
}

/** The calls have to outlast a split. */
const LONG_TIMEOUT = { timeoutMs: 30_000 };

const hasShards = ({ replicas }: SimCluster, count: number): boolean =>
  replicas.map?.shards.length === count;

async function grow(stage: Stage, count: number): Promise<void> {
  const { cluster } = stage;
  await requestShards(cluster, count);
  await stage.until(`there were ${count} shards`, () => hasShards(cluster, count));
}

/** Creates the keys if they are absent, so a second execution would report a failed condition. */
function createAll(sdk: TitanClient, keys: readonly string[]) {
  const conditions = keys.map((key) => ({ key, exists: false }));
  const puts = keys.map((key) => ({ type: "put", key, value: "v" }) as const);
  return sdk.txn({ if: conditions, then: puts }, LONG_TIMEOUT);
}

/**
 * Writes are applied, their answers are lost, and the SDK repeats them after a split. The child takes
 * the second quarter of the tokens, so its number is above that of the transaction's home.
 */
async function retryAfterSplit(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const { network } = cluster.world;
  const tags = tagsOfRanges(cluster, 4);
  const client = new SimClient(cluster, "c1");
  const write = (round: string): void => {
    const expect = (what: string, call: (sdk: TitanClient) => Promise<boolean>): void =>
      client.run(async () => {
        const result = await client.call(what, call);
        if (result.outcome === "ok" && result.answer) return;
        client.fail("exactly once", `${what} did not get the answer of its first attempt`);
      });
    for (const key of tags.map((tag) => `counter ${round}${tag}`)) {
      expect(
        `increment ${key}`,
        async (sdk) => (await sdk.increment(key, 1, LONG_TIMEOUT)).value === 1,
      );
    }
    const keys = tags.slice(1, 3).map((tag) => `pair ${round}${tag}`);
    expect(`create ${keys.join()}`, async (sdk) => (await createAll(sdk, keys)).succeeded);
  };
  write("first");
  await stage.until("the sessions were open", () => !client.isBusy);
  const links = cluster.nodes.map(({ machine }) => network.link(machine, client.process.machine));
  for (const link of links) link.cuts += 1;
  write("second");
  await cluster.world.sleep(500);
  await grow(stage, 3);
  await stage.until("the calls outlasted the split", () => client.tasks === tags.length + 1);
  for (const endpoint of client.process.endpoints) endpoint.reset();
  for (const link of links) link.cuts -= 1;
  network.retransmit();
  await stage.until("the calls ended", () => !client.isBusy);
  await runClient(client, async () => undefined);
}

/**
 * The home shard commits, but its answer is lost, and it splits before the coordinator asks again.
 */
async function decideAcrossSplit(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const { replicas, releases, world } = cluster;
  await grow(stage, 3);
  await stage.until("the cluster settled", () => unsettled(cluster) === undefined);
  const coordinator = cluster.nodes.find(
    ({ raft }) => raft?.group(FIRST_SHARD_GROUP + 1)?.role !== "leader",
  ) as SimNode;
  const { calls } = coordinator.release.partsOf(coordinator.running as RunningNode).cluster.quorum
    .parts;
  const call = calls.call.bind(calls);
  const process = coordinator.machine.process as Process;
  let isDecided = false;
  replicas.listeners.add((_node, _group, command) => {
    if (isDecided || releases.checkout.decodeCommand(command).body.type !== "decide") return;
    isDecided = true;
    world.after(0, () => void requestShards(cluster, 4));
  });
  let isLost = false;
  calls.call = async (to, method, request, scope) => {
    const answer = await call(to, method, request, scope);
    if (method.name !== "propose" || !isDecided || isLost) return answer;
    isLost = true;
    while (!hasShards(cluster, 4)) await process.sleep(10);
    await process.sleep(50);
    const error = await call(NO_NODE, method, request, scope).catch((failure: unknown) => failure);
    throw Object.assign(error as Error, { outcome: "unknown" });
  };
  const [first = "", , , last = ""] = tagsOfRanges(cluster, 4);
  // A decision is repeated only if it has a write ID.
  const options = { endpoints: [coordinator.address], discovery: false };
  const client = new SimClient(cluster, "c1", options);
  await runClient(client, async () => {
    const result = await client.call("create", (sdk) => createAll(sdk, [first, last]));
    const isDenied =
      result.outcome === "ok" ? !result.answer.succeeded : result.outcome !== "unknown";
    if (isDenied) client.fail("true outcomes", "a committed transaction was reported as failed");
    for (const key of [first, last]) {
      const isFound = await client.retryUntilOk(`has ${key}`, (sdk) => sdk.has(key));
      if (!isFound) client.fail("true outcomes", `a committed transaction did not write ${key}`);
    }
  });
  await stage.until("the answer was lost", () => isLost);
}

async function putKeys(stage: Stage, keyspace: string): Promise<string[]> {
  const keys = tagsOfRanges(stage.cluster, 8);
  await stage.at(stage.holder(0), async (client) => {
    for (const key of keys)
      await client.retryUntilOk(`put ${key}`, (sdk) => sdk.keyspace(keyspace).put(key, "v"));
  });
  return keys;
}

/** Both shards split and all snapshots are lost while a backup is copying the first shard. */
async function backupAcrossSplit(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const { backup, readBackup } = cluster.libraries.backups;
  const keys = await putKeys(stage, "default");
  const client = new SimClient(cluster, "c1");
  let phase: "starting" | "paused" | "resumed" = "starting";
  const isPaused = (): boolean => phase === "paused";
  const onProgress = async (): Promise<void> => {
    if (phase === "starting") phase = "paused";
    while (isPaused()) await client.sleep(100);
  };
  const done = runClient(client, async () => {
    const found = await backupContents((to) => backup(client.sdk, to, { onProgress }), readBackup);
    const missing = found && keys.find((key) => !found.has(key));
    if (missing !== undefined) client.fail("backups", `the backup lacks ${missing}`);
  });
  await stage.until("the backup began", isPaused);
  await grow(stage, 4);
  await Promise.all(cluster.nodes.map((node) => node.restart("kill", async () => undefined)));
  await stage.until("the cluster settled", () => unsettled(cluster) === undefined);
  phase = "resumed";
  await done;
}

/**
 * Takes a backup whose cut is refused as on full disks, so that it *pins* (takes a view of) each shard by
 * itself. `meanwhile` runs before the second shard is pinned.
 * @returns the backup's contents, or undefined if it was refused
 */
async function backUpWithoutCut(stage: Stage, meanwhile: () => Promise<void>) {
  const { cluster } = stage;
  const coordinator = stage.holder(0);
  const parts = coordinator.release.partsOf(coordinator.running as RunningNode);
  const { KvError } = cluster.releases.checkout;
  parts.front.recovery.cuts.take = () =>
    Promise.reject(new KvError({ code: "DISK_FULL", message: "no log has room for a mark" }));
  const { calls } = parts.cluster.quorum.parts;
  const call = calls.call.bind(calls);
  let phase: "starting" | "held" | "resumed" = "starting";
  const isHeld = (): boolean => phase === "held";
  calls.call = async (to, method, request, scope) => {
    const pin = method.name === "pinShard" ? (request as { shards: Pin[] }).shards[0] : undefined;
    if (phase === "starting" && pin?.shard === 1 && pin.lastCommit !== undefined) {
      phase = "held";
      while (isHeld()) await (coordinator.machine.process as Process).sleep(100);
    }
    return call(to, method, request, scope);
  };
  const { backup, readBackup } = cluster.libraries.backups;
  let found: Map<string, string> | undefined;
  const done = stage.at(coordinator, async ({ sdk }) => {
    found = await backupContents((to) => backup(sdk, to, { timeoutMs: 60_000 }), readBackup);
  });
  await stage.until("the backup did without a cut", isHeld);
  await meanwhile();
  phase = "resumed";
  await done;
  return found;
}

async function splitBetweenPins(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const keys = await putKeys(stage, "default");
  const found = await backUpWithoutCut(stage, async () => {
    await grow(stage, 4);
    await stage.until("the cluster settled", () => unsettled(cluster) === undefined);
  });
  const missing = found && keys.find((key) => !found.has(key));
  if (missing !== undefined) cluster.world.fail("backups", `the backup lacks ${missing}`);
}

async function commitBetweenPins(stage: Stage): Promise<void> {
  const keys = tagsOfRanges(stage.cluster, 2);
  const found = await backUpWithoutCut(stage, () =>
    stage.at(stage.holder(0), (client) =>
      client.retryUntilOk("create", (sdk) => createAll(sdk, keys)),
    ),
  );
  if (found?.size === 1) stage.cluster.world.fail("backups", "the backup has half a transaction");
}

/**
 * A quorum listing's requests arrive after a split, and are refused because their map epoch is
 * outdated.
 */
async function listAcrossSplit(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const keys = await putKeys(stage, KEYSPACE);
  let isHeld = false;
  cluster.quorum.intercept = async ({ method, send, sleep }) => {
    if (method !== "quorumList" || hasShards(cluster, 3)) return send();
    isHeld = true;
    while (!hasShards(cluster, 3)) await sleep(10);
    await sleep(50);
    return send();
  };
  const listed = stage.at(stage.holder(0), async (client) => {
    const found: string[] = [];
    for await (const key of client.sdk.keyspace(KEYSPACE).keys(LONG_TIMEOUT)) found.push(key);
    const missing = keys.find((key) => !found.includes(key));
    if (missing !== undefined) client.fail("nothing lost", `the listing lacks ${missing}`);
  });
  await stage.until("the listing began", () => isHeld);
  await grow(stage, 3);
  await listed;
}

/** One replica has no room for its clone. It must join the child empty, and is then made its leader. */
async function failOneClone(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const keys = await putKeys(stage, "default");
  const node = cluster.nodes.find(
    ({ raft }) => raft?.group(FIRST_SHARD_GROUP)?.role !== "leader",
  ) as SimNode;
  const fault = { type: "error", code: "ENOSPC" } as const;
  const path = /shards\/2\/clone/;
  const disarm = node.machine.disk.files.faults.add({ kind: "write", path, fault, times: 1_000 });
  await grow(stage, 3);
  await stage.until("the cluster settled", () => unsettled(cluster) === undefined);
  disarm();
  await stage.until("a snapshot was sent", () => "snapshots installed" in cluster.counts);
  cluster.transfers.add(`2 ${node.id}`);
  await stage.at(node, async (client) => {
    await client.retryUntilOk("transfer", (sdk) => sdk.admin.transferLeader(2, node.id));
    for (const key of keys) {
      const isFound = await client.retryUntilOk(`has ${key}`, (sdk) => sdk.has(key));
      if (!isFound) client.fail("nothing lost", `${key} is missing`);
    }
  });
}

interface SplitScript {
  readonly run: (stage: Stage) => Promise<void>;
  readonly usesQuorum?: true;
}

/** The last two digits of the seed select the script. */
export const SPLIT_SCRIPTS: Readonly<Record<number, SplitScript>> = {
  91: { run: retryAfterSplit },
  92: { run: decideAcrossSplit },
  93: { run: backupAcrossSplit },
  94: { run: listAcrossSplit, usesQuorum: true },
  95: { run: failOneClone },
  96: { run: splitBetweenPins },
  97: { run: commitBetweenPins },
};
