/**
 * Clients of every node write shared sets in quorum keyspaces while real processes are killed,
 * paused and partitioned. After healing, every acknowledged element must be readable through every
 * node, and no removed or refused one.
 */
import assert from "node:assert/strict";
import type { TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import { count, countOf, readFlags, say } from "../harness/suite.js";
import { runTrial, statusOf, type Trial, untilKeyspace, type Workload } from "../harness/trial.js";
import { SetLedger } from "./set-ledger.js";

// With more than three nodes, writes are also forwarded, and fallback nodes store hints.
const flags = readFlags({ minutes: 2, nodes: 3 });

const KEYSPACES = ["strict", "sloppy"];
/** Writers move on to new sets, so that later writes cannot hide a loss by repeating the data. */
const SET_LIFETIME_MS = 1_500;
const FAULT_BURST_MS = 2_000;

/** Writes sets on both sides of a partition, and kills every node before it heals. */
async function splitAndKill({ cluster, faults }: Trial, [isolated, other]: readonly TitanClient[]) {
  assert.ok(isolated && other, "--nodes must be at least 3");
  faults.isolate(0);
  const sets = Array.from({ length: 16 }, (_, index) => new SetLedger("strict", `split:${index}`));
  // In a larger cluster, the isolated node holds only some of the sets.
  const writeBothSides = async (set: SetLedger) =>
    (await set.write(isolated, "one")) && (await set.write(other, "quorum"));
  const written = (await Promise.all(sets.map(writeBothSides))).filter(Boolean).length;
  assert.ok(written > 0, "no set was written on both sides");
  say(`${written} sets written on both sides of a partition; killing all nodes`);
  await faults.kill(cluster.nodes);
  await faults.heal();
  return sets;
}

/** @param sets the sets written earlier; the workload adds its own and checks them all */
function sharedSets(
  { random }: Trial,
  clients: readonly TitanClient[],
  sets: SetLedger[],
): Workload {
  const byKey = new Map<string, SetLedger>();
  const writer = (client: TitanClient, consistency: "one" | "quorum") => async () => {
    const keyspace = random.pick(KEYSPACES);
    const key = `${keyspace}:${Math.floor(performance.now() / SET_LIFETIME_MS)}`;
    const set = byKey.get(key) ?? new SetLedger(keyspace, key);
    byKey.set(key, set);
    if (await set.write(client, consistency, { removes: random.chance(0.15), timeoutMs: 2_000 }))
      count(`writes acknowledged at ${consistency}`);
  };
  const hasConverged = async (client: TitanClient): Promise<true> => {
    for (const { health } of (await statusOf(client)).nodes) assert.equal(health, "alive");
    await Promise.all(sets.map((set) => set.check(client, "one")));
    return true;
  };
  return {
    steps: clients.flatMap((client) => [writer(client, "one"), writer(client, "quorum")]),
    maxPauseMs: 60,
    async verify() {
      assert.ok(countOf("writes acknowledged at one") > 0, "no write was acknowledged");
      sets.push(...byKey.values());
      const wait = { what: "the replicas to converge", timeoutMs: 60_000 };
      for (const client of clients) await waitUntil(() => hasConverged(client), wait);
      await Promise.all(clients.flatMap((client) => sets.map((set) => set.check(client, "all"))));
      const elements = sets.flatMap(({ ledger }) => ledger.acknowledged()).length;
      say(`${elements} elements of ${sets.length} sets checked through each node`);
    },
  };
}

const topology = { ...flags, shards: 4, isProxied: true, args: ["--repair-interval", "1s"] };
await runTrial("Every acknowledged element was kept.", topology, async (trial) => {
  const clients = trial.connectToEach();
  for (const name of KEYSPACES) {
    await clients[0]?.admin.createKeyspace(name, { quorum: { sloppy: name === "sloppy" } });
    await Promise.all(clients.map((client) => untilKeyspace(client, name)));
  }
  const workload = sharedSets(trial, clients, await splitAndKill(trial, clients));
  await trial.run([workload], () => trial.faults.random(flags.minutes * 60_000, FAULT_BURST_MS));
});
