/** What `update` stores under a schema that reads something other than the stored value. */
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { createTestServer } from "@titan/client/testing";
import * as v from "valibot";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";

// oxlint-disable-next-line typescript/no-explicit-any
type Data = any;
type Change = (old: Data) => unknown;

async function openStore() {
  const db = await Bitcask.open("/db", { ports: { fileSystem: new MemoryFileSystem() } });
  onTestFinished(() => db.close());
  return db;
}

function connect() {
  const server = createTestServer();
  const client = server.client();
  onTestFinished(() => client.close().then(() => server.close()));
  return client;
}

const inView = (open: () => Data) => async (schema: Data, stored: object, change: Change) => {
  const db = await open();
  await db.view({ values: "json" }).put("k", stored);
  const result = await db.view({ values: schema }).update("k", change);
  expect(await db.view({ values: schema }).get("k")).toEqual(result);
  return db.view({ values: "json" }).get("k");
};

async function inCollection(schema: Data, stored: object, change: Change): Promise<Data> {
  const db = await openStore();
  const bare = await openCollection(db, "things", { key: "id" });
  await bare.put(stored);
  const things: Data = await openCollection(db, "things", { key: "id", schema } as Data);
  const result = await things.update(1, change);
  expect(await things.get(1)).toEqual(result);
  return bare.get(1);
}

const role = z.enum(["user", "admin"]).catch("user");
const lower = z.string().toLowerCase();
const known = z.array(z.string()).transform((tags) => tags.filter((tag) => tag !== "new"));
const pair = v.tuple([v.number(), v.number()]);
const isoDate = z.codec(z.iso.datetime(), z.date(), {
  decode: (text) => new Date(text),
  encode: (date) => date.toISOString(),
});
const member = z.object({ name: z.string(), role, n: z.number() });
const ada = { name: "ada", role: "owner", n: 1 };
const bob = { name: "bob", role: "user", n: 1 };
const renaming = z.preprocess(
  ({ old, ...rest }: Data) => (old === undefined ? rest : { ...rest, now: old }),
  z.object({ now: z.string(), n: z.number() }),
);
const recordOf = (a: Data) =>
  a["~standard"].vendor === "zod"
    ? z.object({ id: z.number(), n: z.number(), a })
    : v.object({ id: v.number(), n: v.number(), a });

/** The schema of a field, and a stored value that it reads differently. */
const UNTOUCHED: [string, unknown, unknown][] = [
  ["catch", role, "owner"],
  ["fallback", v.fallback(v.picklist(["user"]), "user"), "owner"],
  ["a caught object", member.catch(bob as Data), { name: 1, more: [2] }],
  ["a caught array", z.array(z.number()).catch([]), [1, "2"]],
  ["a tuple", pair, [1, 2, 3]],
  [
    "nested tuples",
    v.array(pair),
    [
      [1, 2, 3],
      [1, 2],
    ],
  ],
  ["equal fallbacks", z.array(role), ["owner", "user", "guest"]],
  ["a transform", lower, "Ada"],
  [
    "a transform that acts as a fallback",
    z.string().transform((text) => (text === "a" ? text : "b")),
    "c",
  ],
  ["a coercion", z.coerce.date(), "2030-01-05"],
  ["a filter", known, ["new", "a", "new"]],
  ["sorting", z.array(z.number()).transform((all) => all.toSorted((a, b) => a - b)), [2, 1]],
];

