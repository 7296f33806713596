/** The functions of a program see the async context of the call that they serve. */
import { AsyncLocalStorage } from "node:async_hooks";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask, type BitcaskOptions, deflateCodec } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { openCollection } from "@titan/collections";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { BACKENDS, type Db, type ViewOf } from "./backends.js";

interface Caller {
  readonly id: number;
  /** Starts the keys of this row of the table. */
  readonly name: string;
  readonly view: ViewOf;
  /** Notes the current context, and returns its argument. */
  readonly see: <T>(value: T) => T;
}

const CALLERS = Array.from({ length: 6 }, (_, id) => id);
const context = new AsyncLocalStorage<number | string>();

function schemaOf({ see }: Caller) {
  const validate = (value: unknown) => ({ value: see(value) });
  return { "~standard": { version: 1, vendor: "test", validate } } as const;
}

function withCodec({ view, see }: Caller): Db {
  return view({
    name: "observed",
    encode: (value: unknown) => Buffer.from(JSON.stringify(see(value))),
    decode: (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(see(bytes)).toString()),
  });
}

function collectionOf(caller: Caller, db = caller.view("string")) {
  return openCollection(db, caller.name, {
    schema: schemaOf(caller),
    key: "id",
    indexes: { n: { fields: ["n"] } },
  });
}

function openStore(options: BitcaskOptions): Promise<Bitcask> {
  return Bitcask.open("/db", { ...options, ports: { fileSystem: new MemoryFileSystem() } });
}

/** All callers run a row at the same time, mostly on the same keys. */
const FUNCTIONS: Record<string, (caller: Caller) => Promise<unknown>> = {
  "the function of update": ({ view, name, see }) =>
    view("json").update(name, async (old = 0) => see(Number(old) + 1)),
  "the callback of a transaction": ({ view, name, see, id }) =>
    view("json").transaction(async (tx) => {
      await tx.get(see(name));
      tx.put(name, see(id));
    }),
  "the callback of a read-only transaction": ({ view, name, see }) =>
    view("json").transaction(async (tx) => see(await tx.get(see(name))), { readOnly: true }),
  async "the iterable of putMany"({ view, name, see }) {
    function* entries(): Generator<[string, number]> {
      for (const at of [1, 2]) yield see([name + at, at]);
    }
    await view("json").putMany(entries());
  },
  async "a codec in reads and writes"(caller) {
    const { name, id } = caller;
    const db = withCodec(caller);
    await db.put(name, id);
    await Promise.all([db.get(name), db.getMany([name]), db.update(name, () => id)]);
    await db.transaction(async (tx) => tx.put(name, await tx.get(name)));
    for await (const { key } of db.entries({ prefix: name })) expect(key).toBe(name);
  },
  async "a codec in a take that waits"(caller) {
    const db = withCodec(caller);
    const taken = db.take({ prefix: caller.name, limit: 1, waitMs: 120_000 });
    await Promise.all([taken, db.put(caller.name + caller.id, 1)]);
  },
  "a schema in increment": (caller) => caller.view(schemaOf(caller)).increment(caller.name),
  async "a schema in a condition"(caller) {
    const { name, id } = caller;
    const db = caller.view(schemaOf(caller));
    const request = { expected: { value: { id: -1 } }, value: { id } };
    await Promise.all([db.put(name, { id }), db.cas(name, request)]);
  },
  async "onError of a scan"({ view, name, see }) {
    await view("string").put(name, "not JSON");
    for await (const _ of view("json").entries({ prefix: name, onError: see }))
      expect.unreachable();
  },
  async "the codec and onError of a watch"(caller) {
    const { view, name, id, see } = caller;
    const watch = withCodec(caller).watch({ prefix: name, onError: see });
    await watch.next();
    const writes = context.run("writer", async () => {
      await view("string").put(name + id, "not JSON");
      await view("json").put(name + id, id);
    });
    for await (const event of watch) if (event.type === "put" && event.value === id) break;
    await writes;
  },
  async "the schema, iterable, update function and filter of a collection"(caller) {
    const { id, see } = caller;
    const rows = await collectionOf(caller);
    async function* records(): AsyncGenerator<{ id: number; n: number }> {
      for (const one of [-1, id]) yield see({ id: one, n: id });
    }
    await Promise.all([rows.putMany(records()), rows.update(-1, () => see({ id: -1, n: id }))]);
    await Promise.all([rows.get(id), rows.count({ filter: see })]);
  },
  async "a migration and onProgress"({ view, name, id, see }) {
    const old = await openCollection(view("string"), name + id, { key: "id" });
    await old.put({ id });
    const migrations = [{ name: "see", up: see, olderVersions: "allow" }] as const;
    const options = { key: "id", migrations, onProgress: see };
    await openCollection(view("string"), name + id, options);
  },
  async "the filter and schema of a deleteMany that a later write overtakes"(caller) {
    const { id, see } = caller;
    const db = caller.view("string");
    const rows = await collectionOf(caller, db);
    const unobserved = await collectionOf({ ...caller, see: (value) => value }, db);
    await rows.put({ id, n: 0 });
    await Promise.all([
      rows.deleteMany({ gte: id, lte: id, filter: () => see(false) }),
      context.run("writer", () => unobserved.put({ id, n: 1 })),
    ]);
  },
};

