/**
 * Clients of every node write shared sets in quorum keyspaces while real processes are killed,
 * paused and partitioned. After healing, every acknowledged element must be readable through every
 * node, and no removed or refused one.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { TitanClient } from "@titan/client";
import { SeededRandom } from "@titan/raft/testing";
import { type ProcessCluster, waitUntil } from "@titan/testkit";
import { Nemesis } from "../chaos/nemesis.js";
import {
  clientOf,
  crashesOf,
  heal,
  runSuite,
  SEED_FLAG,
  say,
  untilKeyspace,
  withCluster,
} from "../harness/suite.js";
import { SetLedger } from "./set-ledger.js";

const { values: flags } = parseArgs({
  options: {
    minutes: { type: "string", default: "2" },
    seed: SEED_FLAG,
    // With more than three, writes are also forwarded, and fallback nodes store hints.
    nodes: { type: "string", default: "3" },
    verbose: { type: "boolean", default: false },
  },
});

const KEYSPACES = ["strict", "sloppy"];
/** Writers move on to new sets, so that later writes cannot hide a loss by repeating the data. */
const SET_LIFETIME_MS = 1_500;
const MAX_WRITE_PAUSE_MS = 60;
const FAULT_BURST_MS = 2_000;
const WAIT_MS = 60_000;

/** Writes one set on both sides of a partition, and kills every node before it heals. */
async function splitAndKill(cluster: ProcessCluster, clients: readonly TitanClient[]) {
  const [isolated, other] = clients;
  assert.ok(isolated && other, "--nodes must be at least 3");
  cluster.network.part([0], [...clients.keys()].slice(1));
  const sets = Array.from({ length: 16 }, (_, index) => new SetLedger("strict", `split:${index}`));
  // In a larger cluster, the isolated node holds only some of the sets.
  const writeBothSides = async (set: SetLedger) =>
    (await set.write(isolated, "one")) && (await set.write(other, "quorum"));
  const written = (await Promise.all(sets.map(writeBothSides))).filter(Boolean).length;
  const outcomes = new Set(sets.flatMap((set) => set.outcomes));
  assert.ok(written > 0, `no set was written on both sides: ${[...outcomes].join(", ")}`);
  say(`${written} sets written on both sides of a partition; killing all nodes`);
  await Promise.all(cluster.nodes.map(({ process }) => process.kill()));
  heal(cluster);
  await cluster.listening();
  return sets;
}

async function writeUnderFaults(cluster: ProcessCluster, clients: readonly TitanClient[]) {
  const random = new SeededRandom(Number(flags.seed), 1);
  const nemesis = new Nemesis(cluster, new SeededRandom(Number(flags.seed), 2));
  const sets = new Map<string, SetLedger>();
  const endMs = performance.now() + Number(flags.minutes) * 60_000;
  const write = async (client: TitanClient, consistency: "one" | "quorum") => {
    while (performance.now() < endMs) {
      const keyspace = random.pick(KEYSPACES);
      const key = `${keyspace}:${Math.floor(performance.now() / SET_LIFETIME_MS)}`;
      const set = sets.get(key) ?? new SetLedger(keyspace, key);
      sets.set(key, set);
      await set.write(client, consistency, { removes: random.isChance(15), timeoutMs: 2_000 });
      await sleep(random.nextInt(MAX_WRITE_PAUSE_MS));
    }
  };
  const writers = clients.flatMap((client) => [write(client, "one"), write(client, "quorum")]);
  // Waiting for restarts keeps a slow machine from spending the whole run with its nodes down.
  const injectFaults = async () => {
    while (performance.now() < endMs) {
      await nemesis.runUntil(performance.now() + FAULT_BURST_MS);
      await cluster.listening();
    }
  };
  await Promise.all([injectFaults(), ...writers]);
  say(`faults: ${formatCounts(Object.entries(nemesis.done))}`);
  const outcomes = new Map<string, number>();
  for (const outcome of [...sets.values()].flatMap((set) => set.outcomes)) {
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
  }
  say(`writes: ${formatCounts([...outcomes])}`);
  assert.ok(outcomes.has("acknowledged at one"), "no write was acknowledged");
  assert.ok(![...outcomes.keys()].some((name) => name.startsWith("INTERNAL")), "internal error");
  return [...sets.values()];
}

function formatCounts(counts: readonly (readonly [string, number])[]): string {
  return counts.map(([name, count]) => `${count} × ${name}`).join(", ");
}

async function verify(client: TitanClient, sets: readonly SetLedger[]): Promise<void> {
  const hasConverged = async () => {
    const { cluster } = await client.status();
    assert.deepEqual(new Set(cluster?.nodes.map(({ health }) => health)), new Set(["alive"]));
    const problems = await Promise.all(sets.map((set) => set.check(client, "one")));
    assert.deepEqual(problems.flat(), []);
    return true;
  };
  await waitUntil(hasConverged, { what: "the replicas to converge", timeoutMs: WAIT_MS });
}

async function run(cluster: ProcessCluster): Promise<readonly string[]> {
  const clients = cluster.nodes.map(clientOf);
  try {
    for (const name of KEYSPACES) {
      await clients[0]?.admin.createKeyspace(name, { quorum: { sloppy: name === "sloppy" } });
      for (const client of clients) await untilKeyspace(client, name);
    }
    const sets = await splitAndKill(cluster, clients);
    sets.push(...(await writeUnderFaults(cluster, clients)));
    heal(cluster);
    await cluster.listening();
    for (const client of clients) await verify(client, sets);
    const final = clients.flatMap((client) => sets.map((set) => set.check(client, "all")));
    const problems = new Set((await Promise.all(final)).flat());
    const elements = sets.reduce((sum, { required }) => sum + required.size, 0);
    say(`${elements} elements of ${sets.length} sets checked through each node`);
    return [...problems, ...crashesOf(cluster)];
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

await runSuite({ success: "Every acknowledged element was kept.", seed: flags.seed }, () => {
  const shape = { nodes: Number(flags.nodes), shards: 4, verbose: flags.verbose, isProxied: true };
  return withCluster({ ...shape, args: ["--repair-interval", "1s"] }, run);
});
