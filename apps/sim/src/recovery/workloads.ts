/**
 * The workloads of a recovery simulation: bank transfers, ordered puts, snapshots and backups.
 * `write-log.ts` checks what they read.
 *
 * Clients work in *bursts* around each fault. Snapshots and backups read from a *cut*, the state of all
 * shards at one instant, which each shard fixes by applying a *mark* command.
 */
import type { CallOptions, TitanClient } from "@titan/client";
import { collect, sample } from "@titan/testkit/transactions";
import { FIRST_SHARD_GROUP } from "../cluster/replica-checker.js";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import type { Workload } from "../workloads/workload.js";
import { contentsOf } from "./feed-audit.js";
import { checkError } from "./program.js";
import { keyspaces } from "./side-keyspaces.js";
import { type Contents, OPENING_BALANCE, writesOf } from "./write-log.js";

const STEPS_PER_BURST = 2;
const MAX_LAST_TRANSFERS = 8;
const SUCCEED_WITHIN_MS = 70_000;
/**
 * Limits how many commands of a kind trigger calls in each burst, since those calls cause more
 * commands.
 */
const AIMS_PER_BURST = 2;

/** Moves one unit between two random accounts. @returns whether the commit was acknowledged */
async function transfer(client: SimClient): Promise<boolean> {
  const writes = writesOf(client.cluster);
  const accounts = sample(client.random, writes.accounts, 2);
  const tags = accounts.map((account) => account.slice(account.indexOf("{")));
  const write = writes.begin(client.unique(), tags, accounts);
  const { outcome } = await client.call(
    `transfer ${write.id} ${accounts.join(" ")}`,
    (sdk, options) =>
      sdk.transaction(async (tx) => {
        const values = await tx.getMany(accounts);
        for (const [side, account] of accounts.entries()) {
          const balance = Number(values[side] ?? OPENING_BALANCE) + (side === 0 ? -1 : 1);
          if (balance === OPENING_BALANCE) tx.delete(account);
          else tx.put(account, String(balance));
        }
        for (const receipt of write.receipts) tx.put(receipt, write.id);
      }, options),
  );
  writes.end(write, outcome);
  return outcome === "ok";
}

/** Starts new clients that run transfers back to back. @returns a function that kills them */
export function keepTransferring(cluster: SimCluster, count: number, via: readonly SimNode[] = []) {
  const clients = Array.from({ length: count }, (_, at) => new SimClient(cluster, `last${at + 1}`));
  for (const client of clients) {
    const address = via.length > 0 ? client.random.pick(via).address : undefined;
    client.chooseAddress = () => address;
    client.run(async () => {
      for (let left = MAX_LAST_TRANSFERS; left > 0; left--) await transfer(client);
    });
  }
  return (): void => {
    for (const { process } of clients) process.kill();
  };
}

/** Puts one key under each hash tag, and waits for each acknowledgement before the next put. */
async function putInOrder(client: SimClient, tags: readonly string[]): Promise<boolean> {
  const writes = writesOf(client.cluster);
  for (const tag of tags) {
    const write = writes.begin(client.unique(), [tag]);
    const [key = ""] = write.receipts;
    const { outcome } = await client.call(`put ${key}`, (sdk, options) =>
      sdk.put(key, write.id, options),
    );
    writes.end(write, outcome);
    if (outcome !== "ok") return false;
  }
  return true;
}

/** Reads everything at one cut, in one of the ways that the SDK offers. */
export async function readSnapshot(client: SimClient): Promise<Contents | undefined> {
  const { random } = client;
  // During the pause, writes continue, shards may split, and replicas may drop the snapshot's data.
  const pause = () => client.sleep(random.pick([0, 0, 0, 50, 2_000]));
  const bySnapshot = async (sdk: TitanClient, options: CallOptions): Promise<Contents> => {
    const snapshot = await sdk.snapshot(options);
    try {
      await pause();
      return await collect(snapshot.entries());
    } finally {
      await snapshot.release();
    }
  };
  if (!random.chance(0.7)) return readInTransaction(client);
  const result = await client.call("snapshot", bySnapshot);
  return result.outcome === "ok" ? result.answer : undefined;
}

async function readInTransaction(client: SimClient): Promise<Contents | undefined> {
  const result = await client.call("snapshot", (sdk, options) =>
    sdk.transaction((tx) => collect(tx.entries()), { ...options, readOnly: true }),
  );
  return result.outcome === "ok" ? result.answer : undefined;
}

async function checkSnapshot(client: SimClient, read = readSnapshot): Promise<boolean> {
  const requestedMs = client.nowMs;
  const contents = await read(client);
  if (contents === undefined) return false;
  writesOf(client.cluster).checkCut(`a snapshot of ${client.name}`, contents, { requestedMs });
  client.cluster.count("checked: snapshots");
  return true;
}

/** Runs `task` on a client when a shard has applied a command of `type`, a few times per burst. */
function after(
  cluster: SimCluster,
  type: string,
  task: (client: SimClient, shard: number) => Promise<unknown>,
): void {
  const { world, replicas, releases, scenario, clients } = cluster;
  const random = world.random.fork();
  let left = 0;
  for (const atMs of scenario.burstsMs) world.after(atMs, () => (left = AIMS_PER_BURST));
  replicas.listeners.add((_node, group, command) => {
    if (left === 0 || releases.checkout.decodeCommand(command).body.type !== type) return;
    if (!random.chance(0.5)) return;
    left -= 1;
    const client = random.pick(clients);
    client.run(async () => void (await task(client, group - FIRST_SHARD_GROUP)));
  });
}