/** The schema of a field, its stored value, a change of it, and what is stored then. */
const CHANGED: [string, unknown, unknown, Change, unknown][] = [
  [
    "a value that is converted together with another",
    z
      .object({ unit: z.string(), size: z.number() })
      .transform(({ unit, size }) => ({ unit: "m", size: unit === "cm" ? size / 100 : size })),
    { unit: "cm", size: 150, x: 1 },
    (a) => ({ ...a, size: 2 }),
    { unit: "m", size: 2, x: 1 },
  ],
  [
    "an array without duplicates",
    z.array(z.string()).transform((all) => [...new Set(all)]),
    ["a", "a", "b"],
    () => ["b"],
    ["b"],
  ],
  [
    "an item of a sorted array whose items gain a default",
    z
      .array(z.object({ n: z.number(), on: z.boolean().default(false) }))
      .transform((all) => all.toSorted((a, b) => a.n - b.n)),
    [
      { n: 2, x: 2 },
      { n: 1, x: 1 },
    ],
    ([a, b]) => [Object.assign(a, { on: true }), b],
    [
      { n: 1, on: true, x: 1 },
      { n: 2, on: false, x: 2 },
    ],
  ],
  ["a fallback", role, "owner", () => "admin", "admin"],
  ["a tuple", pair, [1, 2, 3], ([a]) => [a, 5], [1, 5, 3]],
  ["a filtered array", known, ["a", "new", "b"], ([, b]) => [b, "c"], ["new", "b", "c"]],
  [
    "equal items",
    z.array(role),
    ["owner", "user"],
    (all) => all.with(0, "admin"),
    ["admin", "user"],
  ],
  [
    "moved items",
    z.array(member),
    [ada, bob],
    ([a, b]) => [b, Object.assign(a, { n: 2 })],
    [bob, { ...ada, n: 2 }],
  ],
  [
    "an item without an id, if it is only transformed",
    z.array(z.object({ s: lower, n: z.number() })),
    [1, 2].map((n) => ({ s: "A", n })),
    ([a, b]) => [{ ...a, n: 3 }, b],
    [
      { s: "a", n: 3 },
      { s: "A", n: 2 },
    ],
  ],
  [
    "a renamed field",
    renaming,
    { old: "a", n: 1, x: 1 },
    (a) => ({ ...a, now: "b" }),
    { now: "b", n: 1, x: 1 },
  ],
];

