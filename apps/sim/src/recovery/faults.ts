/** Faults of the follower, its storage and the standby, and faults between the steps of a cut. */
import type { SimCluster } from "../cluster/sim-cluster.js";
import { cut, FAULTS, type InjectFault } from "../faults.js";
import { interrupt } from "../transactions/faults.js";
import { recoveryOf } from "./phases.js";
import type { Program } from "./program.js";

const WAIT_MS = 3_000;
const STANDBY_FAULTS = ["kill", "power cut", "reset connections", "slow disk"] as const;

/** Waits a while for a change in the storage. */
function nextStored(inject: InjectFault): Promise<void> {
  const { store, cluster } = recoveryOf(inject.cluster).backup;
  let skipped = inject.random.nextInt(3);
  return new Promise((resolve) => {
    store.listeners.add(() => skipped-- === 0 && cluster.world.after(0, resolve));
    cluster.world.after(WAIT_MS, resolve);
  });
}

/** A second copy of a program that pauses or is cut off takes over, and then meets the first. */
async function disturb(
  inject: InjectFault,
  program: Program,
  site: SimCluster,
  copy: () => Program,
) {
  const { random, last, tell } = inject;
  const { process, name } = program.client;
  const how = random.pick(["is killed", "is killed", "pauses", "is cut off", "goes on"]);
  const second = how === "goes on" || random.chance(0.3) ? copy() : undefined;
  tell(`${name} ${how}${second ? `, and ${second.client.name} starts` : ""}`);
  if (second) site.count("recovery: second followers and restorers");
  const nodes = site.nodes.map(({ machine }) => machine);
  if (how === "pauses") process.freeze();
  if (how === "is killed") await program.restart(last);
  else if (how !== "is cut off") await last();
  else await cut({ ...inject, tell: () => {} }, [process.machine], nodes, true);
  process.thaw();
  if (second) await site.world.sleep(1_500).then(() => second.kill());
}

export const RECOVERY_FAULTS = {
  "interrupted cut": (inject: InjectFault) => interrupt(inject, "mark"),

  async "disturbed follower"(inject: InjectFault) {
    const { backup } = recoveryOf(inject.cluster);
    await nextStored(inject);
    const copy = (): Program => backup.follow(`follower ${inject.random.nextInt(1_000)}.`);
    await disturb(inject, backup.follower, inject.cluster, copy);
  },

  async "failing storage"(inject: InjectFault) {
    const { store } = recoveryOf(inject.cluster).backup;
    const [failureRate, latencyMs] = inject.random.pick([
      [0.2, 2],
      [1, 2],
      [0.1, 500],
    ]);
    inject.tell(`${failureRate} of the requests, which take up to ${latencyMs} ms`);
    Object.assign(store, { failureRate, latencyMs });
    await inject.last();
    Object.assign(store, { failureRate: 0, latencyMs: 2 });
  },

  async "storage outage"({ cluster, random, last, tell }: InjectFault) {
    const { store } = recoveryOf(cluster).backup;
    tell("all requests fail");
    store.outages += 1;
    await last().then(() => cluster.world.sleep(random.pick([5_000, 5_000, 30_000])));
    store.outages -= 1;
  },

  async "history overflow"({ cluster, random, last, tell }: InjectFault) {
    cluster.maxHistoryChanges = random.pick([1, 6]);
    tell(`beyond ${cluster.maxHistoryChanges} changes`);
    await Promise.all([last(), cluster.world.sleep(500)]);
    cluster.maxHistoryChanges = Infinity;
  },
};

/** Faults of the standby, injected while it is applying a delta. */
export const STANDBY_SITE_FAULTS = {
  async "disturbed restorer"(inject: InjectFault) {
    const { standby } = recoveryOf(inject.cluster);
    if (standby === undefined) return;
    await standby.nextDelta();
    const copy = (): Program => standby.follow(`restorer ${inject.random.nextInt(1_000)}.`);
    await disturb(inject, standby.restorer, standby.site, copy);
  },

  async "disturbed standby"(inject: InjectFault) {
    const { standby } = recoveryOf(inject.cluster);
    if (standby === undefined) return;
    await standby.nextDelta();
    const how = inject.random.pick(STANDBY_FAULTS);
    const tell = (what: string): void => inject.tell(`${how}: ${what}`);
    const node = inject.random.pick(standby.site.nodes);
    await FAULTS[how]({ ...inject, cluster: standby.site, node, tell });
  },
};