/** Returns a workload's final check: once the faults are over, `step` must eventually succeed. */
function verdictOf(what: string, step: (client: SimClient) => Promise<boolean>) {
  return async (checker: SimClient): Promise<void> => {
    const endMs = checker.nowMs + SUCCEED_WITHIN_MS;
    while (!(await step(checker))) {
      if (checker.nowMs > endMs) checker.fail("serves", `${what} keeps failing after healing`);
      await checker.sleep(500);
    }
  };
}

/** Clients transfer a few times at the start and end of each fault and split. */
const transfers: Workload = ({ clients, scenario, world }) => {
  const burst = (client: SimClient, atMs: number): Promise<void> =>
    client.burst(atMs, STEPS_PER_BURST, () => transfer(client));
  for (const atMs of scenario.burstsMs) {
    for (const client of sample(world.random, clients, 2)) client.run(() => burst(client, atMs));
  }
  const client = world.random.pick(clients);
  client.onWoken(() => burst(client, 0));
  return verdictOf("a transfer", transfer);
};

/**
 * Tests that cuts respect real-time order. It writes to a shard that has just applied its mark, and
 * then to another shard, whose mark may still be on its way. No cut may contain only the second write.
 */
const sequences: Workload = (cluster) => {
  const { shardTags, replicas, releases } = cluster;
  after(cluster, "mark", async (client, shard) => {
    const layout = replicas.map && releases.checkout.layoutOf(replicas.map);
    const tags = sample(client.random, shardTags, shardTags.length);
    const marked = tags.filter((tag) => layout?.shardOf(tag) === shard).slice(0, 1);
    const others = tags.filter((tag) => layout?.shardOf(tag) !== shard).slice(0, 1);
    await putInOrder(client, marked);
    // The cut that is in progress must not serve this snapshot.
    await (client.random.chance(0.3) ? checkSnapshot(client) : putInOrder(client, others));
  });
  return verdictOf("a sequence of puts", (checker) => putInOrder(checker, shardTags));
};

/** The second snapshot may reuse the cut of the first. The third follows a write, so it must not. */
async function checkSnapshotsInARow(client: SimClient): Promise<boolean> {
  const { cluster, random } = client;
  const checkAtOnce = (): Promise<boolean> => checkSnapshot(client, readInTransaction);
  if (!(await checkAtOnce()) || !(await checkAtOnce())) return false;
  await (random.chance(0.5)
    ? transfer(client)
    : putInOrder(client, sample(random, cluster.shardTags, 1)));
  return checkAtOnce();
}

const snapshots: Workload = (cluster) => {
  after(cluster, "prepare", (client) => checkSnapshot(client));
  const client = cluster.world.random.pick(cluster.clients);
  client.onWoken(async () => void (await checkSnapshot(client)));
  const atMs = cluster.world.random.pick(cluster.scenario.burstsMs);
  client.run(() => client.burst(atMs, 1, () => checkSnapshotsInARow(client)));
  return verdictOf("a snapshot", checkSnapshotsInARow);
};

/**
 * Takes a backup and checks it. After one of the backup's first pages, further writes are made, some
 * nodes drop the store views that they keep for it, and the backup may be stopped and resumed.
 */
async function checkBackup(client: SimClient): Promise<boolean> {
  const { cluster, random, nowMs: requestedMs } = client;
  const { backups } = cluster.libraries;
  const storage = backups.memoryStorage();
  const stop = new Error("the backup is stopped");
  let pages = random.pick([1, 1, 2]);
  const onProgress = async (): Promise<void> => {
    if (--pages !== 0) return;
    await putInOrder(client, sample(random, cluster.shardTags, 3));
    for (const { running, machine, release } of cluster.nodes.filter(() => random.chance(0.7)))
      if (running)
        machine.process?.post(() =>
          release.partsOf(running).front.recovery.localPins.freeMemory(0),
        );
    if (random.chance(0.5)) throw stop;
  };
  for (const resume of [false, true]) {
    const manifest = await backups
      .backup(client.sdk, storage, { resume, onProgress, timeoutMs: 4_000 })
      .catch((error: unknown) => void (error === stop || checkError(client, error)));
    if (manifest === undefined) continue;
    const [source, contents] = [`a backup of ${client.name}`, await contentsOf(client, storage)];
    if (manifest.ordered) writesOf(cluster).checkCut(source, contents, { requestedMs });
    else writesOf(cluster).checkTransactions(source, contents);
    cluster.count(`checked: ${manifest.ordered ? "ordered" : "unordered"} backups`);
    return manifest.ordered === true;
  }
  return false;
}

const backups: Workload = ({ clients, scenario, world: { random } }) => {
  const client = random.pick(clients);
  client.run(() => client.burst(random.pick(scenario.burstsMs), 1, () => checkBackup(client)));
  return verdictOf("an ordered backup", checkBackup);
};

export const RECOVERY_WORKLOADS = { transfers, sequences, snapshots, backups, keyspaces };
