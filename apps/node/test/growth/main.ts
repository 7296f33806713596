/**
 * One node with one shard grows to six nodes with 16 shards, and nodes are killed during the splits.
 * Meanwhile today's SDK and that of the last release write keys, count, transfer and watch. No call may fail.
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import { phase, underLoad } from "../harness/load.js";
import { readFlags, runSuite, say } from "../harness/suite.js";
import { statusOf, type Trial, untilSettled, withTrial } from "../harness/trial.js";
import type * as Installer from "../releases/install-release.mjs";
import { openAccounts, TOTAL, totalOf } from "../support/accounts.js";
import { Workload } from "./workload.js";

const flags = readFlags({
  keys: 2_000_000,
  // Each doubling waits ten seconds for the one before.
  shards: 16,
  // The number of kills in the last stage. There is at most one per split.
  kills: 8,
  index: "memory",
});
assert.ok(flags.keys >= 2, "--keys must be at least 2");
assert.ok(flags.shards > 4, "--shards must be more than 4");

/**
 * Each stage adds its nodes, and then splits shards while writing keys, until `keyShare` of all
 * keys exist.
 */
const STAGES = [
  { nodes: 1, shards: 1, keyShare: 0.5, kills: 0 },
  { nodes: 1, shards: 2, keyShare: 0.6, kills: 0 },
  { nodes: 3, shards: 4, keyShare: 0.7, kills: 0 },
  { nodes: 6, shards: flags.shards, keyShare: 1, kills: flags.kills },
];
const WAIT = { timeoutMs: 600_000 };

async function split({ faults }: Trial, client: TitanClient, target: number, kills: number) {
  const shards = async () => (await statusOf(client)).shards.length;
  const has = (count: number) =>
    waitUntil(async () => (await shards()) >= count, { what: `${count} shards`, ...WAIT });
  let count = await shards();
  if (count === target) return;
  // It is refused while a replica is catching up.
  const grow = () => client.alter.growShards(target).then(() => true);
  await waitUntil(grow, { what: "the growth to be accepted", ...WAIT });
  for (let left = kills; left > 0 && count + 1 < target; left -= 1) {
    await has(count + 1);
    // The next split is beginning, and the last one is being trimmed.
    const { id, process } = faults.victim();
    await process.kill();
    process.start();
    await process.listening();
    say(`killed ${id} after ${count + 1} shards`);
    count = await shards();
  }
  await has(target);
}

async function run(trial: Trial, Released: typeof TitanClient): Promise<void> {
  const { cluster, random } = trial;
  const options = { exactlyOnce: true, timeoutMs: 120_000 };
  const [today, released] = [trial.connect(options), trial.connect(options, undefined, Released)];
  const workloads = Object.entries({ today, released }).map(
    ([name, client]) => new Workload(client, name, Math.ceil(flags.keys / 2)),
  );
  await Promise.all([...workloads.map((one) => one.watch()), openAccounts(today)]);
  const steps = workloads.flatMap((one) => one.steps(random));
  for (const { nodes, shards, keyShare, kills } of STAGES) {
    const grow = async (): Promise<void> => {
      for (const workload of workloads) workload.transfers = 0;
      while (cluster.nodes.length < nodes) await cluster.join();
      await cluster.listening();
      await untilSettled(today, nodes, WAIT);
      const filling = workloads.map((one) => one.fill(keyShare));
      await Promise.all([split(trial, today, shards, kills), ...filling]);
      await untilSettled(today, nodes, WAIT);
      const haveCommitted = () => workloads.every(({ transfers }) => transfers > 0);
      await waitUntil(haveCommitted, { what: "a transfer by each SDK", ...WAIT });
    };
    await phase(`${nodes} nodes, ${shards} shards`, () => underLoad(steps, grow));
    for (const client of [today, released])
      assert.equal(await totalOf(client.scan({ prefix: "account/" })), TOTAL);
  }
  await Promise.all(workloads.map((one) => one.verify()));
}

// The installer finds the checkout from its own path, so it must stay out of this suite's bundle.
const { href } = pathToFileURL(resolve("test", "releases", "install-release.mjs"));
const { canInstallRelease, importSdk, lastRelease } = (await import(href)) as typeof Installer;
if (canInstallRelease(lastRelease())) {
  const released = await importSdk(lastRelease());
  const topology = { ...flags, nodes: 1, shards: 1, args: ["--index", flags.index] };
  await runSuite(
    { success: "No call failed, nothing was lost or repeated.", seed: flags.seed },
    () => withTrial(topology, (trial) => run(trial, released.TitanClient)),
  );
}
