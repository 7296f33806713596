/**
 * The faults of recovery simulations. They hit the *follower* (the process that writes a continuous
 * backup), its storage, the standby cluster, and the *restorer* (the process that applies the backup to
 * the standby). One fault interrupts a *cut*, the protocol that snapshots all shards at one instant.
 */
import type { SimCluster } from "../cluster/sim-cluster.js";
import { cut, FAULTS, type FaultContext } from "../faults.js";
import { interrupt } from "../transactions/faults.js";
import { recoveryOf } from "./phases.js";
import type { Program } from "./program.js";

const WAIT_MS = 3_000;
const STANDBY_FAULTS = ["kill", "power cut", "reset connections", "slow disk"] as const;

/** Waits for one of the next three changes in the object store, but at most `WAIT_MS`. */
function nextStored(context: FaultContext): Promise<void> {
  const { store, cluster } = recoveryOf(context.cluster).backup;
  let skipped = context.random.nextInt(3);
  return new Promise((resolve) => {
    store.listeners.add(() => skipped-- === 0 && cluster.world.after(0, resolve));
    cluster.world.after(WAIT_MS, resolve);
  });
}

/**
 * Kills, pauses or disconnects a program, or leaves it running. Sometimes a second instance starts
 * meanwhile, so that the two compete once the first is back.
 */
async function disturb(
  context: FaultContext,
  program: Program,
  site: SimCluster,
  copy: () => Program,
) {
  const { random, last, report } = context;
  const { process, name } = program.client;
  const how = random.pick(["is killed", "is killed", "pauses", "is cut off", "goes on"]);
  const second = how === "goes on" || random.chance(0.3) ? copy() : undefined;
  report(`${name} ${how}${second ? `, and ${second.client.name} starts` : ""}`);
  if (second) site.count("recovery: second followers and restorers");
  const nodes = site.nodes.map(({ machine }) => machine);
  if (how === "pauses") process.freeze();
  if (how === "is killed") await program.restart(last);
  else if (how !== "is cut off") await last();
  else await cut({ ...context, report: () => {} }, [process.machine], nodes, true);
  process.thaw();
  if (second) await site.world.sleep(1_500).then(() => second.kill());
}

export const RECOVERY_FAULTS = {
  "interrupted cut": (context: FaultContext) => interrupt(context, "mark"),

  async "disturbed follower"(context: FaultContext) {
    const { backup } = recoveryOf(context.cluster);
    await nextStored(context);
    const copy = (): Program => backup.follow(`follower ${context.random.nextInt(1_000)}.`);
    await disturb(context, backup.follower, context.cluster, copy);
  },

  async "failing storage"(context: FaultContext) {
    const { store } = recoveryOf(context.cluster).backup;
    const [failureRate, latencyMs] = context.random.pick([
      [0.2, 2],
      [1, 2],
      [0.1, 500],
    ]);
    context.report(`${failureRate} of the requests, which take up to ${latencyMs} ms`);
    Object.assign(store, { failureRate, latencyMs });
    await context.last();
    Object.assign(store, { failureRate: 0, latencyMs: 2 });
  },

  async "storage outage"({ cluster, random, last, report }: FaultContext) {
    const { store } = recoveryOf(cluster).backup;
    report("all requests fail");
    store.outages += 1;
    await last().then(() => cluster.world.sleep(random.pick([5_000, 5_000, 30_000])));
    store.outages -= 1;
  },

  async "history overflow"({ cluster, random, last, report }: FaultContext) {
    cluster.maxHistoryChanges = random.pick([1, 6]);
    report(`beyond ${cluster.maxHistoryChanges} changes`);
    await Promise.all([last(), cluster.world.sleep(500)]);
    cluster.maxHistoryChanges = Infinity;
  },
};

/** Faults of the standby, injected while it is applying a delta (one batch of the backup's changes). */
export const STANDBY_SITE_FAULTS = {
  async "disturbed restorer"(context: FaultContext) {
    const { standby } = recoveryOf(context.cluster);
    if (standby === undefined) return;
    await standby.nextDelta();
    const copy = (): Program => standby.follow(`restorer ${context.random.nextInt(1_000)}.`);
    await disturb(context, standby.restorer, standby.site, copy);
  },

  async "disturbed standby"(context: FaultContext) {
    const { standby } = recoveryOf(context.cluster);
    if (standby === undefined) return;
    await standby.nextDelta();
    const how = context.random.pick(STANDBY_FAULTS);
    const report = (what: string): void => context.report(`${how}: ${what}`);
    const node = context.random.pick(standby.site.nodes);
    await FAULTS[how]({ ...context, cluster: standby.site, node, report });
  },
};
