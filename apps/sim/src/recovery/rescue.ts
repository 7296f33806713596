/**
 * Simulates a *rescue*: it destroys a majority of the nodes under load, and runs `titan backup --stale`
 * on the survivors. The backup must report every partly applied transaction as being in doubt. The
 * check finds those by their *receipts*, keys that each transaction writes on all of its shards.
 */
import type { BackupContents } from "@titan/client/backup";
import { sample } from "@titan/testkit/transactions";
import type { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import type { Backup } from "./backup.js";
import { contentsOf, textOf } from "./feed-audit.js";
import { destroy, runCommand } from "./site.js";
import { keepTransferring } from "./workloads.js";
import type { Contents, Write } from "./write-log.js";

type Doubts = NonNullable<BackupContents["inDoubt"]>;

export async function rescue(backup: Backup): Promise<void> {
  const { cluster } = backup;
  const { world, nodes } = cluster;
  const { random, network } = world;
  const survivors = sample(random, nodes, Math.max(1, Math.floor((nodes.length - 1) / 2)));
  const doomed = nodes.filter((node) => !survivors.includes(node));
  const transferMs = 8 * network.latencyMs + 10;
  const stopTransfers = keepTransferring(cluster, 2, doomed);
  await world.sleep(random.between(0, 3 * transferMs));
  makeLag(cluster, doomed, survivors);
  await world.sleep(random.between(0, random.pick([2, 8]) * transferMs));
  world.note("world", `${doomed.map(({ id }) => id).join(" ")} are destroyed`);
  stopTransfers();
  destroy(doomed);
  for (const node of survivors.filter(() => random.chance(0.3))) {
    await node.restart(random.pick(["kill", "power cut"]), () => world.sleep(100));
  }
  await world.sleep(random.pick([100, 2_000]));
  await runCommand(cluster, "rescue", (operator) => checkRescue(backup, operator));
  destroy(survivors);
}

/** Makes the survivors miss some leaders' entries, so that their shards end at different times. */
function makeLag({ world }: SimCluster, doomed: SimNode[], survivors: SimNode[]): void {
  const { random, network } = world;
  const [node] = sample(random, doomed, Math.min(1, doomed.length));
  if (node === undefined) return;
  if (random.chance(0.2)) for (const one of doomed) one.lossRate = 0.3;
  else for (const { machine } of survivors) network.link(node.machine, machine).cuts += 1;
}

async function checkRescue({ cluster, writes }: Backup, operator: SimClient): Promise<void> {
  const { backup, inspectBackup, memoryStorage } = cluster.libraries.backups;
  const storage = memoryStorage();
  await backup(operator.sdk, storage, { stale: true, allowMissingShards: true });
  const { manifest, inDoubt = [] } = await inspectBackup(storage);
  const contents = await contentsOf(operator, storage);
  const verdict = manifest.rescue?.verdict;
  cluster.world.note(operator.name, "has a stale backup", manifest.rescue);
  cluster.count("checked: rescues");
  cluster.count(`recovery: rescues ${verdict}`);
  if (verdict === "proved" && manifest.missingShards.length === 0) {
    writes.checkTransactions("a rescue that reports no doubt", contents);
  } else if (verdict === "unproved" || verdict === undefined) {
    operator.fail("doubts reported", `the rescue has no verdict: ${manifest.rescue?.reason}`);
  }
  for (const write of writes.partialWrites(contents)) {
    const problem = checkReport(cluster, write, contents, inDoubt);
    if (problem !== undefined)
      operator.fail("doubts reported", `${write.id} is partial, ${problem}`);
    cluster.count("checked: partial transactions in a report");
  }
}

/** @returns what is wrong with the report of a partial write */
function checkReport(
  { releases }: SimCluster,
  { receipts }: Write,
  contents: Contents,
  doubts: Doubts,
): string | undefined {
  const isReceipt = ({ key }: { readonly key: Uint8Array }) => receipts.includes(textOf(key));
  const tokens = receipts.map((key) => releases.checkout.tokenOf(key));
  let isReported = false;
  for (const doubt of doubts) {
    if (doubt.type === "range") {
      const [start, end] = [BigInt(`0x${doubt.startToken}`), BigInt(`0x${doubt.endToken}`)];
      isReported ||= tokens.some((token) => start <= token && token < end);
      continue;
    }
    const listed = doubt.keys.filter(isReceipt);
    if (listed.length === 0) continue;
    isReported = true;
    if (doubt.exact && listed.length < receipts.length) return "and its exact list lacks a key";
    for (const { key, state } of listed) {
      const isWrong = state === (contents.has(textOf(key)) ? "missing" : "applied");
      if (isWrong) return `and ${textOf(key)} is wrongly listed as ${state}`;
    }
  }
  return isReported ? undefined : "but none of its keys or tokens is reported";
}
