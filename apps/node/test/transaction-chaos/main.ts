/**
 * Runs the simulator's transaction workloads while real processes are killed, paused and
 * partitioned. Each round uses new keys, and ends with healing and all checks.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isClientError, type TitanClient } from "@titan/client";
import { backup, readBackup } from "@titan/client/backup";
import { waitUntil } from "@titan/testkit";
import {
  backupContents,
  CROSS_SHARD_COMMITS,
  type Environment,
  findShardTags,
  TRANSACTION_WORKLOADS,
} from "@titan/testkit/transactions";
import { callerOf } from "../harness/calls.js";
import { count, countOf, describe, fail, hasFailed, readFlags, say } from "../harness/suite.js";
import { runTrial, statusOf, type Trial } from "../harness/trial.js";

// `minutes` counts only the time under faults. Healing and checks take extra time.
const flags = readFlags({ minutes: 10, nodes: 3, shards: 4 });
assert.ok(flags.minutes > 0, "--minutes must be a positive number");
assert.ok(flags.nodes >= 2 && flags.shards >= 2, "--nodes and --shards must be at least 2");

const ROUNDS = Math.ceil(flags.minutes * 2);
const WAIT_MS = 60_000;
const PARTITION_MS = 2_500;
const FAULT_BURST_MS = 2_000;
/** Each of these must happen under load before each round's faults, and again after them. */
const PROGRESS = [
  ...Object.keys(TRANSACTION_WORKLOADS).map((name) => `${name}: ${CROSS_SHARD_COMMITS}`),
  "bank: totals checked",
  "bank: backups checked",
];

function environmentOf(
  client: TitanClient,
  tags: string[],
  name: string,
  round: number,
): Environment {
  const prefix = `${round}/${name}/`;
  const onWatchError = (error: unknown): void => {
    if (isClientError(error) && error.code === "CLIENT_COMPACTED") return;
    fail(`the watch failed: ${describe(error)}`);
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
    count: (what) => count(`${name}: ${what}`),
  };
}

async function untilProgress(): Promise<void> {
  for (const [what, before] of PROGRESS.map((name) => [name, countOf(name)] as const))
    await waitUntil(() => countOf(what) > before, { what, timeoutMs: WAIT_MS });
}

async function untilUnlocked(client: TitanClient): Promise<void> {
  const isUnlocked = async (): Promise<boolean> => {
    const { shards, nodes } = await statusOf(client);
    for (const { shard, leader } of shards) assert.ok(leader, `shard ${shard} has no leader`);
    for (const { nodeId, transactions } of nodes) {
      assert.equal(transactions?.prepared, 0, `${nodeId} has prepared parts`);
      assert.equal(transactions.waitingCalls, 0, `${nodeId} has waiting calls`);
    }
    return true;
  };
  await waitUntil(isUnlocked, { what: "all locks to be released", timeoutMs: WAIT_MS });
}

/** Starts with a partition and a kill, so that even the shortest run has both. */
async function injectFaults({ faults }: Trial): Promise<void> {
  await untilProgress();
  const endMs = performance.now() + (flags.minutes * 60_000) / ROUNDS;
  faults.isolate();
  await sleep(PARTITION_MS);
  await faults.kill();
  count("fault: partition, then kill -9");
  await faults.heal();
  await faults.random(endMs - performance.now(), FAULT_BURST_MS);
  await untilProgress();
}

const topology = { ...flags, isProxied: true, variesPlacement: true };
await runTrial("Strictly serializable, and no lock is left.", topology, async (trial) => {
  const roaming = trial.connect({ discovery: false, exactlyOnce: true });
  const callers = [roaming, ...trial.connectToEach()].map((client, at) =>
    callerOf(`c${at}`, client, trial.random.fork()),
  );
  const checker = callerOf("checker", roaming, trial.random.fork());
  const tags = await checker.retryUntilOk("the shards", (db) => findShardTags(db, flags.shards));
  for (let round = 1; round <= ROUNDS && !hasFailed(); round++) {
    const kinds = Object.entries(TRANSACTION_WORKLOADS).map(
      ([name, Kind]) => new Kind(environmentOf(roaming, tags, name, round)),
    );
    const steps = kinds.flatMap((kind) => callers.map((caller) => () => kind.step(caller)));
    const verify = async (): Promise<void> => {
      await untilUnlocked(roaming);
      await Promise.all(kinds.map((kind) => kind.verify(checker)));
    };
    await trial.run([{ steps, maxPauseMs: 30, verify }], () => injectFaults(trial));
    say(`round ${round} of ${ROUNDS}: ${countOf("calls answered")} calls answered so far`);
  }
});
