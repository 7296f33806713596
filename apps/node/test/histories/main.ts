/**
 * Records and checks update, take and mirror on three real nodes under faults. Every run has a
 * partition, a killed node and a kill of all nodes, and then random faults for `--seconds`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { readFlags } from "../harness/suite.js";
import { runTrial } from "../harness/trial.js";
import { connectCallers } from "./callers.js";
import { openMirroredLists } from "./mirrored-lists.js";
import { createQueues } from "./queues.js";

const flags = readFlags({ seconds: 60 });

const CALM_MS = 1_500;
const PARTITION_MS = 3_000;

const topology = { ...flags, nodes: 3, shards: 4, isProxied: true, variesPlacement: true };
await runTrial("Nothing lost, nothing taken twice, mirrors equal.", topology, async (trial) => {
  const { cluster, faults } = trial;
  const callers = connectCallers(trial);
  const calm = () => trial.recover().then(() => sleep(CALM_MS));
  await trial.recover();
  await trial.run([...(await openMirroredLists(callers)), ...createQueues(callers)], async () => {
    await sleep(CALM_MS);
    faults.isolate();
    await sleep(PARTITION_MS).then(calm);
    await faults.kill().then(calm);
    await faults.kill(cluster.nodes).then(calm);
    await faults.random(flags.seconds * 1_000);
    await trial.recover();
  });
});
