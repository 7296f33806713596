/** Objects whose JSON would mislead. */
/// <reference lib="esnext.temporal" />
import { expect, test } from "vitest";
import { z } from "zod";
import { openCollection, unchecked } from "../src/index.js";
import { openQueue } from "../src/queue/index.js";
import { allow } from "./migrations.js";
import { openStore } from "./open-store.js";

const indexes = { at: { fields: ["at"] } } as const;
const instant = z.instanceof(Temporal.Instant);
const asText = z.codec(z.string(), instant, {
  decode: (text) => Temporal.Instant.from(text),
  encode: (value) => value.toJSON(),
});
const asNumber = z.codec(z.number(), instant, {
  decode: (ms) => Temporal.Instant.fromEpochMilliseconds(ms),
  encode: (value) => value.epochMilliseconds,
});

test.each([undefined, unchecked<{ id: number }>()])(
  "no write stores an object with toJSON without a schema",
  async (schema) => {
    const events = await openCollection((await openStore()).db, "events", { key: "id", schema });
    const fields = { links: [new URL("https://example.com")] } as object;
    await events.put({ id: 1 });
    const refusal = "links[0]: this URL would not read back";
    await expect(events.insert({ id: 2, ...fields })).rejects.toThrow(refusal);
    await expect(events.putMany([{ id: 2, ...fields }])).rejects.toThrow(refusal);
    await expect(events.patch(1, fields)).rejects.toThrow(refusal);
    await expect(events.update(1, () => ({ id: 1, ...fields }))).rejects.toThrow(refusal);
    expect((await events.list()).items).toEqual([{ id: 1 }]);
  },
);

test("a migration cannot return one", async () => {
  const { db } = await openStore();
  await (await openCollection(db, "events", { key: "id" })).put({ id: 1 });
  const migrations = [allow("at", (event) => ({ ...event, at: new URL("https://example.com") }))];
  await expect(openCollection(db, "events", { key: "id", migrations })).rejects.toThrow("this URL");
});

test("a schema may store an instant as text, unless it is indexed", async () => {
  const { db } = await openStore();
  const schema = z.object({ id: z.number(), at: asText });
  const event = { id: 1, at: Temporal.Instant.fromEpochMilliseconds(500) };
  const plain = await openCollection(db, "plain", { key: "id", schema });
  expect((await plain.put(event)).at.epochMilliseconds).toBe(500);
  const untyped: z.ZodType<Record<string, unknown>> = schema;
  const sorted = await openCollection(db, "sorted", { key: "id", schema: untyped, indexes });
  await expect(sorted.put(event)).rejects.toThrow("an index would not sort");
});

test("a codec to milliseconds sorts by time", async () => {
  const schema = z.object({ id: z.number(), at: asNumber });
  const options = {
    key: "id",
    schema: schema as z.ZodType<Record<string, unknown>>,
    indexes,
  } as const;
  const events = await openCollection((await openStore()).db, "events", options);
  await events.putMany(
    [0, 500, 550].map((ms, id) => ({ id, at: Temporal.Instant.fromEpochMilliseconds(ms) })),
  );
  expect((await events.by.at.list()).items.map(({ id }) => id)).toEqual([0, 1, 2]);
});

test("an instance with methods needs a schema", async () => {
  class Account {
    readonly id = 1;
    readonly #balance = 5;
    get balance() {
      return this.#balance;
    }
  }
  const { db } = await openStore();
  const bare = await openCollection(db, "accounts", { key: "id" });
  await expect(bare.put(new Account())).rejects.toThrow("store a plain copy");
  await expect(bare.put({ id: 2, of: new Account() })).rejects.toThrow("of: this Account");
  await expect((await openQueue(db, "jobs")).add(new Account())).rejects.toThrow(
    "would not read back",
  );
  const schema = z.object({ id: z.number(), balance: z.number() });
  await (await openCollection(db, "accounts", { key: "id", schema })).put(new Account());
  expect((await bare.list()).items).toEqual([{ id: 1, balance: 5 }]);
});
