/**
 * Runs the simulator's transaction workloads while real processes are killed, paused and
 * partitioned. Each round uses new keys, and ends with healing and all checks.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { isClientError, TitanClient } from "@titan/client";
import { backup, readBackup } from "@titan/client/backup";
import { SeededRandom } from "@titan/raft/testing";
import { type ProcessCluster, waitUntil } from "@titan/testkit";
import {
  backupContents,
  CROSS_SHARD_COMMITS,
  type Environment,
  findShardTags,
  TRANSACTION_WORKLOADS,
  type Workload,
} from "@titan/testkit/transactions";
import { Dice } from "@titan/testkit/world";
import { Nemesis } from "../chaos/nemesis.js";
import { Findings, ProcessCaller } from "../harness/calls.js";
import {
  clientOf,
  crashesOf,
  describe,
  heal,
  placementOf,
  runSuite,
  SEED_FLAG,
  say,
  withCluster,
} from "../harness/suite.js";

const { values: flags } = parseArgs({
  options: {
    // The time under faults. Healing and checks add to it.
    minutes: { type: "string", default: "10" },
    seed: SEED_FLAG,
    nodes: { type: "string", default: "3" },
    shards: { type: "string", default: "4" },
    verbose: { type: "boolean", default: false },
  },
});

const ROUND_MS = 30_000;
const WAIT_MS = 60_000;
const MAX_PAUSE_MS = 30;
const PARTITION_MS = 2_500;
/** Each of these must happen under load before each round's faults, and again after them. */
const PROGRESS = [
  ...Object.keys(TRANSACTION_WORKLOADS).map((name) => `${name}: ${CROSS_SHARD_COMMITS}`),
  "bank: totals checked",
  "bank: backups checked",
];

const findings = new Findings();
const dice = new Dice(Number(flags.seed));

function environmentOf(
  client: TitanClient,
  tags: string[],
  name: string,
  round: number,
): Environment {
  const prefix = `${round}/${name}/`;
  const onWatchError = (error: unknown): void => {
    if (isClientError(error) && error.code === "CLIENT_COMPACTED") return;
    findings.problems.add(`the watch failed: ${describe(error)}`);
  };
  return {
    prefix,
    tags,
    expiryToleranceMs: () => 1_000,
    backup: (db) =>
      backupContents(
        (stream) => backup(db as TitanClient, stream, { prefix, timeoutMs: 10_000 }),
        readBackup,
      ),
    follow: (watch) => void watch(client).catch(onWatchError),
    count: (what) => findings.count(`${name}: ${what}`),
  };
}

async function untilProgress(): Promise<void> {
  const before = new Map(findings.counts);
  for (const what of PROGRESS) {
    await waitUntil(() => findings.counts.get(what) !== before.get(what), {
      what,
      timeoutMs: WAIT_MS,
    });
  }
}

async function untilUnlocked(client: TitanClient): Promise<void> {
  const isUnlocked = async (): Promise<boolean> => {
    const { cluster } = await client.status();
    assert.ok(cluster);
    assert.ok(
      cluster.shards.every(({ leader }) => leader),
      "a shard has no leader",
    );
    for (const { nodeId, transactions } of cluster.nodes) {
      assert.equal(transactions?.prepared, 0, `${nodeId} has prepared parts`);
      assert.equal(transactions.waitingCalls, 0, `${nodeId} has waiting calls`);
    }
    return true;
  };
  await waitUntil(isUnlocked, { what: "all locks to be released", timeoutMs: WAIT_MS });
}

/** Starts with a partition and a kill, so that even the shortest run has both. */
async function injectFaults(
  cluster: ProcessCluster,
  nemesis: Nemesis,
  forMs: number,
): Promise<void> {
  await untilProgress();
  const endMs = performance.now() + forMs;
  const places = [...cluster.nodes.keys()];
  cluster.network.part(places.splice(dice.nextInt(places.length), 1), places);
  await sleep(PARTITION_MS);
  await dice.pick(cluster.nodes).process.kill();
  findings.count("fault: partition, then kill -9");
  heal(cluster);
  await cluster.listening();
  // Waiting for restarts keeps a slow machine from spending the whole run with its nodes down.
  while (performance.now() < endMs) {
    await nemesis.runUntil(Math.min(endMs, performance.now() + 2_000));
    await cluster.listening();
  }
  await untilProgress();
}

async function workUntil(
  end: Promise<void>,
  workloads: Workload[],
  callers: ProcessCaller[],
): Promise<void> {
  const stop = new AbortController();
  const work = async (workload: Workload, caller: ProcessCaller): Promise<void> => {
    while (!stop.signal.aborted) {
      await workload.step(caller);
      await sleep(caller.dice.nextInt(MAX_PAUSE_MS));
    }
  };
  const loops = workloads.flatMap((workload) => callers.map((caller) => work(workload, caller)));
  await Promise.all([end.finally(() => stop.abort()), ...loops]);
}

async function run(cluster: ProcessCluster): Promise<void> {
  const endpoints = cluster.nodes.map(({ address }) => address);
  const roaming = new TitanClient({ endpoints, discovery: false, exactlyOnce: true });
  const clients = [roaming, ...cluster.nodes.map(clientOf)];
  const callers = clients.map(
    (client, at) => new ProcessCaller(`c${at}`, client, dice.fork(), findings),
  );
  const checker = new ProcessCaller("checker", roaming, dice.fork(), findings);
  const nemesis = new Nemesis(cluster, new SeededRandom(Number(flags.seed), 1));
  const totalMs = Number(flags.minutes) * 60_000;
  const rounds = Math.ceil(totalMs / ROUND_MS);
  try {
    const tags = await checker.insist("the shards", (db) =>
      findShardTags(db, Number(flags.shards)),
    );
    for (let round = 1; round <= rounds && findings.problems.size === 0; round++) {
      const workloads = Object.entries(TRANSACTION_WORKLOADS).map(
        ([name, Kind]) => new Kind(environmentOf(roaming, tags, name, round)),
      );
      await workUntil(injectFaults(cluster, nemesis, totalMs / rounds), workloads, callers);
      await untilUnlocked(roaming);
      await Promise.all(workloads.map((workload) => workload.verify(checker)));
      say(
        `round ${round} of ${rounds}: ${findings.counts.get("calls answered")} calls answered so far`,
      );
    }
  } finally {
    for (const crash of crashesOf(cluster)) findings.problems.add(crash);
    for (const [name, count] of Object.entries(nemesis.done))
      findings.counts.set(`fault: ${name}`, count);
    await Promise.all(clients.map((client) => client.close()));
  }
}

await runSuite(
  { success: "Strictly serializable, and no lock is left.", seed: flags.seed },
  async () => {
    const { shards, verbose } = flags;
    const nodes = Number(flags.nodes);
    assert.ok(Number(flags.minutes) > 0, "--minutes must be a positive number");
    assert.ok(nodes >= 2 && Number(shards) >= 2, "--nodes and --shards must be at least 2");
    const shape = { nodes, shards, verbose, placement: placementOf(flags.seed), isProxied: true };
    await withCluster(shape, run).catch((error: unknown) => findings.problems.add(describe(error)));
    for (const name of [...findings.counts.keys()].sort())
      say(`${String(findings.counts.get(name)).padStart(8)}  ${name}`);
    return [...findings.problems];
  },
);
