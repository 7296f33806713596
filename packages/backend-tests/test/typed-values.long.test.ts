/** A random value reads back as it was written, or is refused, through every writing call and backend. */
import assert from "node:assert/strict";
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import * as devalue from "devalue";
import { beforeAll, describe, test } from "vitest";
import { z } from "zod";
import { BACKENDS, type Db, type ValuesOption } from "./backends.js";
import { seededRandom } from "./live/seeded-random.js";
import { describeValue, randomValue, SORTED_KINDS } from "./random-values.js";

const SEED = Number(process.env["TITAN_SEED"] ?? 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? 12);
const BEFORE = { id: 1, part: "before" };

type Row = { id: number; part: unknown };
type Writes = Readonly<Record<string, (row: Row) => Promise<unknown>>>;

const SCHEMAS = {
  "no schema": undefined,
  "a schema": z.object({ id: z.number(), part: z.unknown() }),
  "a schema with a date": z.looseObject({ id: z.number(), at: z.date().optional() }),
};
const VALUES: Readonly<Record<string, ValuesOption>> = {
  json: "json",
  "a schema": SCHEMAS["a schema"],
  "a schema with a date": SCHEMAS["a schema with a date"],
};

/** @param stored sets and reads the row that each call replaces */
async function checkWrites(
  writes: Writes,
  stored: { reset(): Promise<unknown>; read(): Promise<unknown> },
): Promise<void> {
  const random = seededRandom(SEED);
  for (const [call, write] of Object.entries(writes)) {
    for (let run = 0; run < RUNS; run++) {
      const { value, isStorable } = randomValue(random);
      const row = { id: 1, part: value };
      const place = `${call} of ${describeValue(value)}`;
      await stored.reset();
      const before = describeValue(await stored.read());
      if (isStorable) await write(row).catch((cause) => assert.fail(`${place}: ${cause}`));
      else await assert.rejects(async () => write(row), TypeError, place);
      const expected = isStorable ? describeValue(row) : before;
      assert.equal(describeValue(await stored.read()), expected, place);
    }
  }
}

