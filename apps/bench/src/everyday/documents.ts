/** What a server does with 50,000 JSON documents of about 2 KiB. All figures are costs. */
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../embedded/key-space.js";
import { durationMs } from "../embedded/phases/phase.js";
import type { Store, User } from "./stores.js";

type Costs = Record<string, number>;

const DOCUMENTS = 50_000;
const LOAD_BATCH = 500;
const PUTS = 1_500;
const MS_PER_PUT = 2;
const STATUS_FILE = "/proc/self/status";

const random = new Random(1);
const keyOf = (at: number): string => `order:${(Math.imul(at, 2654435761) >>> 0).toString(16)}`;
const documents = Array.from({ length: LOAD_BATCH }, (): User => {
  const items = Array.from({ length: 20 }, () => ({
    sku: `SKU-${random.nextInt(1e6)}`,
    title: `Article number ${random.nextInt(1e4)} in blue`,
    price: random.nextInt(1e4) / 100,
    count: random.nextInt(5),
    tags: ["new"],
  }));
  const details = { email: `z${random.nextInt(1e6)}@example.org`, at: Date.now(), items };
  return { name: "Zoë Müller", visits: 0, ...details };
});

export async function loadDocuments(store: Store): Promise<Costs> {
  const ms = await durationMs(async () => {
    for (let first = 0; first < DOCUMENTS; first += LOAD_BATCH) {
      await store.load(documents.map((value, at) => ({ key: keyOf(first + at), value })));
    }
  });
  return { "Load, ms": ms };
}

export async function useDocuments(store: Store, openMs: number): Promise<Costs> {
  const costs: Costs = { "Import and open, ms": openMs };
  costs["First get of each, ms"] = await durationMs(async () => {
    for (let at = 0; at < DOCUMENTS; at += 1) {
      // The factor is a prime, so the order is a permutation.
      const key = keyOf((at * 7919) % DOCUMENTS);
      if ((await store.get(key)) === undefined) throw new Error("a key is missing");
    }
  });
  costs["Scan of all, ms"] = await durationMs(async () => {
    const rows = await (store.scan?.() ?? store.list("order:"));
    if (rows !== DOCUMENTS) throw new Error(`${rows} keys were scanned`);
  });
  if (existsSync(STATUS_FILE)) {
    const [, kibibytes] = /RssAnon:\s+(\d+)/.exec(readFileSync(STATUS_FILE, "utf8")) ?? [];
    costs["Private memory after both, MiB"] = Number(kibibytes) / 1024;
  }
  costs["Event loop busy at 500 durable puts/s, %"] = await busyPercent(store);
  return costs;
}

/** The puts arrive by the clock, as requests do, whether or not earlier ones are answered. */
async function busyPercent(store: Store): Promise<number> {
  const before = performance.eventLoopUtilization();
  const startedAt = performance.now();
  const puts: unknown[] = [];
  for (let at = 0; at < PUTS; at += 1) {
    while (performance.now() < startedAt + at * MS_PER_PUT) await sleep(1);
    puts.push(store.put(keyOf(random.nextInt(DOCUMENTS)), documents[at % LOAD_BATCH] as User));
  }
  await Promise.all(puts);
  return 100 * performance.eventLoopUtilization(before).utilization;
}
