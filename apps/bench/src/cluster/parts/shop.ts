/** An application on collections, on three layouts of Titan, beside MongoDB and PostgreSQL. */

import { spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fixed, table } from "../../figures.js";
import { measure, repeat } from "../../load.js";
import { type Rate, warmUp } from "../../warm-up.js";
import { Titan } from "../servers/titan.js";
import { startMongoShop } from "../shop/mongodb-shop.js";
import { startPostgresShop } from "../shop/postgresql-shop.js";
import { RECORDS_PER_LOAD, Shop } from "../shop/shop.js";
import { openTitanShop } from "../shop/titan-shop.js";
import type { Cell, Part, Stage } from "../stage.js";

const MOST_CALLERS = 32;
const LOADS_PER_SECOND = 64;
/** Lets the replicas of one store catch up before the next store is measured. */
const REST_MS = 50;
/** A new cluster has one shard. The other two layouts are those of a cluster that has grown. */
const [DEFAULT, TAGGED, UNTAGGED] = ["Titan", "16 shards, one tag", "16 shards, no tag"];
const GROWN = [TAGGED, UNTAGGED];
const PEERS = [
  { name: "MongoDB", program: "mongod", start: startMongoShop },
  { name: "PostgreSQL", program: "postgres", start: startPostgresShop },
];
const WORKS = [
  ["Get by key", "get"],
  ["Get by unique index", "lookUp"],
  ["Newest ten orders", "newest"],
  ["Insert, two indexes", "insert"],
  ["Read-modify-write", "update"],
  ["Checkout", "checkout"],
  ["Checkout, half of one product", "contendedCheckout"],
  ["Bulk load, records", "load"],
  ["Mixed", "mixed"],
] as const;
type Work = (typeof WORKS)[number][1];

async function run(shop: Shop, work: Work, callers: number, ms: number): Promise<Rate> {
  await sleep(REST_MS);
  // Titan paces its snapshots only after a burst, so the mix runs for longer.
  if (work !== "load") return measure(() => shop[work](), callers, work === "mixed" ? 3 * ms : ms);
  // A fixed amount keeps a fast store from ending up with far more data.
  const calls = Math.ceil((LOADS_PER_SECOND * ms) / 1_000);
  const start = performance.now();
  await repeat(() => shop.load(), callers, calls);
  return { opsPerSecond: (calls * RECORDS_PER_LOAD * 1_000) / (performance.now() - start) };
}

/** Returns the shops of the peers that are installed, and their versions. */
async function startPeers(stage: Stage): Promise<{ shops: Shop[]; versions: string[] }> {
  const [shops, versions]: [Shop[], string[]] = [[], []];
  for (const { name, program, start } of stage.settings.wantsPeers ? PEERS : []) {
    const { stdout, status } = spawnSync(program, ["--version"], { encoding: "utf8" });
    if (status !== 0) {
      console.error(`skipping ${name}: ${program} is not installed`);
      continue;
    }
    shops.push(new Shop(name, await start(stage, MOST_CALLERS)));
    versions.push(`${name} ${/\d+(\.\d+)+/.exec(stdout)?.[0]}`);
  }
  return { shops, versions };
}

export const shop: Part = (stage) => compare(stage, WORKS);
export const shopMix: Part = (stage) =>
  compare(
    stage,
    WORKS.filter(([, work]) => work === "mixed"),
  );

async function compare(stage: Stage, works: readonly (typeof WORKS)[number][]): Promise<string> {
  const { checkout, ms } = stage.settings;
  const peers = await startPeers(stage);
  const titan = await Titan.start(stage);
  const grown = await Titan.start(stage, ["--shards", "16"]);
  await Promise.all([titan.leaders(), grown.leaders()]);
  const shops = [
    new Shop(DEFAULT, await openTitanShop(checkout, await titan.connect(), "")),
    new Shop(TAGGED, await openTitanShop(checkout, await grown.connect(), "{shop}")),
    new Shop(UNTAGGED, await openTitanShop(checkout, await grown.connect(), "")),
    ...peers.shops,
  ];
  for (const one of shops) await one.fill();
  const loads = works.flatMap(([title, work]) =>
    // One caller contends with nobody.
    (work === "contendedCheckout" ? [MOST_CALLERS] : [1, MOST_CALLERS]).map((callers) => {
      const labelOf = (store: string): string => `${title}, ${callers}, ${store}`;
      // A cluster that has grown has many callers.
      const measured = shops.filter(({ name }) => callers > 1 || !GROWN.includes(name));
      return { title, work, callers, labelOf, measured };
    }),
  );
  const cells = loads.flatMap(({ work, callers, labelOf, measured }) =>
    measured.map((one): Cell => [labelOf(one.name), () => run(one, work, callers, ms)]),
  );
  for (const { work, callers, measured } of loads) {
    for (const one of measured) {
      const sample = () => run(one, work, callers, ms);
      // A warm-up of the load would give a fast store far more data.
      await (work === "load" ? sample() : warmUp(sample));
    }
  }
  await stage.interleave(cells);
  for (const one of shops) await one.checkTotals();
  const others = PEERS.map(({ name }) => name);
  const stores = [DEFAULT, TAGGED, UNTAGGED, ...others];
  const rows = loads.map(({ title, callers, labelOf }) => [
    title,
    callers,
    ...stores.map((store) => fixed(stage.median(labelOf(store)))),
    ...others.map((peer) => stage.ratio(labelOf(DEFAULT), labelOf(peer))),
  ]);
  const ratios = others.map((peer) => `Titan ÷ ${peer}`);
  const head = ["Workload", "Callers", ...stores, ...ratios];
  const notes = [`Peers: ${peers.versions.join(", ") || "none"}.`];
  const { length: shards } = await titan.leaders();
  if (shards > 1) notes.push(`The new orders made "${DEFAULT}" grow to ${shards} shards.`);
  return `${table(head, rows)}\n\n${notes.join(" ")}`;
}
