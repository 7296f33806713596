/** The memory, disk space and maintenance times of a large collection, for docs/operate/sizing.md. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { KeyValueStore } from "@titan/client";
import { importFrom } from "../../checkout.js";
import { usedBytes } from "../../embedded/disk.js";
import { fixed, table } from "../../figures.js";
import { observe, pick } from "../../load.js";
import { residentBytes } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part, Stage } from "../stage.js";

const ENTRY = "packages/collections/dist/index.js";
const NAME = "{shop}orders";
const BATCH = 500;
const MIB = 2 ** 20;
const UPDATE_PAUSE_MS = 50;
const COUNT_TIMEOUT_MS = 600_000;
const INDEXES = {
  customer: { fields: ["customer", "placed"] },
  status: { fields: ["status", "placed"] },
} as const;
const PLACES = ["Three nodes", "Embedded"] as const;
const STEPS = {
  load: `Load with \`putMany\`, ${BATCH} records at a time`,
  count: "First count of nine tenths",
  index: "Build a third index",
  migration: "Add a field with a migration",
  backup: "`titan backup`",
  restore: "`titan restore` of that backup",
};

type Order = Record<"id" | "customer" | "status" | "placed" | "note", string> & { total: number };

interface Subject {
  readonly place: (typeof PLACES)[number];
  readonly db: KeyValueStore<Uint8Array>;
  /** One process for each replica. */
  readonly pids: readonly number[];
  /** Contains all replicas. */
  readonly directory: string;
  readonly backUp?: () => Promise<unknown>;
}

/** An order has about 350 bytes of JSON, and one in ten is open. */
function orderOf(number: number, customers: readonly string[]): Order {
  return {
    id: randomUUID(),
    customer: pick(customers, number),
    status: number % 10 === 9 ? "open" : "paid",
    placed: new Date(Date.UTC(2030, 0) + number * 1_000).toISOString(),
    total: number % 50_000,
    note: randomUUID().repeat(5),
  };
}

function sampleTime(stage: Stage, label: string, work: () => Promise<unknown>): Promise<void> {
  return stage.sample(label, async () => {
    const startedAt = performance.now();
    await work();
    return { seconds: (performance.now() - startedAt) / 1_000 };
  });
}

function sampleSize(
  stage: Stage,
  { place, pids, directory }: Subject,
  moment: string,
): Promise<void> {
  return stage.sample(`${place}, ${moment}`, async () => ({
    memoryMib: Math.max(...pids.map(residentBytes)) / MIB,
    diskMib: (await usedBytes(directory)) / pids.length / MIB,
  }));
}

async function measureSubject(stage: Stage, subject: Subject): Promise<void> {
  const { checkout, records } = stage.settings;
  const { db, place } = subject;
  const { openCollection, unchecked } = await importFrom(checkout, ENTRY);
  const options = { schema: unchecked<Order>(), key: "id" } as const;
  const orders = await openCollection(db, NAME, { ...options, indexes: INDEXES });
  const customers = Array.from({ length: Math.ceil(records / 100) }, () => randomUUID());
  const updatedIds: string[] = [];
  await sampleTime(stage, `${place}, load`, async () => {
    for (let first = 0; first < records; first += BATCH) {
      const length = Math.min(BATCH, records - first);
      const batch = Array.from({ length }, (_, at) => orderOf(first + at, customers));
      await orders.putMany(batch);
      updatedIds.push(pick(batch, 0).id);
    }
  });
  await sampleSize(stage, subject, "loaded");

  const update = async (sequence: number): Promise<void> => {
    await orders.patch(pick(updatedIds, sequence), { total: sequence });
    await sleep(UPDATE_PAUSE_MS);
  };
  const timeBesideUpdates = (
    step: keyof typeof STEPS,
    work: () => Promise<unknown>,
  ): Promise<void> =>
    stage.sample(`${place}, ${step}`, async () => {
      const { failures, ms } = await observe(update, 1, work);
      return { failures, seconds: ms / 1_000 };
    });
  await timeBesideUpdates("count", async () => {
    const paid = await orders.by.status.count({ prefix: ["paid"], timeoutMs: COUNT_TIMEOUT_MS });
    assert.equal(paid, records - Math.floor(records / 10));
  });
  const indexed = { ...options, indexes: { ...INDEXES, total: { fields: ["total"] } } } as const;
  await timeBesideUpdates("index", () => openCollection(db, NAME, indexed));
  const up = (order: object): object => ({ currency: "EUR", ...order });
  const migrations = [{ name: "currency", up, olderVersions: "allow" }] as const;
  await timeBesideUpdates("migration", () => openCollection(db, NAME, { ...indexed, migrations }));
  await sampleSize(stage, subject, "changed");
  if (subject.backUp !== undefined) await timeBesideUpdates("backup", subject.backUp);
}

function tableOf(stage: Stage): string {
  const sizesOf = (field: string): string[] =>
    PLACES.map((place) =>
      ["loaded", "changed"]
        .map((moment) => fixed(stage.median(`${place}, ${moment}`, field)))
        .join(" / "),
    );
  const times = Object.entries(STEPS).map(([step, title]) => [
    `${title}, s`,
    ...PLACES.map((place) => fixed(stage.median(`${place}, ${step}`, "seconds"), 1)),
  ]);
  const failures = PLACES.map((place) =>
    Object.keys(STEPS).reduce(
      (sum, step) => sum + (stage.sum(`${place}, ${step}`, "failures") || 0),
      0,
    ),
  );
  return table(
    [`${fixed(stage.settings.records)} orders`, ...PLACES],
    [
      ["Memory of a process after the load / after all changes, MiB", ...sizesOf("memoryMib")],
      ["Disk of a replica after the load / after all changes, MiB", ...sizesOf("diskMib")],
      ...times,
      ["Failed updates of the second caller", ...failures],
    ],
  );
}

export const sizing: Part = async (stage) => {
  const { checkout, records } = stage.settings;
  const { Bitcask } = await importFrom(checkout, "packages/bitcask/dist/index.js");
  const { openCollection } = await importFrom(checkout, ENTRY);
  // The store comes first, because its memory is that of this process.
  const directory = join(stage.settings.directory, "store");
  const store = stage.use(await Bitcask.open(directory, { values: "bytes" }));
  await measureSubject(stage, { place: "Embedded", db: store, pids: [process.pid], directory });
  await stage.close();

  const script = join(checkout, "apps", "cli", "bin", "titan.js");
  const backup = join(stage.settings.directory, "backup");
  const run = (command: string, { first }: Titan): Promise<unknown> =>
    promisify(execFile)(process.execPath, [script, command, backup, "--endpoint", first.address]);
  const source = await Titan.start(stage);
  await source.leaders();
  await measureSubject(stage, {
    place: "Three nodes",
    db: await source.connect(),
    pids: source.pids,
    directory: source.directory,
    backUp: () => run("backup", source),
  });
  await stage.close();

  const target = await Titan.start(stage);
  await target.leaders();
  await sampleTime(stage, "Three nodes, restore", () => run("restore", target));
  const restored = await openCollection(await target.connect(), NAME, { key: "id", build: false });
  assert.equal(await restored.count({ timeoutMs: COUNT_TIMEOUT_MS }), records);
  return tableOf(stage);
};
