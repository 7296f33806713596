/** The waits of a write for deletions, for the owner of a value and for a held update. */
import { classifyError } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { expect, onTestFinished, test } from "vitest";
import { openCollection, unchecked } from "../src/index.js";

type Row = { id: number; slug: string; group: number };

const range = (length: number) => Array.from({ length }, (_, at) => at);
const row = (id: number, group = id, slug = `${id}`): Row => ({ id, slug, group });
const failureOf = (call: Promise<unknown>) => call.catch((error: unknown) => error);

async function open(options: { maxWaitMs?: number; maxConcurrentTransactions?: number } = {}) {
  const server = createTestServer({ clock: "stopped" });
  onTestFinished(() => server.close());
  const db = server.client(options);
  const rows = await openCollection(db, "rows", {
    schema: unchecked<Row>(),
    key: "id",
    indexes: { slug: { fields: ["slug"], unique: true }, group: { fields: ["group"] } },
  });
  await rows.putMany(range(5).map((id) => row(id)));
  let release!: () => void;
  const gate = new Promise<undefined>((resolve) => (release = () => resolve(undefined)));
  async function finish<T>(work: Promise<T>): Promise<T> {
    const state = { isDone: false };
    void failureOf(work).then(() => (state.isDone = true));
    for (await server.advance(0); !state.isDone;) await server.advance(10);
    return work;
  }
  /** Fills the places of the running deletions until `release`. */
  const holdDeletions = () =>
    Promise.all([rows.update(0, () => gate), ...range(8).map(() => rows.deleteMany({ lt: 1 }))]);
  return { server, db, rows, gate, release, finish, holdDeletions };
}

test("waiting deletions hold back only the writes of the records that they match", async () => {
  const { rows, release, finish, holdDeletions } = await open();
  const held = holdDeletions();
  const deleted = Promise.all([
    rows.by.group.deleteMany({ prefix: [1] }),
    rows.deleteMany({ filter: ({ group }) => group === 2 }),
  ]);
  const related = Promise.all([rows.insert(row(1)), rows.insert(row(8, 2, "2"))]);

  await finish(rows.putMany([row(3, 1), row(4, 2), row(9, 1)], { timeoutMs: 1_000 }));
  await finish(rows.update(3, (old) => old, { timeoutMs: 1_000 }));

  release();
  await finish(Promise.all([held, related]));
  expect(await finish(deleted)).toEqual([1, 1]);
  expect((await rows.list()).items.map(({ id }) => id)).toEqual([1, 3, 4, 8, 9]);
});

test("a transaction's writes run before or after a waiting deletion without a conflict", async () => {
  const { db, rows, release, finish, holdDeletions } = await open();
  const held = Promise.all([holdDeletions(), rows.by.group.deleteMany({ prefix: [1] })]);
  const insert = (id: number) =>
    db.transaction((tx) => rows.in(tx).insert(row(id, 1)), { maxAttempts: 1 });
  const related = insert(1);

  await finish(insert(9));

  release();
  await finish(Promise.all([held, related]));
  expect((await rows.by.group.list({ prefix: [1] })).items).toEqual([row(1), row(9, 1)]);
});

test("a timeout names the deletions that a call has waited for", async () => {
  const { rows, release, finish, holdDeletions } = await open();
  const held = Promise.all([holdDeletions(), rows.clear()]);
  const calls = [rows.put(row(1), { timeoutMs: 50 }), rows.clear({ timeoutMs: 50 })];
  expect(await finish(Promise.all(calls.map(failureOf)))).toMatchObject([
    { message: expect.stringMatching(/50 ms: it waited for an earlier deletion/) },
    { message: expect.stringMatching(/50 ms: it waited for other deletions/) },
  ]);
  release();
  await finish(held);
});

test("a write's timeoutMs includes its wait for the records that hold its unique value", async () => {
  const { server, rows, gate, release, finish } = await open();
  const { clock } = server.ports;
  const startMs = clock.monotonicMs();
  clock.schedule(600, release);
  const freed = rows.update(0, () => gate.then(() => row(0, 0, "other")));
  let runs = 0;
  const change = () => (++runs === 1 ? row(1, 1, "0") : new Promise<Row>(() => {}));

  await expect(finish(rows.update(1, change, { timeoutMs: 1_000 }))).rejects.toThrow("1000 ms");

  expect([runs, clock.monotonicMs() - startMs]).toEqual([2, 1_000]);
  await freed;
});

test("a putMany that exceeds maxWaitMs waiting for a unique value reports what it has written", async () => {
  const { rows, gate, release, finish } = await open({ maxWaitMs: 100 });
  const slow = rows.update(0, () => gate);
  const records = [...range(500).map((at) => row(10 + at)), row(9, 9, "0")];

  const error = await finish(failureOf(rows.putMany(records)));

  expect(error).toMatchObject({ code: "COLLECTION_PARTLY_WRITTEN", written: 500 });
  expect(classifyError(error).outcome).not.toBe("not-applied");
  expect(String(error)).toContain("(maxWaitMs) for earlier writes of the record that has");
  release();
  await slow;
});

test.each([
  ["records", range(3).map((id) => row(id, 7))],
  ["values", range(3).map((id) => row(10 + id, 7, `${id}`))],
])(
  "queued updates run one at a time to unblock an independent write that needs their %s",
  async (_, next) => {
    const { db, rows, gate, release, finish } = await open({ maxConcurrentTransactions: 1 });
    const events: string[] = [];
    const outer = db.transaction(async () => {
      await gate;
      await rows.putMany(next, { independent: true });
      events.push("written");
    });
    const other = rows.update(4, () => void events.push("other"));
    const updates = [0, 0, 1, 2].map((id) =>
      rows.update(id, async () => {
        events.push("start");
        await rows.get(id);
        events.push("end");
        return row(id, id, `moved ${id}`);
      }),
    );

    release();
    await finish(Promise.all([outer, other, ...updates]));

    expect(events).toEqual([...updates.flatMap(() => ["start", "end"]), "written", "other"]);
    expect((await rows.by.group.list({ prefix: [7] })).items).toEqual(next);
  },
);
