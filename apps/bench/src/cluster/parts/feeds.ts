/**
 * The CPU time of feeds, numbered pages, word search and their totals: embedded beside node:sqlite,
 * and on one node beside one PostgreSQL server.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { importFrom } from "../../checkout.js";
import { fixed, table } from "../../figures.js";
import { measure } from "../../load.js";
import {
  answersOf,
  articlesOf,
  type BlogStore,
  FOLLOWED,
  OFFSET,
  type Read,
} from "../blog/blog.js";
import { startPostgresBlog } from "../blog/postgresql-blog.js";
import { openSqliteBlog } from "../blog/sqlite-blog.js";
import { openTitanBlog } from "../blog/titan-blog.js";
import { hasPostgres } from "../servers/postgresql.js";
import { cpuMicros } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Cell, Figures, Part, Stage } from "../stage.js";

const BATCH = 500;
/** Each form of Titan, and its peer. */
const PAIRS = [
  ["Embedded", "node:sqlite"],
  ["One node", "PostgreSQL"],
] as const;

type Stores = Map<(typeof PAIRS)[number][number], BlogStore>;

async function openStores(stage: Stage): Promise<Stores> {
  const { checkout, directory, wantsPeers } = stage.settings;
  const { Bitcask } = await importFrom(checkout, "packages/bitcask/dist/index.js");
  const store = stage.use(await Bitcask.open(join(directory, "store"), { values: "bytes" }));
  const node = await Titan.start(stage, [], 1);
  await node.leaders();
  const onNode = await openTitanBlog(checkout, await node.connect());
  const stores: Stores = new Map();
  stores.set("One node", { ...onNode, serverMicros: () => cpuMicros(node.pids) });
  stores.set("Embedded", await openTitanBlog(checkout, store));
  if (wantsPeers) stores.set("node:sqlite", openSqliteBlog(stage));
  if (wantsPeers && hasPostgres()) stores.set("PostgreSQL", await startPostgresBlog(stage));
  return stores;
}

/** Returns only the right answers, so that the articles do not burden the garbage collector. */
async function fill(stores: Stores, count: number) {
  const articles = articlesOf(count);
  for (const store of stores.values()) {
    for (let at = 0; at < count; at += BATCH) await store.load(articles.slice(at, at + BATCH));
    await store.analyze?.();
  }
  return answersOf(articles);
}

/** The CPU time of one call is that of this process and the server together. */
async function sample(store: BlogStore, read: Read, ms: number): Promise<Figures> {
  const serverMicros = (): number => store.serverMicros?.() ?? 0;
  const [serverBefore, ownBefore] = [serverMicros(), process.cpuUsage()];
  const { calls, opsPerSecond } = await measure(async () => store.reads[read](), 1, ms);
  const { user, system } = process.cpuUsage(ownBefore);
  return { opsPerSecond, cpuMicros: (user + system + serverMicros() - serverBefore) / calls };
}

export const feeds: Part = async (stage) => {
  const { records, ms } = stage.settings;
  const stores = await openStores(stage);
  const answers = await fill(stores, records);
  const workloads: [title: string, read: Read][] = [
    [`Feed of ${FOLLOWED.length} authors`, "feed"],
    [`Its total, ${fixed(answers.feedTotal)}`, "feedTotal"],
    [`Offset ${fixed(OFFSET)}`, "offset"],
    ["Two common words", "words"],
    [`Their total, ${fixed(answers.wordsTotal)}`, "wordsTotal"],
    [`Total of ${fixed(answers.total)}`, "total"],
  ];
  const cells: Cell[] = [];
  for (const [title, read] of workloads) {
    for (const [name, store] of stores) {
      assert.deepEqual(await store.reads[read](), answers[read], `${name} is wrong: ${title}`);
      cells.push([`${title}, ${name}`, () => sample(store, read, ms)]);
    }
  }
  await stage.warmUp(cells);
  await stage.interleave(cells);
  const rows = workloads.map(([title]) => [
    title,
    ...PAIRS.flat().map((name) => fixed(stage.median(`${title}, ${name}`, "cpuMicros"))),
    ...PAIRS.map(([ours, peer]) =>
      stage.ratio(`${title}, ${peer}`, `${title}, ${ours}`, "cpuMicros"),
    ),
  ]);
  const ratios = PAIRS.map(([ours, peer]) => `${peer} ÷ ${ours.toLowerCase()}`);
  return table(["CPU µs for a read", ...PAIRS.flat(), ...ratios], rows);
};
