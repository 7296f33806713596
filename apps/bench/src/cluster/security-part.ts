/** What TLS and access control cost: two clusters of Titan and two of etcd, asked in turn. */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { ProcessCluster, TestAuthority, type TestNodeFiles } from "@titan/testkit";
import { type Measurement, measure, median } from "../closed-loop.js";
import { buildEtcdLoad } from "./etcd-load.js";
import { EtcdMembers } from "./etcd-members.js";
import { keyAt, VALUE } from "./keys.js";
import type { Part } from "./part.js";
import { figures, rateOf, table, verdict } from "./table.js";
import { SCRIPT } from "./titan-nodes.js";

const WORKS = (["put", "get"] as const).flatMap((operation) =>
  [1, 64, 256].map((callers) => ({ operation, callers })),
);
/** Six nodes on few cores take long to compile their hot code. */
const WARM_UP_MS = 5_000;
/** Puts come first, so that the gets find their keys, as they do when they are measured. */
const WARM_UP = WORKS.toSorted((a, b) => b.callers - a.callers);
const ETCD_TURN_MS = 500;
/** Short turns let both clusters of Titan meet the same drift in the machine's speed. */
const TURNS = 8;
const LEAST_RATIO = 0.85;

type Work = (typeof WORKS)[number];

interface Store {
  run(work: Work, ms: number): Promise<Measurement | undefined>;
  close(): Promise<void>;
}

async function startTitan(directory: string, files?: TestNodeFiles): Promise<Store> {
  const tokenFile = `${directory}.token`;
  const config = `${directory}.json`;
  await writeFile(tokenFile, randomBytes(32).toString("hex"), { mode: 0o600 });
  await writeFile(config, JSON.stringify(files ? { ...files, rootTokenFile: tokenFile } : {}));
  const args = ["--config", config];
  const cluster = await ProcessCluster.start({ script: SCRIPT, directory, nodes: 3, args });
  await cluster.listening();
  const endpoints = cluster.nodes.map(({ address }) => address);
  const credentials = files && (await createUser(endpoints, files.tlsCaFile, tokenFile));
  const client = new TitanClient({ endpoints, values: "bytes", timeoutMs: 30_000, ...credentials });
  const calls = {
    put: (sequence: number) => client.put(keyAt(sequence), VALUE),
    get: (sequence: number) => client.get(keyAt(sequence)),
  };
  return {
    run: ({ operation, callers }, ms) => measure(calls[operation], callers, ms),
    close: () => client.close().then(() => cluster.close()),
  };
}

/** An administrator would skip the check of each key, so the load runs as an ordinary user. */
async function createUser(endpoints: string[], caFile: string, tokenFile: string) {
  const tls = { caFile };
  const root = new TitanClient({ endpoints, tls, tokenFile, timeoutMs: 30_000 });
  await root.access.grantRole("bench", [
    { permission: "read", prefix: "key" },
    { permission: "write", prefix: "key" },
  ]);
  await root.access.createUser("bench", { roles: ["bench"] });
  const { token } = await root.access.createToken("bench");
  await root.close();
  return { tls, token };
}

async function startEtcd(directory: string, files?: TestNodeFiles): Promise<Store> {
  const etcd = await EtcdMembers.start(directory, files);
  const flags = files ? ["-ca", files.tlsCaFile, "-user", etcd.enableAccessControl("key")] : [];
  const run = buildEtcdLoad(
    directory,
    etcd.members.map(({ address }) => address),
    flags,
  );
  return {
    run: async (work, ms) => run?.({ ...work, seconds: ms / 1_000, valueBytes: VALUE.length }),
    close: () => etcd.close(),
  };
}

/** @returns the measurements of each store, which take turns in alternating order */
async function inTurns(
  stores: readonly Store[],
  work: Work,
  turns: number,
  ms: number,
): Promise<Measurement[][]> {
  const found = new Map(stores.map((store) => [store, [] as Measurement[]]));
  for (let turn = 0; turn < turns; turn += 1) {
    for (const store of turn % 2 === 0 ? stores : stores.toReversed()) {
      const one = await store.run(work, ms);
      if (one !== undefined) found.get(store)?.push(one);
    }
  }
  return [...found.values()];
}

function row({ operation, callers }: Work, found: readonly Measurement[][]): string[] {
  const [open = [], secured = [], etcdOpen = [], etcdSecured = []] = found;
  const kept = median(
    secured.map((one, turn) => one.opsPerSecond / (open[turn]?.opsPerSecond ?? Number.NaN)),
  );
  return [
    operation,
    String(callers),
    ...[open, secured, etcdOpen, etcdSecured].map((all) => (all.length > 0 ? figures(all) : "–")),
    `${kept.toFixed(2)}, ${verdict(kept >= LEAST_RATIO)}`,
    etcdSecured.length > 0 ? (rateOf(secured) / rateOf(etcdSecured)).toFixed(2) : "–",
  ];
}

export const securityPart: Part = async ({ directory, rounds, seconds, hasEtcd, log }) => {
  const files = await (await TestAuthority.create(directory)).node();
  const titan: Store[] = [];
  const etcd: Store[] = [];
  const rows: string[][] = [];
  try {
    for (const [at, tls] of [undefined, files].entries()) {
      titan.push(await startTitan(join(directory, `titan-${at}`), tls));
      if (hasEtcd) etcd.push(await startEtcd(join(directory, `etcd-${at}`), tls));
    }
    for (const work of WARM_UP) await inTurns(titan, work, 1, WARM_UP_MS);
    for (const work of WORKS) {
      const ours = await inTurns(titan, work, rounds * TURNS, (seconds * 1_000) / TURNS);
      rows.push(row(work, [...ours, ...(await inTurns(etcd, work, rounds, ETCD_TURN_MS))]));
      log(`security: ${rows.at(-1)?.join(" | ")}`);
    }
  } finally {
    await Promise.all([...titan, ...etcd].map((store) => store.close()));
  }
  const stores = ["Titan", "Titan, secured", "etcd", "etcd, secured"];
  const ratios = [`Titan: secured by open, ≥ ${LEAST_RATIO}`, "secured: Titan by etcd"];
  return `Calls per second (p50 / p99 ms) by \`@titan/client\` and by etcd's Go client; ${VALUE.length}-byte values.
Secured: TLS to clients, mutual TLS between nodes, and the token of a user whose role covers one prefix.
Titan's two clusters take ${rounds * TURNS} turns each; their ratio is the median over these pairs.
etcd's take ${rounds} turns of ${ETCD_TURN_MS} ms.

${table(["work", "callers", ...stores, ...ratios], rows)}`;
};
