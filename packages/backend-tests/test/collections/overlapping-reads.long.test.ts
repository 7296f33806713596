/** Reads share their round trips, without changing what the calls see or do. */
import { TitanClient } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { openCollection } from "@titan/collections";
import { TestCluster } from "@titan/node/testing";
import { expect, onTestFinished, test } from "vitest";

const OPTIONS = { key: "id", indexes: { email: { fields: ["email"], unique: true } } } as const;
const TRIP_MS = 10;

const idsUpTo = (length: number) => Array.from({ length }, (_, id) => id);

async function start() {
  const server = createTestServer({ clock: "stopped" });
  onTestFinished(() => server.close());
  const db = server.client();
  const users = await openCollection(db, "users", OPTIONS);
  await users.putMany(idsUpTo(10).map((id) => ({ id, email: id })));
  const tripsOf = async (call: () => Promise<unknown>): Promise<number> => {
    const { clock } = server.ports;
    const startMs = clock.monotonicMs();
    server.delay(TRIP_MS);
    const [endMs] = await Promise.all([
      call().then(() => clock.monotonicMs()),
      server.advance(900),
    ]);
    server.delay(0);
    return (endMs - startMs) / TRIP_MS;
  };
  return { server, db, users, tripsOf };
}

test("concurrent calls in a transaction share reads, and each sees exactly the earlier calls", async () => {
  const { db, users, tripsOf } = await start();
  const work = () =>
    db.transaction(async (tx) => {
      const own = users.in(tx);
      const results = await Promise.all([
        own.get(1),
        own.patch(1, { n: 1 }),
        own.getMany([1, 2, 20]),
        own.insert({ id: 20, email: 20 }),
        own.patch(2, { n: 2 }),
        own.get(20),
      ]);
      const [patched, inserted] = [results[1], results[3]];
      expect(results[0]).toEqual({ id: 1, email: 1 });
      expect(results[2]).toEqual([patched, { id: 2, email: 2 }, undefined]);
      expect(results[5]).toEqual(inserted);
    });
  expect(await tripsOf(work)).toBe(2);
  expect(await users.verify()).toMatchObject({ problemCount: 0, entries: 11 });
});

test("a read of a cached record still resolves after the reads that were called before it", async () => {
  const { db, users, tripsOf } = await start();
  const ended: number[] = [];
  await tripsOf(() =>
    db.transaction(async (tx) => {
      const own = users.in(tx);
      await own.get(2);
      await Promise.all([1, 2].map((id) => own.get(id).then(() => ended.push(id))));
    }),
  );
  expect(ended).toEqual([1, 2]);
});

test("a call that fails before its read has arrived can be caught", async () => {
  const { db, users, tripsOf } = await start();
  await tripsOf(() =>
    db.transaction((tx) =>
      expect(users.in(tx).insertMany([{ id: 20 }, { id: 20 }])).rejects.toThrow("twice"),
    ),
  );
});

test("replacing 2,000 small records takes ten round trips", async () => {
  const { users, tripsOf } = await start();
  const records = idsUpTo(2_000).map((id) => ({ id }));
  await users.putMany(records);
  await users.putMany([{ id: 0 }]);
  expect(await tripsOf(() => users.putMany(records))).toBe(10);
});

test("putMany reads a large record again if the node omitted it from a bulk read", async () => {
  const timeoutMs = 120_000;
  const cluster = await TestCluster.start({
    nodes: 1,
    waitTimeoutMs: timeoutMs,
    requestTimeout: timeoutMs,
  });
  onTestFinished(() => cluster.shutdown());
  let gets = 0;
  await using db = new TitanClient({
    endpoints: [cluster.endpoint("n1")],
    timeoutMs,
    interceptors: [
      ({ method }, next) => {
        if (method === "get") gets += 1;
        return next();
      },
    ],
  });
  const users = await openCollection(db, "{shop}users", OPTIONS);
  await users.put({ id: 300, email: "old", text: "x".repeat(100_000) });
  await users.putMany(idsUpTo(501).map((id) => ({ id })));
  expect(gets).toBeGreaterThan(1_000);
  expect(await users.verify()).toMatchObject({ problemCount: 0, entries: 0 });
});

test("a unique lookup sees the writes that were called before it", async () => {
  const { db, users } = await start();
  const [first, second] = [
    { id: 20, email: 20 },
    { id: 21, email: 21 },
  ];
  const results = await db.transaction((tx) => {
    const own = users.in(tx);
    return Promise.all([own.insert(first), own.insert(second), own.by.email.get(21)]);
  });
  expect(results[2]).toEqual(second);
});

test("a transaction can run more concurrent lists than the client's limit on scans", async () => {
  const { db, users } = await start();
  const pages = await db.transaction((tx) =>
    Promise.all(idsUpTo(100).map(() => users.in(tx).list({ limit: 1 }))),
  );
  expect(pages.flatMap(({ items }) => items)).toHaveLength(100);
});
