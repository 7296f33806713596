/** Schedules the calls, jobs and live queries of a run with collections, and its final checks. */
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { Workload } from "../workloads/workload.js";
import { Application } from "./application.js";
import { Jobs } from "./jobs.js";
import { jumpsClientClock } from "./plan.js";

const STEPS_PER_BURST = 2;
const LAGGING_READS = 5;

export const collections: Workload = (cluster) => {
  const { clients, scenario, world } = cluster;
  const application = new Application(cluster, scenario.collections ?? []);
  const times = (scenario.transactions?.turns ?? []).map(({ atMs }) => atMs).sort((a, b) => a - b);
  // At these times a frozen leader has been replaced. It answers these calls before learning that.
  const lateTimes = scenario.faults
    .filter(({ name }) => name === "frozen leader")
    .map(({ atMs, forMs }) => atMs + forMs - 500);
  for (const client of clients) {
    const burst = (atMs: number): Promise<void> =>
      client.burst(atMs, STEPS_PER_BURST, () => application.step(client));
    for (const atMs of [...times, ...lateTimes]) client.run(() => burst(atMs));
    client.onWoken(() => client.burst(0, 1, () => application.step(client)));
  }
  const builder = world.random.pick(clients);
  builder.run(async () => {
    // The other clients have used the first definition by then, and write again afterwards.
    const changes = builder.random.pick([[true], [true], [true, false, true]]);
    for (const [number, hasRank] of changes.entries()) {
      const atMs = cluster.beganMs + (times[number + 1] ?? 0);
      await builder.sleep(Math.max(0, atMs - builder.nowMs));
      await application.changeIndex(builder, hasRank);
      // A later write of the record would hide an entry that is missing.
      if (hasRank) await application.verify(builder, 0);
    }
  });
  const upgrader = world.random.pick(clients);
  upgrader.run(() => upgrader.burst(times[0] ?? 0, 1, () => application.upgrade(upgrader)));
  // The queries of one client share a watch if they are on the same collection.
  const viewer = world.random.pick(clients);
  for (const at of [0, viewer.random.nextInt(2)]) {
    application.follow(viewer, at, application.anyQuery(viewer, false));
  }
  application.followFunction(viewer);
  const jobs = startJobs(cluster, times);
  return async (checker) => {
    // These writes could repair an index, so it is checked before them too.
    await application.verify(checker, 0);
    // These stop the workers and live queries, whose barriers would disturb the lagging reads.
    await jobs.check(checker);
    await application.checkLiveQueries(checker, viewer);
    for (let count = 0; count < LAGGING_READS; count++) await application.listWhileLagging(checker);
    await application.getWhileLagging(checker);
    await application.checkAtEnd(checker);
  };
};

/** Jobs are added as each fault strikes, and shortly before, so that some are running by then. */
function startJobs(cluster: SimCluster, times: readonly number[]): Jobs {
  const { clients, scenario, world } = cluster;
  const jobs = new Jobs(cluster);
  for (const atMs of times.flatMap((timeMs) => [timeMs - world.random.nextInt(500), timeMs])) {
    const client = world.random.pick(clients);
    client.run(() => client.burst(atMs, 1, () => jobs.add(client)));
  }
  for (const atMs of times) {
    const client = world.random.pick(clients);
    client.run(() => client.burst(atMs - world.random.nextInt(500), 2, () => jobs.useKey(client)));
  }
  for (const atMs of [0, world.random.pick(times)]) {
    const client = world.random.pick(clients);
    client.run(() => client.burst(atMs, 1, () => jobs.series.define(client)));
  }
  const producer = world.random.pick(clients);
  producer.onWoken(() => jobs.add(producer));
  if (jumpsClientClock(scenario.seed)) {
    const client = world.random.pick(clients);
    client.run(() => client.sleep(client.random.pick(times)).then(() => jobs.jumpClock(client)));
  }
  return jobs;
}
