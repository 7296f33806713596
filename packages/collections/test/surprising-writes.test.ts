/** Patches of derived fields, and primary keys that a read changes. */
import { expect, test } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import { openStore } from "./open-store.js";

test.each(["store", "test server"])(
  "patch maintains an undeclared index on the %s",
  async (backend) => {
    const { db } = await openStore(backend);
    const schema = z
      .object({ id: z.number(), paid: z.number() })
      .transform((invoice) => ({ ...invoice, owed: 90 - invoice.paid }));
    const older = await openCollection(db, "invoices", { key: "id", schema });
    await older.put({ id: 1, paid: 0 });
    const newer = await openCollection(db, "invoices", {
      key: "id",
      schema,
      indexes: { owed: { fields: ["owed"] } },
    });

    await older.patch(1, { paid: 90 });

    expect(await newer.by.owed.count({ gt: 0 })).toBe(0);
    expect(await newer.by.owed.count({ prefix: [0] })).toBe(1);
  },
);

test("patch keeps undeclared fields next to a field that the schema derives", async () => {
  const { db } = await openStore();
  const raw = await openCollection(db, "invoices", {
    key: "id",
    indexes: { owed: { fields: ["state.owed"] } },
  });
  await raw.put({ id: 1, paid: 0, state: { owed: 90, note: "newer" } });
  const schema = z
    .object({ id: z.number(), paid: z.number(), state: z.object({ owed: z.number() }) })
    .transform((invoice) => ({ ...invoice, state: { owed: 90 - invoice.paid } }));

  await (await openCollection(db, "invoices", { key: "id", schema })).patch(1, { paid: 90 });

  expect(await raw.get(1)).toEqual({ id: 1, paid: 90, state: { owed: 0, note: "newer" } });
});

const numeric = z.codec(z.string(), z.number(), { decode: Number, encode: String });

async function teamsWith(id: unknown, idSchema: unknown) {
  const { db } = await openStore();
  const bare = await openCollection(db, "teams", { key: "id" });
  await bare.put({ id });
  const schema = z.object({ id: idSchema as z.ZodType<string> });
  return { bare, teams: await openCollection(db, "teams", { key: "id", schema }) };
}

test.each([
  ["coercion", "7", z.coerce.number()],
  ["lower case", "Ada", z.string().toLowerCase()],
  ["a codec", "007", numeric],
])(
  "with %s, a record with the key %j cannot be read, but can be deleted",
  async (_, id, idSchema) => {
    const { bare, teams } = await teamsWith(id, idSchema);
    const message = expect.stringMatching(/second record.*new collection/);
    const refusal = { code: "COLLECTION_DECODE_FAILED", key: id, message };

    for (let count = 0; count < 200; count++)
      await expect(teams.list()).rejects.toMatchObject(refusal);
    await expect(teams.get(id)).rejects.toMatchObject(refusal);
    await expect(teams.update(id, (team) => team)).rejects.toMatchObject(refusal);
    expect(await teams.verify()).toMatchObject({ problems: [{ type: "invalid-record" }] });
    expect((await bare.list()).items).toEqual([{ id }]);
    expect(await teams.delete(id)).toBe(true);
  },
);

test.each([
  ["coercion", 7, z.coerce.number()],
  ["a codec", "7", numeric],
  ["a date", "2030-01-01T00:00:00.000Z", z.coerce.date()],
])("with %s, a record with the key %j is read and put back", async (_, id, idSchema) => {
  const { bare, teams } = await teamsWith(id, idSchema);
  await teams.putMany((await teams.list()).items);
  expect((await bare.list()).items).toEqual([{ id }]);
});
