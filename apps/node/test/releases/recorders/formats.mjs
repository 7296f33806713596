/**
 * A node after `kill -9` (`n1`), its backup (`backup`), its continuous backup (`feed`), which lacks
 * the last writes, and two embedded stores (`store` and `merged`).
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freeAddress, waitUntil } from "@titan/testkit";
import { z } from "zod";

async function writeCollection({ openCollection }, db) {
  const users = await openCollection(db, "users", {
    schema: z.object({ id: z.number(), email: z.string(), tags: z.array(z.string()) }),
    key: "id",
    indexes: { email: { fields: ["email"], unique: true }, tag: { fields: ["tags[]", "email"] } },
  });
  for (const id of [1, 2, 3]) await users.put({ id, email: `${id}@example.com`, tags: ["a", "b"] });
  await users.update(2, (user) => ({ ...user, tags: ["b"] }));
  await users.delete(3);
}

/** Writes a collection in which one record still lacks its migration, and tuple keys. */
async function writeMigrationsAndTuples({ openCollection, encodeKey }, db) {
  const older = await openCollection(db, "{app}notes", { key: "id" });
  await older.put({ id: 1, name: "Tea", due: 5 });
  const up = ({ name, ...note }) => ({ title: name, ...note });
  await openCollection(db, "{app}notes", {
    key: "id",
    migrations: [{ name: "title", up, olderVersions: "allow" }],
    indexes: {
      title: { fields: ["title"], unique: true, ignoreCase: true },
      due: { fields: ["due"], includeMissing: true },
    },
  });
  await older.put({ id: 2, name: "Coffee" });
  for (const part of [true, -42, 0.5, 10, "a #{b}/é", new Date(86_400_000)])
    await db.put(encodeKey(["tuple", part, 1]), JSON.stringify(part));
}

/** Writes a collection whose migration refuses older versions. */
async function writeNamedMigration({ openCollection }, db) {
  const older = await openCollection(db, "prices", { key: "id" });
  await older.put({ id: 1, amount: 4 });
  const up = (price) => ({ ...price, amount: price.amount * 100 });
  await openCollection(db, "prices", {
    key: "id",
    migrations: [{ name: "cents", up, olderVersions: "refuse" }],
  });
}

/** Writes a queue with a dead letter, a job that is due and a delayed job. */
async function writeQueue({ openQueue }, db) {
  const mails = await openQueue(db, "mails", { backoffMs: [] });
  await mails.add({ to: "dead" });
  const stop = new AbortController();
  const fail = () => {
    stop.abort();
    throw new Error("no such mailbox");
  };
  await mails.work(fail, { signal: stop.signal, onError() {} });
  await mails.add({ to: "due" });
  await mails.add({ to: "delayed" }, { delayMs: 86_400_000 });
}

/**
 * Starts the last attempts of a queue's jobs, which never end, so that closing `db` interrupts them.
 * A job's key records whether it ran beside others.
 */
async function startLastAttempts({ openQueue }, db, name, jobs) {
  const queue = await openQueue(db, name, { backoffMs: [0], leaseMs: 1_000 });
  for (const job of jobs) await queue.add(job);
  let running = 0;
  const handler = (_job, { attempt, signal }) => {
    if (attempt === 1) throw new Error("planned");
    running += 1;
    return once(signal, "abort").then(() => signal.throwIfAborted());
  };
  // It rejects when `db` closes.
  const ended = queue.work(handler, { concurrency: jobs.length, onError() {} }).catch(() => {});
  await waitUntil(() => running === jobs.length, { what: "the last attempts" });
  return { ended };
}

/** Interrupts the last attempts of two jobs that run together, and then of one that runs alone. */
async function writeInterruptedJobs(api, open) {
  for (const [name, jobs] of Object.entries({ together: ["a", "b"], alone: ["c"] })) {
    const db = await open();
    const { ended } = await startLastAttempts(api, db, name, jobs);
    await db.close();
    await ended;
  }
}

/** Merges between deletions, so that the manifest records which tombstones its files need. */
async function writeMergedStore({ Bitcask }, directory) {
  const db = await Bitcask.open(directory, { dataFileMaxBytes: 4_096 });
  for (let number = 0; number < 100; number++) await db.put(`lasting/${number}`, "x".repeat(100));
  await db.delete("lasting/0");
  await db.merge({ all: true });
  // Only its tombstone hides this value, which stays in a merged file.
  await db.delete("lasting/50");
  await db.close();
}

async function writeLibraryData(api, open) {
  await writeInterruptedJobs(api, open);
  const db = await open();
  await writeCollection(api, db);
  await writeMigrationsAndTuples(api, db);
  await writeNamedMigration(api, db);
  await writeQueue(api, db);
  await db.close();
}

async function writeBackups({ backup, followBackup }, client, folder) {
  for (const number of [1, 2, 3, 4]) await client.put(`page/${number}`, String(number));
  await client.admin.createKeyspace("carts", { quorum: true });
  const carts = client.keyspace("carts");
  await carts.put("base", "in the base");
  await backup(client, join(folder, "backup"));

  const stop = new AbortController();
  await followBackup(client, join(folder, "feed"), {
    intervalMs: 100,
    spoolBytes: 0,
    signal: stop.signal,
    async onProgress({ isRestorable }) {
      if (!isRestorable || stop.signal.aborted) return;
      await client.put("delta", "in a delta");
      await carts.put("delta", "in a delta");
      stop.abort();
    },
  });

  // Only the journals have these: the log does not show what a conditional write or an expiry did.
  await carts.put("journal", "in the journal");
  await client.put("expired", "gone", { ttlMs: 1 });
  await client.cas("page/4", { expected: { value: "4" }, value: "changed" });
  const json = client.view({ values: "json" });
  await json.put("price", { net: 0.1 });
  const raise = { type: "put", key: "price", value: { net: 0.2 } };
  await json.txn({ if: [{ key: "price", value: { net: 0.1 } }], then: [raise] });
}

async function writeOverHttp(address) {
  const { session } = await (
    await fetch(`http://${address}/v1/sessions`, { method: "POST" })
  ).json();
  const headers = { "Idempotency-Key": `${session}:1`, "If-None-Match": "*" };
  const written = await fetch(`http://${address}/v1/kv/order`, {
    method: "PUT",
    headers,
    body: "paid",
  });
  assert.equal(written.status, 200);
  const answer = await written.json();
  const { cursor } = await (await fetch(`http://${address}/v1/kv?prefix=page/&limit=2`)).json();
  return { session, answer, cursor };
}

/** @param {import("./release.mjs").Release} release */
export async function recordFormats(release, folder) {
  const entries = [
    "bitcask/dist",
    "client/dist/backup",
    "collections/dist",
    "collections/dist/queue",
  ];
  const [{ Bitcask, encodeKey }, ...others] = await Promise.all(
    entries.map((entry) => release.load(entry)),
  );
  const api = Object.assign({ Bitcask, encodeKey }, ...others);
  await writeMergedStore(api, join(folder, "merged"));
  await writeLibraryData(api, () => Bitcask.open(join(folder, "store")));

  const address = await freeAddress();
  const flags = ["--shards=2", `--api-addr=${address}`];
  const { node, endpoints } = await release.startAlone(folder, "n1", flags);
  await writeLibraryData(api, () => release.connect(endpoints));
  const client = await release.connect(endpoints);
  await writeBackups(api, client, folder);
  const facts = await writeOverHttp(address);
  // Long enough for the shards to write their stores, so that a start does not replay these writes.
  await sleep(3_000);
  await client.close();
  await node.kill();
  return facts;
}
