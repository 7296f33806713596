/**
 * Real nodes behind proxies, clients that record what they are told, and everything that can befall nodes and networks.
 * Then all is healed, every key is read through every node, and the history is checked.
 *
 * The seed decides what is done to whom; how the processes meet it, it does not.
 */
import { parseArgs } from "node:util";
import { TitanClient } from "@titan/client";
import { Consistency, KvServiceDefinition } from "@titan/proto";
import { SeededRandom } from "@titan/raft/testing";
import {
  checkHistory,
  History,
  type ProcessCluster,
  renderCounterexample,
  waitUntil,
} from "@titan/testkit";
import { createChannel, createClient } from "nice-grpc";
import {
  crashesOf,
  describe,
  heal,
  placementOf,
  runSuite,
  SEED_FLAG,
  say,
  withCluster,
} from "../harness/suite.js";
import { Clients, type Read } from "./clients.js";
import { type Deeds, Nemesis } from "./nemesis.js";

const { values: flags } = parseArgs({
  options: {
    minutes: { type: "string", default: "5" },
    seed: SEED_FLAG,
    nodes: { type: "string", default: "3" },
    clients: { type: "string", default: "12" },
    keys: { type: "string", default: "6" },
    shards: { type: "string", default: "4" },
    // Reads from any replica, checked as if they were linearizable: the check has to fail.
    "stale-reads": { type: "boolean", default: false },
    // Prints what the nodes said.
    verbose: { type: "boolean", default: false },
  },
});

const HEAL_TIMEOUT_MS = 120_000;
const STALE_CALL_MS = 1_000;

interface Report {
  readonly problems: readonly string[];
  readonly violations: readonly string[];
  readonly summary: string;
}

/** Reads from whichever replica, however old. */
function staleReader(addresses: readonly string[], random: SeededRandom): Read {
  const clients = addresses.map((address) =>
    createClient(KvServiceDefinition, createChannel(address)),
  );
  return async (key) => {
    const { found, value } = await random.pick(clients).get(
      {
        key: Buffer.from(key),
        read: { consistency: Consistency.STALE, maxStalenessMs: 0, atLeast: [] },
      },
      { signal: AbortSignal.timeout(STALE_CALL_MS) },
    );
    return found ? Buffer.from(value).toString() : undefined;
  };
}

async function untilServing(cluster: ProcessCluster, keys: readonly string[]): Promise<void> {
  for (const { id, address } of cluster.nodes) {
    const client = new TitanClient({ endpoints: [address], discovery: false, timeoutMs: 2_000 });
    for (const key of keys) {
      await waitUntil(
        async () => {
          await client.get(key);
          return true;
        },
        { what: `${key} to be readable through ${id}`, timeoutMs: HEAL_TIMEOUT_MS },
      );
    }
    await client.close();
  }
}

async function run(cluster: ProcessCluster): Promise<Report> {
  const seed = Number(flags.seed);
  const addresses = cluster.nodes.map(({ address }) => address);
  const history = new History();
  const random = new SeededRandom(seed, 1);
  const stale = flags["stale-reads"]
    ? staleReader(addresses, new SeededRandom(seed, 2))
    : undefined;
  const clients = new Clients({
    addresses,
    clients: Number(flags.clients),
    keys: Number(flags.keys),
    random,
    history,
    ...(stale !== undefined && { read: stale }),
  });
  try {
    await untilServing(cluster, clients.all);
    say(`${addresses.length} nodes serve; chaos for ${flags.minutes} minutes`);
    const nemesis = new Nemesis(cluster, new SeededRandom(seed, 3));
    const running = clients.run();
    const beginMs = performance.now();
    await nemesis.runUntil(beginMs + Number(flags.minutes) * 60_000);
    heal(cluster);
    await untilServing(cluster, clients.all);
    clients.stop();
    await running;
    const seconds = (performance.now() - beginMs) / 1000;
    const found = await clients.readAll();
    return check({ cluster, clients, history, found, deeds: nemesis.done, seconds });
  } finally {
    await clients.close();
  }
}

function check(run: {
  readonly cluster: ProcessCluster;
  readonly clients: Clients;
  readonly history: History;
  readonly found: ReadonlySet<string>;
  readonly deeds: Deeds;
  readonly seconds: number;
}): Report {
  const { cluster, clients, history, found, deeds, seconds } = run;
  const { ledger } = clients;
  const lost = [...ledger.acknowledged].filter((key) => !found.has(key));
  const ghosts = [...ledger.notApplied].filter((key) => found.has(key));
  const beganMs = performance.now();
  const verdict = checkHistory(history.operations());
  const checkedMs = performance.now() - beganMs;
  const { answered, notApplied, unknown } = history.counts;
  const problems = [
    ...someOf(lost, "acknowledged and gone"),
    ...someOf(ghosts, "refused as not applied and there all the same"),
    ...verdict.undecided.map(
      (key) => `undecided: the history of ${key} has too many possibilities`,
    ),
    ...crashesOf(cluster),
    ...[...new Set(clients.strange.map(describe))].map((error) => `strange error: ${error}`),
  ];
  const what = Object.entries(deeds).map(([name, count]) => `${count} × ${name}`);
  const summary =
    `${answered} calls answered in ${seconds.toFixed(0)} s, ${notApplied} not applied, ${unknown} unknown; ` +
    `${ledger.acknowledged.size} keys written once, ${ledger.unknown.size} of them unknown; ${what.join(", ")}. ` +
    `${verdict.operations} operations on ${verdict.keys} keys checked in ${checkedMs.toFixed(0)} ms.`;
  return { problems, violations: verdict.violations.map(renderCounterexample), summary };
}

function someOf(keys: readonly string[], what: string): readonly string[] {
  return keys.length === 0 ? [] : [`${keys.length} keys ${what}, such as ${keys[0]}`];
}

const isStale = flags["stale-reads"];
const success = isStale ? "Stale reads were detected, as expected." : "Linearizable, nothing lost.";
await runSuite({ success, seed: flags.seed }, async () => {
  const { shards, verbose } = flags;
  const placement = placementOf(flags.seed);
  const shape = { nodes: Number(flags.nodes), placement, shards, verbose, isProxied: true };
  const { problems, violations, summary } = await withCluster(shape, run);
  say(summary);
  if (!isStale) return [...problems, ...violations];
  for (const finding of [...problems, ...violations]) say(finding);
  return violations.length > 0 ? [] : ["stale reads were not detected"];
});
