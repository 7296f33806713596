/** The SDK skips reads that the commit validates. A wrong guess never reaches the caller. */
import { createTestServer } from "@titan/client/testing";
import { expect, onTestFinished, test } from "vitest";
import { openCollection } from "../src/index.js";

const EMAIL = { email: { fields: ["email"], unique: true } } as const;

async function start() {
  const server = createTestServer({ clock: "stopped" });
  onTestFinished(() => server.close());
  const methods: string[] = [];
  const db = server.client({
    interceptors: [
      (call, next) => {
        methods.push(call.method);
        return next();
      },
    ],
  });
  const users = await openCollection(db, "users", { key: "id", indexes: EMAIL });
  await users.insert({ id: 1, email: "ada" });
  const sent = async (call: () => Promise<unknown>) => {
    methods.length = 0;
    await call();
    return [...methods];
  };
  return { server, db, users, sent };
}

test("an insert takes one request, and an update takes two", async () => {
  const { server, db, users, sent } = await start();
  expect(await sent(() => users.insert({ id: 2, email: "bob" }))).toEqual(["commit"]);
  const inTransaction = () => db.transaction((tx) => users.in(tx).insert({ id: 3 }));
  expect(await sent(inTransaction)).toEqual(["get", "commit"]);
  expect(await sent(() => users.update(2, (old) => ({ ...old, n: 1 })))).toEqual(["get", "commit"]);
  await server.advance(1_000);
  expect(await sent(() => users.insert({ id: 4 }))).toEqual(["get", "commit"]);
});

test("an existing key or unique value fails a write before the transaction's callback continues", async () => {
  const { db, users } = await start();
  const duplicate = { code: "COLLECTION_DUPLICATE" };
  await expect(users.insert({ id: 1, email: "new" })).rejects.toMatchObject(duplicate);
  await expect(users.put({ id: 2, email: "ada" })).rejects.toMatchObject(duplicate);
  let continued = 0;
  for (const user of [{ id: 1 }, { id: 2, email: "ada" }]) {
    const failing = db.transaction((tx) =>
      users
        .in(tx)
        .insert(user)
        .then(() => ++continued),
    );
    await expect(failing).rejects.toMatchObject(duplicate);
  }
  expect(continued).toBe(0);
  expect((await users.list()).items).toEqual([{ id: 1, email: "ada" }]);
});

test("inserting an oversized record under an existing key reports the duplicate, not the size", async () => {
  const { users } = await start();
  const large = { id: 1, text: "x".repeat(2 ** 20) };
  await expect(users.insert(large)).rejects.toMatchObject({ code: "COLLECTION_DUPLICATE" });
  await expect(users.insert({ ...large, id: 2 })).rejects.toMatchObject({ outcome: "not-applied" });
});

test("a transaction with maxAttempts: 1 succeeds although the cached definition is outdated", async () => {
  const { server, db, users } = await start();
  await openCollection(server.client(), "users", {
    key: "id",
    indexes: { age: { fields: ["age"] } },
  });
  const once = db.transaction((tx) => users.in(tx).insert({ id: 2 }), { maxAttempts: 1 });
  expect(await once).toEqual({ id: 2 });
});

test("a write that uses a cached definition still maintains an index that another client has added", async () => {
  const { server, users } = await start();
  const indexes = { ...EMAIL, age: { fields: ["age"] } } as const;
  const newer = await openCollection(server.client(), "users", { key: "id", indexes });
  await users.insert({ id: 2, age: 30 });
  expect(await newer.by.age.count()).toBe(1);
});

test("putMany skips its read request until it encounters an existing record", async () => {
  const { users, sent } = await start();
  await users.putMany([{ id: 2 }]);
  expect(await sent(() => users.putMany([{ id: 3 }]))).toEqual(["commit"]);
  await users.putMany([{ id: 1, email: "grace" }]);
  expect(await sent(() => users.putMany([{ id: 3, n: 1 }]))).toEqual(["get", "commit"]);
  expect(await users.verify()).toMatchObject({ problemCount: 0, entries: 1 });
});