describe.each([
  ["a store", inView(openStore)],
  ["a client", inView(connect)],
  ["a collection", inCollection],
])("update of %s", (_, updated) => {
  const changed = async (field: unknown, a: unknown, change: Change) =>
    (await updated(recordOf(field), { id: 1, n: 1, a }, (old) => ({ ...old, a: change(old.a) }))).a;

  test.each(UNTOUCHED)("keeps the stored value that is hidden by %s", async (_, field, a) => {
    for (const change of [
      (old: Data) => ({ ...old, n: 2 }),
      (old: Data) => Object.assign(old, { n: 2 }),
    ]) {
      expect(await updated(recordOf(field), { id: 1, n: 1, a }, change)).toEqual({
        id: 1,
        n: 2,
        a,
      });
    }
  });

  test.each(CHANGED)("changes %s", async (_, field, a, change, expected) => {
    expect(await changed(field, a, change)).toEqual(expected);
  });

  test("refuses to drop a stored value that a fallback hides, or to move it to another array item", async () => {
    const caught = changed(z.array(z.number()).catch([]), [1, "2"], () => [3]);
    await expect(caught).rejects.toThrow("a[1]: update() would drop");
    const replaced = changed(z.array(member), [ada], () => [bob]);
    await expect(replaced).rejects.toThrow("a[0]: update() would drop");
  });

  test("stores defaults for an unchanged record, but no transform's output or fallback", async () => {
    const roles = z.array(lower.pipe(z.enum(["user", "admin"])).catch("user"));
    const schema = z.object({
      id: z.number(),
      role,
      roles,
      who: member.catch(bob as Data),
      name: lower,
      unit: z.string().default("EUR"),
    });
    const stored = {
      id: 1,
      role: "owner",
      roles: ["Admin", "owner"],
      who: { name: 1 },
      name: "Ada",
      x: 1,
    };
    for (const change of [(old: Data) => old, (old: Data) => ({ ...old })]) {
      expect(await updated(schema, stored, change)).toEqual({
        ...stored,
        unit: "EUR",
      });
    }
  });

  test("stores no fallback of an optional field for an unchanged record", async () => {
    expect(await changed(z.number().max(5).catch(1).optional(), 9, (same) => same)).toBe(9);
  });

  test("stores defaults, whether or not they are assigned", async () => {
    const field = z.object({
      n: z.number(),
      news: z.boolean().default(false),
      unit: z.string().default("EUR"),
    });
    const stored = await changed(field, { n: 1 }, (a) => ({ ...a, n: 2, news: false }));
    expect(stored).toEqual({ n: 2, news: false, unit: "EUR" });
  });

  test("stores a renamed field under both its new and its old name", async () => {
    const stored = await changed(renaming, { old: "a", n: 1 }, (a) => ({ ...a, n: 2 }));
    expect(stored).toEqual({ old: "a", now: "a", n: 2 });
  });

  test("keeps the unknown fields of array items that are mutated and reordered", async () => {
    const seats = z.array(z.object({ seat: z.number(), job: z.string() }));
    const sorted = seats.transform((all) => all.toSorted((a, b) => a.job.localeCompare(b.job)));
    const stored = [
      { seat: 1, job: "a", x: 1 },
      { seat: 2, job: "b", x: 2 },
    ];
    const swapped = [
      { seat: 1, job: "b", x: 1 },
      { seat: 2, job: "a", x: 2 },
    ];
    const swap: Change = ([a, b]) => [
      Object.assign(a, { job: "b" }),
      Object.assign(b, { job: "a" }),
    ];
    expect(await changed(seats, stored, swap)).toEqual(swapped);
    expect(await changed(sorted, stored, swap)).toEqual(swapped.toReversed());
    const added = { seat: 3, job: "c" };
    const moved = await changed(seats, stored, (all) => [added, ...(swap(all) as Data).reverse()]);
    expect(moved).toEqual([added, ...swapped.toReversed()]);
  });

  test("treats an array item whose id is mutated as new, and drops its unknown fields", async () => {
    const items = z.array(z.object({ id: z.number() }));
    const replace: Change = ([item]) => [Object.assign(item, { id: 3 })];
    expect(await changed(items, [{ id: 1, x: 1 }], replace)).toEqual([{ id: 3 }]);
  });

  test("keeps the unknown fields of an item moved to another array, if that array allows them", async () => {
    const list = z.array(member);
    const lists = z.object({
      from: list,
      to: list.optional(),
      strict: z.array(member.strict()).optional(),
    });
    const [a, b] = [
      { ...ada, x: 1 },
      { ...bob, x: 2 },
    ];
    const move: Change = ({ from, to = [] }) => ({ from: [bob], to: [...to, ...from] });
    for (const to of [undefined, [], [b]]) {
      expect(await changed(lists, { from: [a], to }, move)).toEqual({
        from: [bob],
        to: [...(to ?? []), a],
      });
    }
    const swap: Change = ({ from, to }) => ({ from: to, to: from });
    expect(await changed(lists, { from: [a], to: [b] }, swap)).toEqual({ from: [b], to: [a] });
    const copy: Change = ({ from }) => ({ from, to: from });
    expect(await changed(lists, { from: [b] }, copy)).toEqual({ from: [b], to: [bob] });
    const narrow: Change = ({ from }) => ({ strict: [from.pop()], from });
    expect(await changed(lists, { from: [a, bob] }, narrow)).toEqual({ from: [a], strict: [bob] });
    await expect(changed(lists, { from: [a, b] }, narrow)).rejects.toThrow("from[1].x: ");
  });

  test("keeps filtered items if the function returns its argument", async () => {
    const tidied = async (field: unknown, a: unknown) =>
      (await updated(recordOf(field), { id: 1, n: 1, a }, (old) => old)).a;
    const tags = z.array(z.string()).transform((all) => [...new Set(all)].filter(Boolean));
    expect(await tidied(tags, ["a", ""])).toEqual(["a", ""]);
    expect(await tidied(tags, ["a", "a"])).toEqual(["a", "a"]);
    expect(await tidied(known, ["a", "new", "new"])).toEqual(["a", "new", "new"]);
    expect(await tidied(pair, [1, 2, null])).toEqual([1, 2, null]);
  });

  test("keeps the unknown fields of a nested item whose new value the schema transforms", async () => {
    const lists = z.array(z.object({ steps: z.array(z.object({ text: lower })) }));
    const stored = (text: string) => [
      {
        x: 1,
        steps: [
          { text, x: 2 },
          { text: "b", x: 3 },
        ],
      },
    ];
    const edit: Change = (all) => {
      all[0].steps[0].text = "C";
      return all;
    };
    expect(await changed(lists, stored("a"), edit)).toEqual(stored("c"));
  });

  test("keeps the unknown fields of items that are reordered and renumbered, unless they are copies", async () => {
    const ranking = z.array(z.object({ name: z.string(), rank: z.number() }));
    const stored = (...names: string[]) => names.map((name, rank) => ({ name, rank, x: name }));
    const copy: Change = ([a, b]) => [b, a].map((item, rank) => ({ ...item, rank }));
    await expect(changed(ranking, stored("a", "b"), copy)).rejects.toThrow("made in place");
    const reorder: Change = ([a, b]) => [b, a].map((item, rank) => Object.assign(item, { rank }));
    expect(await changed(ranking, stored("a", "b"), reorder)).toEqual(stored("b", "a"));
  });

  test("follows a changed copy of an item only by its ID, or if its twins are identical", async () => {
    const lines = z.array(
      z.object({ id: z.number().optional(), sku: z.string(), sent: z.boolean() }),
    );
    const send: Change = (all) => all.map((one: Data) => ({ ...one, sent: true }));
    const tea = { sku: "tea", sent: false, wrapped: true };
    const numbered = [1, 2].map((id) => ({ ...tea, id, wrapped: id }));
    for (const stored of [[tea, tea], [tea, tea, tea], numbered])
      expect(await changed(lines, stored, send)).toEqual(send(stored));
    for (const stored of [[tea], [tea, { ...tea, sku: "cake" }], [tea, { ...tea, wrapped: false }]])
      await expect(changed(lines, stored, send)).rejects.toThrow("made in place");
    const replace: Change = () => ["a", "b"].map((sku) => ({ sku, sent: false }));
    await expect(changed(lines, [tea, tea], replace)).rejects.toThrow("made in place");
  });

  test("gives no unknown field to a new item that takes the place of a twin", async () => {
    const lines = z.array(z.object({ product: z.number(), currency: z.string() }));
    const line = (product: number) => ({ product, currency: "EUR" });
    const twin = { ...line(1), discount: 50 };
    const changes: Change[] = [([first]) => [first, line(2)], () => [line(2), line(3)]];
    for (const change of changes)
      await expect(changed(lines, [twin, twin], change)).rejects.toThrow("made in place");
  });

  test("refuses to drop an unknown field that the new value would reject or show", async () => {
    const a = z.object({ kind: z.literal("a") });
    const b = z.object({ kind: z.literal("b") });
    for (const other of [b.strict(), b.extend({ x: z.number().optional() })]) {
      const switched = changed(z.union([a, other]), { kind: "a", x: 1 }, () => ({ kind: "b" }));
      await expect(switched).rejects.toThrow("a.x: update() would drop");
    }
  });

  test("gives the schema only values that were stored or returned", async () => {
    const given = new Set<unknown>();
    const field = z.unknown().transform((value) => {
      given.add(value);
      return String(value).toLowerCase();
    });
    await updated(recordOf(field), { id: 1, n: 1, a: "Ada", x: 1 }, (old) => old);
    expect(given).toEqual(new Set(["Ada", "ada"]));
  });

  test("leaves a field alone whose codec's output is also a valid input", async () => {
    const uri = z.codec(z.string(), z.string(), { decode: decodeURI, encode: encodeURI });
    const links = z.array(z.object({ uri, n: z.number() }));
    const [a, b] = ["a%2520b", "c%2520d"].map((text) => ({ uri: text, n: 1, x: text }));
    const edit: Change = ([one, two]) => [Object.assign(two, { n: 2 }), one];
    expect(await changed(links, [a, b], edit)).toEqual([{ ...b, n: 2 }, a]);
    const assign: Change = ([one, two]) => [Object.assign(one, { uri: "e%20f" }), two];
    await expect(changed(links, [a, b], assign)).rejects.toThrow("cannot be told apart");
  });

  test("treats dates, bigints and bytes as values, also as the IDs of items", async () => {
    const item = z.object({ id: z.date().or(z.bigint()), hash: z.instanceof(Uint8Array) });
    const hidden = { at: new Date(1), cents: 5n, salt: Uint8Array.of(1, 2) };
    const [a, b] = [new Date(7), 7n].map((id, n) => ({
      id,
      hash: Uint8Array.of(n, 9),
      n,
      ...hidden,
    }));
    const hash = Uint8Array.of(3);
    const edit: Change = ([one, two]) => [{ ...two, hash }, structuredClone(one)];
    expect(await changed(z.array(item), [a, b], edit)).toStrictEqual([{ ...b, hash }, a]);
  });

  test("stores generated defaults, such as the current time or a counter", async () => {
    let count = 0;
    const at = isoDate.default(() => new Date());
    const schema = recordOf(z.object({ at, serial: z.number().default(() => count++), role }));
    const { a } = await updated(schema, { id: 1, n: 1, a: { role: "owner" } }, (old) => ({
      ...old,
      n: 2,
    }));
    expect(a).toEqual({ at: expect.any(String), serial: expect.any(Number), role: "owner" });
  });

  test("keeps a date whose schema has a fallback", async () => {
    const stored = { id: 1, n: 1, a: new Date(7).toJSON() };
    const schema = recordOf(isoDate.catch(new Date(0)));
    expect(await updated(schema, stored, (old) => ({ ...old, n: 2 }))).toEqual({ ...stored, n: 2 });
  });
});

