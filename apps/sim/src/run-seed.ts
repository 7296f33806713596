/**
 * Runs one seed: bootstraps a cluster, runs workloads under faults, heals it and checks the
 * results.
 */
import { TestRandom } from "@titan/testkit/world";
import { runAging } from "./aging/phases.js";
import { internalsOf, META_GROUP } from "./cluster/replica-checker.js";
import { SimClient } from "./cluster/sim-client.js";
import { type Releases, SimCluster } from "./cluster/sim-cluster.js";
import { createCollections } from "./collections/application.js";
import type { PlannedFault } from "./fault-schedule.js";
import { describeGroups, unsettled } from "./placement-check.js";
import { runProgress } from "./progress/phases.js";
import { awaitRepair, checkLoneNode, createKeyspace } from "./quorum/phases.js";
import { SCRIPTS } from "./quorum/scripts.js";
import { Stage } from "./quorum/stage.js";
import { runDisaster, startRecovery } from "./recovery/phases.js";
import { runRollback } from "./rollback.js";
import { ALL_FAULTS, type FaultName, type Scenario } from "./scenario.js";
import { ensureSplit, turnOnAutoSplit } from "./splits/phases.js";
import { SPLIT_SCRIPTS } from "./splits/scripts.js";
import { awaitUnlocked, checkRecords, prepareTransactions } from "./transactions/phases.js";
import { Upgrade } from "./upgrade.js";
import { WORKLOADS } from "./workloads/all.js";

const HEAL_WITHIN_MS = 120_000;
/** The most timers that an idle node may have, apart from those of its Raft groups. */
const MAX_IDLE_TIMERS = 60;
/** How far a client's clock is ahead: not at all, near the limits of a session's stamp, or by a year. */
const CLOCK_ERRORS_MS = [0, 0, 0, 30_000, 59_990, 61_000, -30_000, -535_000, 3.2e10, -3.2e10];
/** These keys cover every shard of a cluster with up to three shards. */
const PROBE_KEYS = ["a", "b", "c", "d", "e", "f", "g", "h"];

export async function runScenario(scenario: Scenario, releases: Releases): Promise<SimCluster> {
  const cluster = new SimCluster(scenario, releases);
  const { world, clients } = cluster;
  const { quorum, recovery, splits, transactions } = scenario;
  await world.run(async () => {
    cluster.found();
    if (!scenario.startsEarly) await settle(cluster);
    const upgrade = scenario.isUpgrade ? new Upgrade(cluster) : undefined;
    if (upgrade && isScripted(scenario)) await upgrade.beforeScript().then(() => settle(cluster));
    if (scenario.rollback) await runRollback(cluster, scenario.rollback);
    if (scenario.aging) await runAging(cluster, scenario.aging);
    if (scenario.progress) await runProgress(cluster, scenario.progress);
    if (quorum) await createKeyspace(cluster, quorum.sloppy);
    if (scenario.collections) await createCollections(cluster, scenario.collections);
    if (transactions) await prepareTransactions(cluster);
    if (splits?.isAuto) await turnOnAutoSplit(cluster);
    if (recovery) await startRecovery(cluster, recovery);
    cluster.beganMs = world.nowMs;
    if (splits?.isScripted) await SPLIT_SCRIPTS[scenario.seed % 100]?.run(new Stage(cluster));
    else if (quorum?.isScripted) await SCRIPTS[scenario.seed % 100]?.run(new Stage(cluster));
    else addClients(cluster, scenario);
    const verdicts = scenario.workloads.map((name) => WORKLOADS[name](cluster));
    if (!isScripted(scenario)) upgrade?.duringFaults();
    await Promise.all(scenario.faults.map((fault) => injectFault(cluster, fault)));
    await cluster.finishChanges();
    await cluster.until(() => world.nowMs >= cluster.beganMs + (scenario.burstsMs.at(-1) ?? 0));
    world.note("world", "the faults are over");
    if (upgrade) await upgrade.finish();
    await settle(cluster);
    upgrade?.count();
    if (splits) await ensureSplit(cluster).then(() => settle(cluster));
    for (const client of clients) client.retire();
    await finish(cluster, clients);
    if (quorum?.checksLoneNode) await checkLoneNode(cluster).then(() => settle(cluster));
    if (quorum) await awaitRepair(cluster);
    if (transactions ?? recovery) await awaitUnlocked(cluster);
    const checker = new SimClient(cluster, "judge", { discovery: false });
    for (const verdict of verdicts) checker.run(() => verdict(checker));
    await finish(cluster, [checker]);
    if (transactions) await checkRecords(cluster);
    await closeClients(cluster, [...clients, checker]);
    await settle(cluster);
    if (splits) cluster.owners.checkStores();
    await probeNodes(cluster);
    cluster.quorum.countWork();
    if (recovery) await runDisaster(cluster, recovery);
  });
  if (cluster.time.toleranceMs === Infinity) cluster.count("runs without expiry time checks");
  return cluster;
}

/** Whether the run has a script or a lasting outage in place of random faults. */
function isScripted({ rollback, aging, progress, locations, quorum, splits }: Scenario): boolean {
  return Boolean(
    rollback ?? aging ?? progress ?? locations ?? quorum?.isScripted ?? splits?.isScripted,
  );
}