describe.each(Object.entries(BACKENDS))(`on the %s (TITAN_SEED=${SEED})`, (_, start) => {
  let text: Db;
  let names = 0;
  beforeAll(async () => {
    const backend = await start();
    text = backend.view("string");
    return backend.close;
  });

  test.each(Object.entries(VALUES))("values with %s", async (_name, values) => {
    const db = text.view<unknown>({ values: values as never });
    const writes: Writes = {
      put: (row) => db.put("k", row),
      putMany: (row) => db.putMany([["k", row]]),
      batch: (row) => db.batch([{ type: "put", key: "k", value: row }]),
      cas: (row) => db.cas("k", { expected: { value: BEFORE }, value: row }),
      txn: (row) => db.txn({ if: [], then: [{ type: "put", key: "k", value: row }] }),
      update: (row) => db.update("k", () => row),
      transaction: (row) => db.transaction(async (tx) => tx.put("k", row)),
    };
    await checkWrites(writes, { reset: () => db.put("k", BEFORE), read: () => db.get("k") });
  });

  test.each(Object.entries(SORTED_KINDS))("conditions compare %s", async (_name, kind) => {
    const db = text.view({ values: "json" }) as Db;
    const random = seededRandom(SEED);
    for (let run = 0; run < RUNS; run++) {
      // A large number stands for its shortest digits in a condition, and not for its exact value.
      const [stored, value] = [kind.make(random), kind.make(random)].map((one) =>
        typeof one === "number" ? one % 1000 : one,
      );
      const order = kind.compare(stored as never, value as never);
      await db.put("compared", stored);
      const expected = { less: order < 0, equal: order === 0, greater: order > 0 };
      for (const is of ["less", "equal", "greater"] as const) {
        const { succeeded } = await db.txn({ if: [{ key: "compared", value, is }], then: [] });
        assert.equal(succeeded, expected[is], describeValue([stored, is, value]));
      }
    }
  });

  test("a watch and a take keep types, and increment refuses a bigint", async () => {
    const db = text.view({ values: "json" }) as Db;
    await db.put("typed/count", 5n);
    await assert.rejects(db.increment("typed/count", 1), /change a bigint with update/);
    await using watch = db.watch({ key: "typed/count", initial: true });
    assert.equal(Object((await watch.next()).value).value, 5n);
    const taken = await db.take({ prefix: "typed/" });
    assert.equal(taken[0]?.value, 5n);
  });

  test("values with a serializer", async () => {
    const db = text.view({ values: devalue }) as Db;
    const random = seededRandom(SEED);
    for (let run = 0; run < 5 * RUNS; run++) {
      const row = { id: 1, part: randomValue(random).value };
      await db.put("serialized", BEFORE);
      const expected = await db.put("serialized", row).then(
        () => row,
        () => BEFORE,
      );
      const shown = (value: unknown) => describeValue(value).replaceAll("Buffer", "Uint8Array");
      assert.equal(shown(await db.get("serialized")), shown(expected));
    }
  });

  test.each(Object.entries(SCHEMAS))("records with %s", async (_name, schema) => {
    const options = { key: "id", schema: schema as never } as const;
    const rows = await openCollection<Row>(text, `rows${names++}`, options);
    const read = () => rows.get(1);
    const replacing: Writes = {
      put: (row) => rows.put(row),
      putMany: (row) => rows.putMany([row]),
      update: (row) => rows.update(1, (old) => ({ ...old, ...row })),
      patch: ({ part }) => rows.patch(1, { part }),
      transaction: (row) => text.transaction((tx) => rows.in(tx).put(row)),
    };
    await checkWrites(replacing, { reset: () => rows.put(BEFORE), read });
    const adding: Writes = {
      insert: (row) => rows.insert(row),
      insertMany: (row) => rows.insertMany([row]),
    };
    await checkWrites(adding, { reset: () => rows.delete(1), read });
  });

  test.each(Object.entries(SCHEMAS))("jobs with %s", async (_name, schema) => {
    const queue = await openQueue<Row>(text, `jobs${names++}`, { schema: schema as never });
    const writes: Writes = {
      add: (row) => queue.add(row, { key: "k" }),
      transaction: (row) => text.transaction((tx) => queue.in(tx).add(row, { key: "k" })),
      schedule: (row) => queue.schedule("k", row, { cron: "0 0 1 1 *" }),
    };
    const read = async () =>
      ((await queue.get("k")) ?? (await Array.fromAsync(queue.schedules()))[0])?.job;
    await checkWrites(writes, { reset: () => queue.cancel("k"), read });
  });

  test.each(Object.entries(SORTED_KINDS))("indexes and keys sort %s", async (_name, kind) => {
    const random = seededRandom(SEED);
    const indexes = { part: { fields: ["part"] } } as const;
    const rows = await openCollection(text, `sorted${names++}`, { key: "id", indexes });
    const keyed = await openCollection(text, `keyed${names++}`, { key: "part" });
    const model = new Map<number, never>();
    for (let run = 0; run < 4 * RUNS; run++) {
      const [id, part] = [random(3 * RUNS), kind.make(random) as never];
      await (model.has(id) ? rows.patch(id, { part }) : rows.insert({ id, part }));
      model.set(id, part);
    }
    const sorted = [...model]
      .map(([id, part]) => ({ id, part }))
      .toSorted((a, b) => kind.compare(a.part, b.part) || a.id - b.id);
    await keyed.putMany(sorted.toReversed());
    const distinct = sorted.filter(
      ({ part }, at) => at === 0 || kind.compare(sorted[at - 1]!.part, part) !== 0,
    );
    for (let run = 0; run < RUNS; run++) {
      const bound = (
        random(2) === 0 ? sorted[random(sorted.length)]!.part : kind.make(random)
      ) as never;
      const queries = [
        [{ gte: bound }, (order: number) => order >= 0],
        [{ lt: bound }, (order: number) => order < 0],
        [{ prefix: [bound] }, (order: number) => order === 0],
      ] as const;
      for (const [query, matches] of queries) {
        const among = (all: typeof sorted) =>
          describeValue(all.filter(({ part }) => matches(kind.compare(part, bound))));
        const found = async (records: AsyncIterable<unknown>) =>
          describeValue(await Array.fromAsync(records));
        assert.equal(await found(rows.by.part.iterate(query)), among(sorted), describeValue(query));
        assert.equal(await found(keyed.iterate(query)), among(distinct), describeValue(query));
      }
    }
    for (const row of distinct)
      assert.equal(describeValue(await keyed.get(row.part)), describeValue(row));
    assert.deepEqual((await rows.verify()).problems, []);
    assert.deepEqual((await keyed.verify()).problems, []);
  });
});