test.each([openStore, connect])(
  "update keeps a stored value that a generated fallback hides: %#",
  async (open) => {
    let count = 0;
    const serial = z.number().catch(() => ++count);
    const schema = recordOf(
      z.object({ serial, all: z.array(serial), new: z.number().default(() => ++count) }),
    );
    const stored = { id: 1, n: 1, a: { serial: "S-1", all: ["x", -1] } };
    const db: Data = await open();
    const targets = [
      [db.view({ values: "json" }), db.view({ values: schema }), "k"],
      [
        await openCollection(db, "c", { key: "id" }),
        await openCollection(db, "c", { key: "id", schema } as Data),
        1,
      ],
    ];
    for (const [bare, typed, key] of targets) {
      await (key === 1 ? bare.put(stored) : bare.put(key, stored));
      const { a } = await typed.update(key, (old: Data) => ({ ...old, n: 2 }));
      expect(await bare.get(key)).toEqual({ id: 1, n: 2, a: { ...stored.a, new: a.new } });
      await typed.update(key, (old: Data) => ({ ...old, a: { ...old.a, serial: -7 } }));
      expect((await bare.get(key)).a).toEqual({ ...stored.a, serial: -7, new: a.new });
    }
  },
);

test("update does not copy unknown fields to another array item that looks identical", async () => {
  const schema = recordOf(z.array(z.object({ sku: z.string() })));
  const dropFirst = (colors: string[], pass: Change = structuredClone) =>
    inCollection(
      schema,
      { id: 1, n: 1, a: colors.map((color) => ({ sku: "a", color })) },
      (old) => ({ ...old, a: pass(old.a.slice(1)) }),
    );
  await expect(dropFirst(["red", "blue"])).rejects.toThrow("update() would drop");
  expect((await dropFirst(["red", "red"])).a).toEqual([{ sku: "a", color: "red" }]);
  expect((await dropFirst(["red", "blue"], (same) => same)).a).toEqual([
    { sku: "a", color: "blue" },
  ]);
});