function addClients(cluster: SimCluster, { workloads, mostSessions }: Scenario): void {
  const { random } = cluster.world;
  const { quorum, recovery, transactions } = cluster.scenario;
  const spreadsCalls = (quorum ?? transactions ?? recovery) !== undefined;
  for (const name of spreadsCalls ? ["c1", "c2", "c3"] : ["c1", "c2"]) {
    const options = {
      pipelining: random.chance(0.8),
      discovery: random.chance(0.5),
      exactlyOnce: random.chance(0.4),
      // Only a pipeline has consecutive puts that a node processes together.
      ...(workloads.includes("bulk") && { pipelining: true, exactlyOnce: false }),
      ...(mostSessions !== undefined && { exactlyOnce: true }),
    };
    const client = new SimClient(cluster, name, options);
    if (mostSessions !== undefined) {
      client.process.machine.wallOffsetMs = random.pick(CLOCK_ERRORS_MS);
      client.resetChance = random.pick([0, 0.1, 0.3]);
    }
    client.abortChance = random.pick([0, 0, 0.2]);
    if (spreadsCalls && name !== "c1") client.chooseAddress = () => anyAddress(client);
    cluster.world.note(name, "connects", options);
    cluster.clients.push(client);
  }
}

/** The SDK avoids a node in trouble, but some runs need writes on both sides of a fault. */
function anyAddress({ cluster, random }: SimClient): string | undefined {
  const node = (random.chance(0.5) && cluster.faultTarget) || random.pick(cluster.nodes);
  return node.raft === undefined ? undefined : node.address;
}

async function injectFault(cluster: SimCluster, fault: PlannedFault<FaultName>): Promise<void> {
  const { world } = cluster;
  await world.sleep(fault.atMs);
  const random = new TestRandom(fault.seed);
  const leaders = cluster.nodes.filter(({ raft }) => (raft?.status().leads ?? 0) > 0);
  const node = random.pick([...cluster.nodes, ...leaders]);
  cluster.faultTarget = node;
  const who = `FAULT ${fault.number}`;
  const report = (what: string): void => {
    cluster.count(`fault: ${fault.name}`);
    world.note(who, `${fault.name}: ${what}`);
  };
  await ALL_FAULTS[fault.name]({
    cluster,
    random,
    node,
    report,
    last: () => world.sleep(fault.forMs),
  });
  world.note(who, "is over");
}

async function settle(cluster: SimCluster): Promise<void> {
  const { victim } = cluster;
  // A node with a damaged log may have forgotten its votes, so an operator has to replace it.
  if (victim?.hasDamagedLog && !(await cluster.until(() => !unsettled(cluster), 20_000))) {
    cluster.replace(victim);
  }
  if (await cluster.until(() => unsettled(cluster) === undefined, HEAL_WITHIN_MS)) return;
  const problem = `after ${HEAL_WITHIN_MS / 1_000} s without faults, ${unsettled(cluster)}`;
  cluster.world.fail("heals", `${problem}\n${describeGroups(cluster)}`);
}

async function finish(cluster: SimCluster, clients: readonly SimClient[]): Promise<void> {
  const withinMs = HEAL_WITHIN_MS + (cluster.scenario.burstsMs.at(-1) ?? 0);
  await cluster.until(() => !clients.some(({ isBusy }) => isBusy), withinMs);
  clients.find(({ isBusy }) => isBusy)?.fail("deadlines", "the workload did not finish");
}

/** A closed client must let its process end. */
async function closeClients(cluster: SimCluster, clients: readonly SimClient[]): Promise<void> {
  for (const client of clients) client.run(() => client.close());
  await finish(cluster, clients);
  const lingers = ({ process }: SimClient): boolean =>
    process.isAlive && process.timers + process.endpoints.size > 0;
  if (clients.some(lingers)) await cluster.until(() => !clients.some(lingers), 2_000);
  clients.find(lingers)?.fail("bounded", "timers or connections outlive close()");
}

/**
 * Checks that every node accepts writes for all shards, matches the others, and has leaked nothing.
 */
async function probeNodes(cluster: SimCluster): Promise<void> {
  const writes = PROBE_KEYS.map((key) => ({ type: "delete", key }) as const);
  const probes = cluster.nodes.map((node) => {
    cluster.count("shared connections at the end", node.transport?.stats().sharedConnections ?? 0);
    const groups = node.raft?.groups() ?? [];
    for (const { id } of groups) if (id !== META_GROUP) cluster.replicas.compareState(node, id);
    const probe = SimClient.at(node, { pipelining: false });
    probe.run(async () => {
      await probe.retryUntilOk("write", async (sdk) => {
        // A node that was down for --replace-after may be removed just as it comes back.
        if (!node.isRetired) await sdk.batch(writes, { allowNonAtomic: true });
      });
      // Each store view that is kept for a recent snapshot has a timer, which is not a leak.
      const views = groups.reduce(
        (sum, { id }) => sum + (internalsOf(node, id)?.marks?.size ?? 0),
        0,
      );
      const timers = (node.machine.process?.timers ?? 0) - views;
      if (timers > MAX_IDLE_TIMERS + 5 * groups.length) probe.fail("bounded", `${timers} timers`);
    });
    return probe;
  });
  await finish(cluster, probes);
}
