/** An embedded `store` with collections in each state of a migration or an index, and queues. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { waitUntil } from "@titan/testkit";
import { z } from "zod";

const PRICES = 600;
const DAY_MS = 86_400_000;

/** Interrupts a build after its first step. */
function stop({ done, total }) {
  if (done > 0 && done < total) throw new Error("stopped");
}

async function writeDefaults(openCollection, db) {
  const users = await openCollection(db, "users", {
    schema: z.object({ id: z.number(), email: z.string(), role: z.string().default("user") }),
    key: "id",
    indexes: { email: { fields: ["email"], unique: true }, role: { fields: ["role"] } },
  });
  await users.putMany([1, 2].map((id) => ({ id, email: `${id}@example.com` })));
}

/** The migration changes its own result, so a record that gets it twice shows. */
async function writeMigrations(release, openCollection, db) {
  const up = (price) => ({ ...price, amount: price.amount * 100 });
  const isBare = !release.isFrom("0.9.0");
  const migrations = [isBare ? up : { name: "cents", up, olderVersions: "refuse" }];
  const declaration = {
    key: "id",
    indexes: { amount: { fields: ["amount"] }, shop: { fields: ["shop"] } },
  };
  for (const name of ["finished", "unbuilt", "interrupted"]) {
    const older = await openCollection(db, name, declaration);
    await older.putMany(Array.from({ length: PRICES }, (_, id) => ({ id, amount: id, shop: "a" })));
    const build = name === "finished";
    const newer = await openCollection(db, name, { ...declaration, migrations, build });
    await newer.put({ id: PRICES, amount: 100 * PRICES, shop: "a" });
    if (name === "interrupted") await assert.rejects(newer.build({ onProgress: stop }), /stopped/);
  }
}

async function writePartialIndexes(openCollection, db) {
  const email = { fields: ["email"], unique: true, where: { deletedAt: null } };
  for (const [name, build] of Object.entries({ partial: true, "partial-unbuilt": false })) {
    const plain = await openCollection(db, name, { key: "id" });
    await plain.putMany([
      { id: 1, email: "ada", deletedAt: 5 },
      { id: 2, email: "ada" },
    ]);
    const users = await openCollection(db, name, { key: "id", indexes: { email }, build });
    await users.put({ id: 3, email: "bob" });
  }
}

async function writeKeyedJobs(openQueue, db) {
  const queue = await openQueue(db, "reminders");
  const ids = {};
  for (const key of ["due", "cancelled"]) ids[key] = await queue.add(key, { key });
  ids.delayed = await queue.add("delayed", { key: "delayed", delayMs: DAY_MS });
  await queue.cancel("cancelled");
  await queue.schedule("nightly", "report", { cron: "30 2 * * *", timeZone: "Asia/Tokyo" });
  return ids;
}

/** Interrupts an index while it gains the entries of the records without an age. */
async function writeCompletingIndex(openCollection, db) {
  const open = (includeMissing, onProgress) =>
    openCollection(db, "completing", {
      key: "id",
      indexes: { city: { fields: ["city", "age"], includeMissing } },
      onProgress,
    });
  const user = (_, id) => ({ id, city: "Bern", ...(id % 2 === 0 && { age: id }) });
  await (await open(false)).putMany(Array.from({ length: PRICES }, user));
  await assert.rejects(open(true, stop), /stopped/);
}

/**
 * The schema converts an indexed field. In `derived`, a writer without it has marked a record. In
 * `unchecked`, the check of the existing records is interrupted.
 */
async function writeDerivedIndexes(openCollection, db) {
  const plain = { key: "id", indexes: { email: { fields: ["email"] } } };
  const openLowering = (name, options, onConvert) => {
    const email = z.string().transform((text) => (onConvert?.(), text.toLowerCase()));
    const schema = z.object({ id: z.number(), email });
    return openCollection(db, name, { ...plain, ...options, schema });
  };
  await (await openLowering("derived")).put({ id: 1, email: "Ada" });
  await (await openCollection(db, "derived", plain)).put({ id: 2, email: "Bob" });

  await (await openCollection(db, "unchecked", plain)).putMany([
    { id: 1, email: "ada" },
    { id: 2, email: "bob" },
  ]);
  const checking = new AbortController();
  const interrupt = () => {
    const definition = db.view({ values: "string" }).getSync("unchecked#definition");
    if (definition.includes('"unchecked":true')) checking.abort();
  };
  await assert.rejects(openLowering("unchecked", { signal: checking.signal }, interrupt));
}

/** Leaves the dead letter of a key's last job, and one that a cancellation has outdated. */
async function writeKeyedDeadLetters(openQueue, db) {
  const queue = await openQueue(db, "letters", { backoffMs: [] });
  for (const key of ["current", "outdated"]) await queue.add(key, { key });
  const stopping = new AbortController();
  const fail = () => Promise.reject(new Error("planned"));
  const working = queue.work(fail, { signal: stopping.signal, onError() {} });
  await waitUntil(async () => (await queue.stats()).dead === 2, { what: "the dead letters" });
  stopping.abort();
  await working;
  await queue.cancel("outdated");
}

/**
 * Leaves a keyed job that waits for its retry, its blocked successor, and a cancelled job whose
 * attempt lasts until `db` closes.
 */
async function startKeyedJobs(openQueue, db) {
  const queue = await openQueue(db, "started", { backoffMs: [DAY_MS / 2] });
  const started = Promise.withResolvers();
  const handler = async (job, { signal }) => {
    if (job === "first") {
      await queue.add("second", { key: "shared" });
      throw new Error("planned");
    }
    started.resolve();
    await once(signal, "abort");
    signal.throwIfAborted();
  };
  await queue.add("first", { key: "shared" });
  await queue.add("cancelled", { key: "cancelled" });
  // It rejects when `db` closes.
  const ended = queue.work(handler, { concurrency: 3, onError() {} }).catch(() => {});
  await started.promise;
  const states = async () => (await Array.fromAsync(queue.jobs())).map(({ state }) => state);
  await waitUntil(async () => (await states()).join() === "running,retrying,blocked", {
    what: "the blocked job",
  });
  await queue.cancel("cancelled");
  return { ended };
}

/** @param {import("./release.mjs").Release} release */
export async function recordCollections(release, folder) {
  const { Bitcask } = await release.load("bitcask/dist");
  const { openCollection } = await release.load("collections/dist");
  const db = await Bitcask.open(join(folder, "store"), { sync: "never" });
  const facts = { prices: PRICES + 1 };
  let worker;
  await writeDefaults(openCollection, db);
  if (release.isFrom("0.4.0")) await writeMigrations(release, openCollection, db);
  if (release.isFrom("0.8.0")) {
    await writePartialIndexes(openCollection, db);
    const { openQueue } = await release.load("collections/dist/queue");
    facts.jobIds = await writeKeyedJobs(openQueue, db);
    if (release.isFrom("0.9.0")) {
      await writeCompletingIndex(openCollection, db);
      await writeDerivedIndexes(openCollection, db);
      await writeKeyedDeadLetters(openQueue, db);
      worker = await startKeyedJobs(openQueue, db);
    }
  }
  await db.merge({ all: true });
  await db.close();
  await worker?.ended;
  return facts;
}