test("update stores the default of an indexed field", async () => {
  const db = await openStore();
  const schema = z.object({ id: z.number(), n: z.number(), state: z.string().default("open") });
  const indexes = { state: { fields: ["state"] } } as const;
  const tasks = await openCollection(db, "tasks", { schema, key: "id", indexes });
  await (await openCollection(db, "tasks", { key: "id" })).put({ id: 1, n: 1 });
  await tasks.update(1, (task) => task && { ...task, n: 2 });
  expect(await tasks.by.state.count({ prefix: ["open"] })).toBe(1);
});

test("update stores a transform's output in an indexed field, but no fallback", async () => {
  let count = 0;
  const db = await openStore();
  const indexes = { both: { fields: ["email", "role"] } } as const;
  const bare = await openCollection(db, "users", { key: "id", indexes });
  const serial = z.number().default(() => ++count);
  const schema = z.object({ id: z.number(), n: z.number(), email: lower, role, serial });
  const users = await openCollection(db, "users", { schema, key: "id", indexes });
  await bare.put({ id: 1, n: 1, email: "Ada@x", role: "owner" });
  await users.update(1, (user) => user && { ...user, n: 2 });
  expect(await bare.get(1)).toMatchObject({ n: 2, email: "ada@x", role: "owner" });
});

