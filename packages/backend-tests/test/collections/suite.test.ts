/** One suite for `@titan/collections` on every backend. */
import { classifyError, REMOVE } from "@titan/bitcask";
import { isCollectionError, openCollection, unchecked } from "@titan/collections";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { z } from "zod";
import { BACKENDS, type Db } from "../backends.js";

const User = z.object({
  id: z.number(),
  email: z.string().nullish(),
  home: z.object({ city: z.string() }).optional(),
  age: z.number().optional(),
  tags: z.array(z.string()).optional(),
  seen: z.coerce.date().optional(),
});
const INDEXES = {
  email: { fields: ["email"], unique: true },
  place: { fields: ["home.city", "age"] },
  tag: { fields: ["tags[]"] },
  seen: { fields: ["seen"] },
} as const;

const range = (length: number) => Array.from({ length }, (_, at) => at);
const ids = ({ items }: { items: { id: number }[] }) => items.map(({ id }) => id);
const code = (name: string) => ({ code: `COLLECTION_${name}`, outcome: "not-applied" });
const CLEAN = { problemCount: 0, problems: [] };

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

describe.each(Object.entries(BACKENDS))("on the %s", (_, start) => {
  let db: Db;
  const open = () => openCollection(db, "users", { schema: User, key: "id", indexes: INDEXES });
  const bare = () => openCollection(db, "users", { key: "id" });
  const dump = async () => (await all(db.entries())).map(({ key, value }) => [key, value]);

  beforeAll(async () => {
    const backend = await start();
    db = backend.view("string");
    return backend.close;
  });
  beforeEach(async () => void (await db.deleteRange({ prefix: "" })));

  test("records are written, read, changed and deleted", async () => {
    const users = await open();
    expect(await users.insert({ id: 1, seen: "2030-01-01" })).toEqual({
      id: 1,
      seen: new Date("2030-01-01"),
    });
    await expect(users.insert({ id: 1 })).rejects.toMatchObject({ ...code("DUPLICATE"), key: 1 });
    await users.putMany([{ id: 2, age: 1 }, { id: 10 }, { id: 2, age: 2 }, { id: -3 }]);
    expect(await users.getMany([2, 5])).toEqual([{ id: 2, age: 2 }, undefined]);
    expect(await users.update(2, (old) => ({ ...old!, age: 3 }))).toEqual({ id: 2, age: 3 });
    expect(await users.update(2, () => undefined)).toEqual({ id: 2, age: 3 });
    expect(ids(await users.list())).toEqual([-3, 1, 2, 10]);
    expect(ids(await users.list({ gt: 1, reverse: true }))).toEqual([10, 2]);
    expect(await users.update(10, () => REMOVE)).toBeUndefined();
    expect([await users.delete(1), await users.delete(1), await users.count()]).toEqual([
      true,
      false,
      2,
    ]);
    expect(await users.verify()).toMatchObject({ ...CLEAN, records: 2, entries: 2 });
  });

  test("a collection's stored keys match storage format version 1", async () => {
    const users = await openCollection(db, "u", {
      key: "id",
      indexes: {
        mail: { fields: ["mail"], unique: true },
        tag: { fields: ["tags[]", "n"], includeMissing: false },
      },
    });
    await users.put({ id: "{a}#", mail: "a b", tags: [true], n: 42 });
    const id = "#s:|7Ba|7D%23";
    expect(await dump()).toEqual([
      [
        "u#definition",
        '{"format":1,"key":"id","indexes":[{"id":"mail.1","name":"mail","fields":["mail"],"unique":true,"state":"ready"},' +
          '{"id":"tag.2","name":"tag","fields":["tags[]","n"],"unique":false,"state":"ready"}],"lastIndex":2,"dropped":[]}',
      ],
      ["u#i#mail.1#s:a%20b", id],
      [`u#i#tag.2#b:true#n:b42${id}`, id],
      [`u#r${id}`, '{"id":"{a}#","mail":"a b","tags":[true],"n":42}'],
    ]);
  });

  test("indexes follow writes, and those of one field leave out missing and null values", async () => {
    const users = await open();
    await users.putMany([
      {
        id: 1,
        email: "a",
        home: { city: "Bern" },
        age: 30,
        tags: ["x", "y", "x"],
        seen: new Date(5),
      },
      { id: 2, email: null, home: { city: "Bern" }, age: 9, tags: ["y"], seen: new Date(-5) },
      { id: 3, email: null, home: { city: "Berne" }, age: 1 },
      { id: 4, home: { city: "Bern" } },
    ]);
    const { email, place, tag, seen } = users.by;
    expect([(await email.get("a"))?.id, await email.get("b"), await email.count()]).toEqual([
      1,
      undefined,
      1,
    ]);
    expect(ids(await place.list({ prefix: ["Bern"] }))).toEqual([4, 2, 1]);
    expect(ids(await place.list({ prefix: ["Bern"], gt: 9, lte: 30 }))).toEqual([1]);
    expect(ids(await place.list({ startsWith: "Ber", reverse: true }))).toEqual([3, 1, 2, 4]);
    expect([ids(await tag.list()), await tag.count()]).toEqual([[1, 2], 2]);
    expect(ids(await seen.list({ lt: new Date(0) }))).toEqual([2]);
    await users.put({ id: 1, email: "b", tags: ["z"] });
    expect([await email.get("a"), ids(await tag.list({ prefix: ["y"] }))]).toEqual([
      undefined,
      [2],
    ]);
    expect(await users.verify()).toMatchObject(CLEAN);
  });

  test("a duplicate unique value is reported and writes nothing, and one concurrent put wins", async () => {
    const users = await open();
    const claims = await Promise.allSettled(range(6).map((id) => users.put({ id, email: "a" })));
    const owner = claims.findIndex(({ status }) => status === "fulfilled");
    expect(await users.count()).toBe(1);
    const before = await dump();
    const error = await users.putMany([{ id: 8 }, { id: 9, email: "a" }]).catch((one) => one);
    expect(error).toMatchObject({ ...code("DUPLICATE"), index: "email", value: "a", key: owner });
    expect(error.message).toMatch(/"a" in the unique index "email"/);
    expect(classifyError(error)).toEqual({ kind: "duplicate", outcome: "not-applied" });
    expect(isCollectionError(error, "COLLECTION_DUPLICATE")).toBe(true);
    await expect(
      users.putMany([
        { id: 8, email: "b" },
        { id: 9, email: "b" },
      ]),
    ).rejects.toMatchObject(code("DUPLICATE"));
    expect(await dump()).toEqual(before);
    await users.put({ id: 9, email: "b" });
    await users.putMany([
      { id: 9, email: "a" },
      { id: owner, email: "b" },
    ]);
    expect((await users.by.email.get("a"))?.id).toBe(9);
  });

  test("a large putMany reports how many records it has written", async () => {
    const users = await open();
    const records = range(600).map((id) => ({ id, email: `${id % 550}` }));
    await expect(users.putMany(records)).rejects.toMatchObject({
      code: "COLLECTION_PARTLY_WRITTEN",
      outcome: "unknown",
      written: 500,
      cause: code("DUPLICATE"),
    });
    expect((await all(users.iterate())).length).toBe(500);
  });

  test("long reads let the event loop run", async () => {
    const users = await open();
    await users.putMany(range(1100).map((id) => ({ id })));
    for (const read of [() => users.count(), () => users.verify(), () => all(users.iterate())]) {
      await read();
      const order: string[] = [];
      setImmediate(() => order.push("other work"));
      await read();
      expect(order).toEqual(["other work"]);
    }
  });

  test("a cursor is valid only for the query that returned it", async () => {
    const users = await open();
    await users.putMany(range(5).map((id) => ({ id, tags: ["é#{"], age: id })));
    const query = { prefix: ["é#{"], limit: 2 } as const;
    const { cursor } = await users.by.tag.list(query);
    expect(cursor).toMatch(/^[\w-]+$/);
    await users.delete(1);
    expect(await users.by.tag.list({ ...query, limit: 3, cursor })).toMatchObject({
      items: [{ id: 2 }, { id: 3 }, { id: 4 }],
      cursor: undefined,
    });
    for (const wrong of [
      () => users.by.tag.list({ ...query, reverse: true, cursor }),
      () => users.by.tag.list({ cursor }),
      () => users.by.email.list({ ...query, cursor }),
      () => users.by.tag.list({ ...query, cursor: cursor!.slice(0, -2) }),
      () => users.list({ cursor: "%" }),
    ]) {
      await expect(wrong()).rejects.toMatchObject(code("WRONG_CURSOR"));
    }
  });

  test("pages are consistent while their range is written", async () => {
    const users = await open();
    const pair = (round: number) => [0, 1].map((id) => ({ id, home: { city: "x" }, age: round }));
    await users.putMany(pair(0));
    const state = { isDone: false };
    const writer = (async () => {
      for (let round = 1; !state.isDone && round < 100_000; round++)
        await users.putMany(pair(round));
    })();
    for (const _ of range(5)) {
      const { items } = await users.by.place.list({ prefix: ["x"] });
      expect(items).toEqual(pair(items[0]!.age!));
    }
    state.isDone = true;
    await writer;
  });

  test("collections can take part in a transaction, even if its calls overlap or fail", async () => {
    const [users, notes] = [await open(), await openCollection(db, "notes", { key: "id" })];
    const rolledBack = db.transaction(async (tx) => {
      await users.in(tx).put({ id: 1, email: "a" });
      await notes.in(tx).put({ id: 1 });
      expect((await users.in(tx).by.email.get("a"))?.id).toBe(1);
      throw new Error("abort");
    });
    await expect(rolledBack).rejects.toThrow("abort");
    expect([await users.count(), await notes.count()]).toEqual([0, 0]);
    await db.transaction(async (tx) => {
      const claims = await Promise.allSettled(
        [1, 2].map((id) => users.in(tx).put({ id, email: "a" })),
      );
      expect(claims.map(({ status }) => status)).toEqual(["fulfilled", "rejected"]);
      const birthday = () =>
        users.in(tx).update(1, async (old) => {
          await notes.in(tx).put({ id: 1 });
          return { ...old!, age: (old!.age ?? 0) + 1 };
        });
      await Promise.all(range(3).map(birthday));
    });
    expect((await users.list()).items).toEqual([{ id: 1, email: "a", age: 3 }]);
    const forgotten = db.transaction(
      (tx) =>
        void users
          .in(tx)
          .put({ id: 3 })
          .catch(() => {}),
    );
    expect(classifyError(await forgotten.catch((error) => error)).kind).toBe("transaction-misused");
    expect(await users.verify()).toMatchObject({ ...CLEAN, records: 1 });
  });

  test("calls that are not awaited commit all or nothing", async () => {
    const users = await open();
    for (const turns of range(40)) {
      const kind = await db
        .transaction(async (tx) => {
          // With these reads done, the calls take a fixed number of microtasks on every backend.
          for (const id of range(2)) await users.in(tx).delete(id);
          for (const id of range(2))
            users
              .in(tx)
              .put({ id, age: turns })
              .catch(() => {});
          for (const _ of range(turns)) await tx.getMany([]);
        })
        .catch((error) => classifyError(error).kind);
      expect([
        [undefined, 2],
        ["transaction-misused", 0],
      ]).toContainEqual([kind, await users.count()]);
    }
  });

  test("concurrent writes through two views of a transaction cannot duplicate a unique value", async () => {
    const users = await open();
    const claim = (emails: string[]) =>
      db.transaction((tx) =>
        Promise.allSettled(
          emails.map((email, id) => users.in(tx.view({ values: "json" })).put({ id, email })),
        ),
      );
    await claim(["a", "a"]).catch(() => {});
    expect(await users.verify()).toMatchObject(CLEAN);
    expect(await claim(["b", "c"])).toMatchObject([
      { status: "fulfilled" },
      { status: "fulfilled" },
    ]);
  });

  test("a collection can be opened and built within a transaction", async () => {
    await (await bare()).put({ id: 1, email: "a" });
    await db.transaction(async (tx) => (await open()).in(tx).put({ id: 2, email: "b" }));
    expect(await (await open()).by.email.count()).toBe(2);
  });

  test("a watch passes unreadable records to onError, or else ends", async () => {
    await (await bare()).putMany([{ id: 1, age: "old" }, { id: 2 }]);
    const users = await openCollection(db, "users", { schema: User, key: "id" });
    const errors: unknown[] = [];
    const keys: unknown[] = [];
    for await (const event of users.watch({
      initial: true,
      onError: (error) => errors.push(error),
    })) {
      if (event.type === "progress") break;
      keys.push(event.key);
    }
    expect([keys, errors]).toMatchObject([[2], [{ ...code("DECODE_FAILED"), key: 1 }]]);
    await expect(all(users.watch({ initial: true }))).rejects.toMatchObject(code("DECODE_FAILED"));
  });

  test("a watch yields the changes of records only", async () => {
    const users = await open();
    await users.put({ id: -1.5, email: "a" });
    await using watch = users.watch({ initial: true });
    const next = async (): Promise<unknown> => {
      const { value } = await watch.next();
      return value.type === "progress" ? next() : value;
    };
    expect(await next()).toEqual({ type: "put", key: -1.5, record: { id: -1.5, email: "a" } });
    expect((await watch.next()).value.type).toBe("progress");
    await users.delete(-1.5);
    expect(await next()).toEqual({ type: "delete", key: -1.5 });
  });

  test("an older program maintains a new index, and its update keeps unknown fields", async () => {
    const old = await openCollection(db, "users", {
      schema: User.pick({ id: true, age: true }),
      key: "id",
    });
    const users = await open();
    await users.put({ id: 1, email: "a", home: { city: "Bern" }, age: 1 });
    expect(await old.update(1, (user) => ({ ...user!, age: 2 }))).toEqual({ id: 1, age: 2 });
    expect((await users.by.place.list({ prefix: ["Bern", 2] })).items).toMatchObject([
      { email: "a" },
    ]);
    await old.delete(1);
    expect(await users.verify()).toMatchObject({ ...CLEAN, entries: 0 });
  });

  test("an index build resumes, includes concurrent writes, and serves no query until it is done", async () => {
    const old = await bare();
    await old.putMany(range(1100).map((id) => ({ id, email: `${id}` })));
    const indexes = { email: INDEXES.email };
    const users = await openCollection(db, "users", {
      schema: User,
      key: "id",
      indexes,
      build: false,
    });
    const stop = new AbortController();
    const interrupted = users.build({ signal: stop.signal, onProgress: () => stop.abort() });
    expect(classifyError(await interrupted.catch((error) => error)).kind).toBe("aborted");
    await expect(users.by.email.get("1")).rejects.toMatchObject(code("INDEX_NOT_READY"));
    await expect(users.by.email.count()).rejects.toMatchObject(code("INDEX_NOT_READY"));
    await old.putMany([
      { id: 1, email: "early" },
      { id: 1099, email: "late" },
    ]);
    const progress: unknown[] = [];
    await users.build({ onProgress: (one) => progress.push(one) });
    expect(progress).toEqual([1000, 1100].map((done) => ({ index: "email", done, total: 1100 })));
    expect((await users.by.email.get("early"))?.id).toBe(1);
    expect(await users.verify()).toMatchObject({ ...CLEAN, records: 1100, entries: 1100 });
  });

  test("building a unique index over duplicate values fails, lists examples and leaves nothing behind", async () => {
    const old = await bare();
    await old.putMany(["a", "b", "a"].map((email, id) => ({ id, email })));
    const options = { key: "id", indexes: { email: INDEXES.email } } as const;
    const failures = await Promise.allSettled(
      range(2).map(() => openCollection(db, "users", options)),
    );
    for (const failure of failures) {
      const message = expect.stringMatching(/record 2 of users .* record 0 .* "a"/);
      expect(failure).toMatchObject({ reason: { ...code("DUPLICATE"), index: "email", message } });
    }
    expect([await old.indexes(), await all(db.keys({ prefix: "users#i" }))]).toEqual([[], []]);
    await old.put({ id: 3, email: "b" });
    await old.putMany([{ id: 2 }, { id: 3, email: {} }]);
    await expect(openCollection(db, "users", options)).rejects.toMatchObject(code("NOT_INDEXABLE"));
    await old.delete(3);
    expect(await (await openCollection(db, "users", options)).by.email.count()).toBe(2);
  });

  test("an index definition can be changed only by dropping the index explicitly", async () => {
    const users = await open();
    await users.put({ id: 1, email: "a" });
    const changed = { key: "id", indexes: { email: { fields: ["email"] } } } as const;
    await expect(openCollection(db, "users", changed)).rejects.toMatchObject(
      code("DEFINITION_CHANGED"),
    );
    await expect(openCollection(db, "users", { key: "email" })).rejects.toMatchObject(
      code("DEFINITION_CHANGED"),
    );
    const old = await bare();
    expect((await old.indexes()).map(({ name }) => name)).toEqual(Object.keys(INDEXES));
    expect([await old.dropIndex("email"), await old.dropIndex("email")]).toEqual([true, false]);
    expect(await all(db.keys({ prefix: "users#i#email" }))).toEqual([]);
    await expect(users.by.email.get("a")).rejects.toMatchObject(code("INDEX_NOT_READY"));
    expect(await (await openCollection(db, "users", changed)).by.email.count()).toBe(1);
    await expect(users.by.email.get("a")).rejects.toMatchObject(code("DEFINITION_CHANGED"));
    await db.put("users#definition", '{"format":3}');
    await expect(users.put({ id: 1 })).rejects.toMatchObject(code("UNSUPPORTED"));
    await db.deleteRange({ prefix: "users#" });
    await expect(users.put({ id: 1 })).rejects.toMatchObject(code("DEFINITION_CHANGED"));
  });

  test("verify finds what raw writes have broken, and rebuild repairs it", async () => {
    const users = await open();
    await users.putMany(range(6).map((id) => ({ id, email: `${id}` })));
    await db.delete("users#r#n:a0");
    await db.put("users#r#n:a1", '{"id":1,"email":"new"}');
    await db.put("users#r#n:a2", '{"id":2,"email":"3"}');
    await db.view({ values: "bytes" }).put("users#r#n:a4", Uint8Array.of(0xff));
    await db.expire("users#r#n:a5", 600_000);
    await expect(users.by.email.get("1")).rejects.toMatchObject(code("INCONSISTENT"));
    const types = ({ problems }: { problems: readonly { type: string }[] }) =>
      problems.map(({ type }) => type).toSorted();
    const before = (await all(db.keys())).join();
    expect(types(await users.verify())).toEqual([
      "duplicate",
      "expiring-key",
      "invalid-record",
      "missing-entry",
      ...range(6).map(() => "stale-entry"),
    ]);
    expect((await all(db.keys())).join()).toBe(before);
    const report = await users.rebuild();
    expect([report.repaired, types(report)]).toEqual([8, ["duplicate", "invalid-record"]]);
    await Promise.all([users.delete(2), users.delete(4)]);
    expect(await users.verify()).toMatchObject(CLEAN);
    expect(ids(await users.by.email.list())).toEqual([3, 5, 1]);
  });

  test("bad input is refused and writes nothing", async () => {
    const [users, loose] = [await open(), await bare()];
    await users.put({ id: 1 });
    const before = await dump();
    for (const record of [
      { email: "a" },
      { id: true },
      { id: 2, email: ["a"] },
      { id: 2, tags: "a" },
      { id: 2, email: "x".repeat(2000) },
    ]) {
      await expect(loose.put(record)).rejects.toMatchObject(code("NOT_INDEXABLE"));
    }
    await expect(users.update(1, () => ({ id: 2 }))).rejects.toMatchObject(code("KEY_CHANGED"));
    const strict = await openCollection(db, "users", {
      schema: z.object({ id: z.number(), at: z.instanceof(URL) }),
      key: "id",
    });
    for (const [call, message] of [
      [() => users.put({ id: "2" } as never), "id:"],
      [() => strict.put({ id: 2, at: new URL("a:b") }), "would not read back"],
      [
        () => loose.putMany([{ id: 2 }, { id: 3, a: [new Set()] }]),
        "records[1]: a[0]: JSON cannot represent Set",
      ],
      [() => users.put({ id: 2 }, { ttlMs: 5 } as never), '"ttlMs"'],
      [() => users.update(1, (old) => void (old!.age = 1)), "did not return it"],
      [() => users.by.place.list({ prefix: "Bern" } as never), "startsWith"],
      [() => users.by.email.list({ prefix: ["a"], gt: "b" } as never), "all fields"],
      [() => openCollection(db, "a{b}", { key: "id" }), "name"],
    ] as const) {
      await expect(call()).rejects.toMatchObject({
        name: "TypeError",
        message: expect.stringContaining(message),
      });
    }
    await expect(strict.get(1)).rejects.toMatchObject(code("DECODE_FAILED"));
    expect(await dump()).toEqual(before);
  });

  test("put copies its record, so mutating the record afterwards has no effect", async () => {
    const notes = await openCollection(db, "notes", {
      schema: unchecked<{ id: number; tags: string[] }>(),
      key: "id",
      indexes: { tag: { fields: ["tags[]"] } },
    });
    const note = { id: 1, tags: ["a"] };
    const written = notes.put(note);
    note.tags[0] = "b";
    await written;
    expect((await notes.by.tag.list({ prefix: ["a"] })).items).toEqual([{ id: 1, tags: ["a"] }]);
  });
});
