/**
 * Records and judges update, take and mirror on three real nodes under faults.
 *
 * Every run has a partition, a killed node and a kill of all nodes, and then the random faults of
 * the chaos test for `--seconds`. The seed decides the faults, but not how processes are scheduled.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { SeededRandom } from "@titan/raft/testing";
import { type ProcessCluster, waitUntil } from "@titan/testkit";
import { Nemesis } from "../chaos/nemesis.js";
import {
  crashesOf,
  heal,
  placementOf,
  runSuite,
  SEED_FLAG,
  say,
  withCluster,
} from "../harness/suite.js";
import { openMirroredLists } from "./mirrored-lists.js";
import { createQueues } from "./queues.js";
import { Callers } from "./workload.js";

const { values: flags } = parseArgs({
  options: {
    seconds: { type: "string", default: "60" },
    seed: SEED_FLAG,
  },
});

const PLACES = [0, 1, 2];
const CALM_MS = 1_500;
const FAULT_MS = 3_000;

async function untilServing(callers: Callers): Promise<void> {
  const scans = [false, true]
    .flatMap((once) => callers.clients(once))
    .map((client) => {
      const scan = () => client.keys({ prefix: "none" })[Symbol.asyncIterator]().next();
      return waitUntil(scan, { what: "every shard to answer every client" });
    });
  await Promise.all(scans);
}

async function injectFaults(cluster: ProcessCluster, callers: Callers): Promise<void> {
  const random = new SeededRandom(Number(flags.seed), 2);
  const recover = async (): Promise<void> => {
    heal(cluster);
    await untilServing(callers);
    await sleep(CALM_MS);
  };
  await sleep(CALM_MS);
  const isolated = random.pick(PLACES);
  cluster.network.part(
    [isolated],
    PLACES.filter((place) => place !== isolated),
  );
  await sleep(FAULT_MS);
  await recover();
  await random.pick(cluster.nodes).process.kill();
  await recover();
  await Promise.all(cluster.nodes.map(({ process }) => process.kill()));
  await recover();
  const nemesis = new Nemesis(cluster, random);
  await nemesis.runUntil(performance.now() + Number(flags.seconds) * 1_000);
  say(`random faults: ${JSON.stringify(nemesis.done)}`);
  await untilServing(callers);
}

async function run(cluster: ProcessCluster): Promise<string[]> {
  const addresses = cluster.nodes.map(({ address }) => address);
  const callers = new Callers(addresses, new SeededRandom(Number(flags.seed), 1));
  try {
    await untilServing(callers);
    const workloads = [...(await openMirroredLists(callers)), ...createQueues(callers)];
    const loops = workloads.flatMap(({ steps }) => steps.map((step) => callers.repeat(step)));
    await injectFaults(cluster, callers);
    callers.stop();
    await Promise.all(loops);
    const verdicts = workloads.map(async (workload) => {
      const { summary, findings } = await workload.judge();
      say(`${workload.name}: ${summary}`);
      return findings.map((finding) => `${workload.name}: ${finding}`);
    });
    const findings = (await Promise.all(verdicts)).flat();
    return [...findings, ...crashesOf(cluster), ...callers.unexpected];
  } finally {
    await callers.close();
  }
}

const success = "Nothing lost, nothing taken twice, mirrors equal.";
await runSuite({ success, seed: flags.seed }, () =>
  withCluster(
    { nodes: PLACES.length, shards: 4, placement: placementOf(flags.seed), isProxied: true },
    run,
  ),
);