test("put reports the exception of a zod transform, and refuses null for a date", async () => {
  const url = z.string().transform((text) => new URL(text).href);
  const schema = z.object({ id: z.number(), url: url.optional(), at: isoDate.optional() });
  const links = await openCollection(await openStore(), "links", { schema, key: "id" });
  await expect(links.put({ id: 1, url: "nope" })).rejects.toMatchObject({
    message: expect.stringContaining("Invalid URL"),
    cause: { code: "ERR_INVALID_URL" },
  });
  await expect(links.put({ id: 1, at: null as never })).rejects.toThrow("at: ");
});

test("a watch resumes from its handledPosition on a client, but not on an embedded store", async () => {
  const stopped = async (db: Data) => {
    const books = await openCollection(db, "books", { key: "id" });
    await using watch = books.watch();
    await watch.next();
    await books.put({ id: 1 });
    while ((await watch.next()).value.type !== "put");
    await books.put({ id: 2 });
    return books.watch({ from: watch.handledPosition });
  };
  const keys: unknown[] = [];
  for await (const event of await stopped(connect())) {
    if (event.type === "put" && keys.push(event.key) === 2) break;
  }
  expect(keys).toEqual([1, 2]);
  const refused = stopped(await openStore()).then((watch) => watch.next());
  await expect(refused).rejects.toMatchObject({ code: "BITCASK_COMPACTED" });
});

test.each([openStore, connect])(
  "update keeps an untouched value whose transformed form would be a duplicate: %#",
  async (open) => {
    const db: Data = await open();
    const indexes = { email: { fields: ["team", "email"], unique: true } } as const;
    const bare = await openCollection(db, "users", { key: "id", indexes });
    const schema = z.object({ id: z.number(), team: z.number(), email: lower, n: z.number() });
    const users = await openCollection(db, "users", { schema, key: "id", indexes });
    await bare.putMany([
      { id: 1, team: 1, email: "A", n: 1 },
      { id: 2, team: 1, email: "a", n: 1 },
      { id: 3, team: 2, email: "a", n: 1 },
    ]);
    await users.update(1, (user) => user && { ...user, n: 2 });
    const moved = users.update(1, (user) => user && { ...user, team: 2 });
    await expect(moved).rejects.toMatchObject({ code: "COLLECTION_DUPLICATE" });
    expect(await bare.get(1)).toEqual({ id: 1, team: 1, email: "A", n: 2 });
    expect((await bare.verify()).problems).toEqual([]);
  },
);
