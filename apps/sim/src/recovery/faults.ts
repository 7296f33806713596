/** Faults of the follower, its storage and the standby, and faults between the steps of a cut. */
import type { SimCluster } from "../cluster/sim-cluster.js";
import { cut, FAULTS, type Strike } from "../faults.js";
import { interrupt } from "../transactions/faults.js";
import { recoveryOf } from "./phases.js";
import type { Program } from "./program.js";

const WAIT_MS = 3_000;
const STANDBY_FAULTS = ["kill", "power cut", "reset connections", "slow disk"] as const;

/** Waits a while for a change in the storage. */
function nextStored(strike: Strike): Promise<void> {
  const { store, cluster } = recoveryOf(strike.cluster).backup;
  let skipped = strike.dice.nextInt(3);
  return new Promise((resolve) => {
    store.listeners.add(() => skipped-- === 0 && cluster.world.after(0, resolve));
    cluster.world.after(WAIT_MS, resolve);
  });
}

/** A second copy of a program that pauses or is cut off takes over, and then meets the first. */
async function disturb(strike: Strike, program: Program, site: SimCluster, copy: () => Program) {
  const { dice, last, tell } = strike;
  const { process, name } = program.client;
  const how = dice.pick(["is killed", "is killed", "pauses", "is cut off", "goes on"]);
  const second = how === "goes on" || dice.chance(0.3) ? copy() : undefined;
  tell(`${name} ${how}${second ? `, and ${second.client.name} starts` : ""}`);
  if (second) site.count("recovery: second followers and restorers");
  const nodes = site.nodes.map(({ machine }) => machine);
  if (how === "pauses") process.freeze();
  if (how === "is killed") await program.restart(last);
  else if (how !== "is cut off") await last();
  else await cut({ ...strike, tell: () => {} }, [process.machine], nodes, true);
  process.thaw();
  if (second) await site.world.sleep(1_500).then(() => second.kill());
}

export const RECOVERY_FAULTS = {
  "interrupted cut": (strike: Strike) => interrupt(strike, "mark"),

  async "disturbed follower"(strike: Strike) {
    const { backup } = recoveryOf(strike.cluster);
    await nextStored(strike);
    const copy = (): Program => backup.follow(`follower ${strike.dice.nextInt(1_000)}.`);
    await disturb(strike, backup.follower, strike.cluster, copy);
  },

  async "failing storage"(strike: Strike) {
    const { store } = recoveryOf(strike.cluster).backup;
    const [failureRate, latencyMs] = strike.dice.pick([
      [0.2, 2],
      [1, 2],
      [0.1, 500],
    ]);
    strike.tell(`${failureRate} of the requests, which take up to ${latencyMs} ms`);
    Object.assign(store, { failureRate, latencyMs });
    await strike.last();
    Object.assign(store, { failureRate: 0, latencyMs: 2 });
  },

  async "storage outage"({ cluster, dice, last, tell }: Strike) {
    const { store } = recoveryOf(cluster).backup;
    tell("all requests fail");
    store.outages += 1;
    await last().then(() => cluster.world.sleep(dice.pick([5_000, 5_000, 30_000])));
    store.outages -= 1;
  },

  async "history overflow"({ cluster, dice, last, tell }: Strike) {
    cluster.maxHistoryChanges = dice.pick([1, 6]);
    tell(`beyond ${cluster.maxHistoryChanges} changes`);
    await Promise.all([last(), cluster.world.sleep(500)]);
    cluster.maxHistoryChanges = Infinity;
  },
};

/** These need a standby. They strike in the middle of a delta. */
export const STANDBY_SITE_FAULTS = {
  async "disturbed restorer"(strike: Strike) {
    const { standby } = recoveryOf(strike.cluster);
    if (standby === undefined) return;
    await standby.nextDelta();
    const copy = (): Program => standby.follow(`restorer ${strike.dice.nextInt(1_000)}.`);
    await disturb(strike, standby.restorer, standby.site, copy);
  },

  async "disturbed standby"(strike: Strike) {
    const { standby } = recoveryOf(strike.cluster);
    if (standby === undefined) return;
    await standby.nextDelta();
    const how = strike.dice.pick(STANDBY_FAULTS);
    const tell = (what: string): void => strike.tell(`${how}: ${what}`);
    const node = strike.dice.pick(standby.site.nodes);
    await FAULTS[how]({ ...strike, cluster: standby.site, node, tell });
  },
};
