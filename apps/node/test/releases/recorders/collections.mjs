/** An embedded `store` with collections in each state of a migration, and a queue. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { z } from "zod";

const PRICES = 600;
const DAY_MS = 86_400_000;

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
  const stop = ({ done, total }) => {
    if (done > 0 && done < total) throw new Error("stopped");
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

/** @param {import("./release.mjs").Release} release */
export async function recordCollections(release, folder) {
  const { Bitcask } = await release.load("bitcask/dist");
  const { openCollection } = await release.load("collections/dist");
  const db = await Bitcask.open(join(folder, "store"), { sync: "never" });
  const facts = { prices: PRICES + 1 };
  await writeDefaults(openCollection, db);
  if (release.isFrom("0.4.0")) await writeMigrations(release, openCollection, db);
  if (release.isFrom("0.8.0")) {
    await writePartialIndexes(openCollection, db);
    const { openQueue } = await release.load("collections/dist/queue");
    facts.jobIds = await writeKeyedJobs(openQueue, db);
  }
  await db.merge({ all: true });
  await db.close();
  return facts;
}