const backends: typeof BACKENDS = {
  ...BACKENDS,
  async "store with a full queue"() {
    const db = await openStore({ maxQueuedBytes: 1 });
    return { view: (values) => db.view({ values }), close: () => db.close() };
  },
};

describe.each(Object.entries(backends))("on the %s", (_, start) => {
  let view: ViewOf;
  beforeAll(async () => {
    const backend = await start();
    view = backend.view;
    return backend.close;
  });

  test.each(Object.entries(FUNCTIONS))(
    "each caller's async context is propagated to %s",
    async (title, use) => {
      const name = `${title.replaceAll(/\W/g, "_")}.`;
      const contextsOf = async (id: number): Promise<unknown[]> => {
        const seen = new Set<unknown>();
        const see = <T>(value: T): T => {
          seen.add(context.getStore());
          return value;
        };
        await context.run(id, () => use({ id, name, view, see }));
        return [...seen];
      };
      expect(await Promise.all(CALLERS.map(contextsOf))).toEqual(CALLERS.map((id) => [id]));
    },
  );
});

test("a write that waits for queue space is compressed in its caller's async context", async () => {
  const seen: unknown[] = [];
  const compress = (value: Uint8Array): Uint8Array => {
    seen.push(context.getStore());
    return value;
  };
  const codec = { ...deflateCodec(), id: 64, compress };
  await using db = await openStore({ maxQueuedBytes: 1, compression: { codec, minBytes: 1 } });
  await Promise.all(CALLERS.map((id) => context.run(id, () => db.put("key", "value"))));
  expect(seen).toEqual(CALLERS);
});

test("onEvent runs in the context that opened the store", async () => {
  const seen = new Set<unknown>();
  const onEvent = () => void seen.add(context.getStore());
  await using db = await context.run("opener", () => openStore({ onEvent }));
  await context.run("request", async () => {
    for (const value of ["old", "new"]) await db.put("key", value);
    await db.merge();
  });
  expect([...seen]).toEqual(["opener"]);
});

test("a shared store takes ownership in the async context that opened it", async () => {
  const directory = await mkdtemp(join(tmpdir(), "titan-context-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const seen = new Set<unknown>();
  const options = { timeoutMs: 120_001, onOpenProgress: () => void seen.add(context.getStore()) };
  await using owner = await openShared(directory, { timeoutMs: 120_000 });
  await using follower = await context.run("opener", () => openShared(directory, options));
  await owner.put("key", "value");
  await owner.close();
  await context.run("request", () => follower.get("key"));
  expect([...seen]).toEqual(["opener"]);
});
