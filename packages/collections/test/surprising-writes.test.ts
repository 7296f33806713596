/** Patches of derived and dotted fields, and primary keys that a read changes. */
import { expect, test, vi } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import { openStore } from "./open-store.js";

function captureWarnings() {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  return () => warn.mock.calls.map(([message]) => message);
}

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

test.each([
  [{ address: { city: "Bern" } }, 1],
  [{ address: null }, 1],
  [{}, 1],
  [{ address: {}, "address.city": "Bern" }, 1],
  [{ "address.city": "Bern" }, 0],
])(
  "patching a dotted field name into a record with %j gives %i warnings",
  async (fields, count) => {
    const warnings = captureWarnings();
    const users = await openCollection((await openStore()).db, "users", { key: "id" });
    for (const id of [1, 2]) {
      await users.put({ id, ...fields });
      expect(await users.patch(id, { "address.city": "Oslo" })).toEqual({
        id,
        ...fields,
        "address.city": "Oslo",
      });
    }
    expect(warnings()).toEqual(
      Array(count).fill(expect.stringMatching(/"address.city".*use update/)),
    );
  },
);

test("a dotted patch gives a warning under a schema that accepts any field", async () => {
  const warnings = captureWarnings();
  const schema = z.looseObject({ id: z.number() });
  const users = await openCollection((await openStore()).db, "users", { key: "id", schema });
  await users.put({ id: 1 });
  await users.patch(1, { "address.city": "Oslo" });
  expect(warnings()).toHaveLength(1);
});

const numeric = z.codec(z.string(), z.number(), { decode: Number, encode: String });

test.each([
  ["coercion", "7", 1, z.coerce.number()],
  ["coercion", 7, 0, z.coerce.number()],
  ["lower case", "Ada", 1, z.string().toLowerCase()],
  ["a codec", "007", 1, numeric],
  ["a codec", "7", 0, numeric],
  ["a date", "2030-01-01T00:00:00.000Z", 0, z.coerce.date()],
])("with %s, reads of the key %j give %i warnings", async (_, id, count, idSchema) => {
  const warnings = captureWarnings();
  const { db } = await openStore();
  await (await openCollection(db, "teams", { key: "id" })).put({ id });
  const schema = z.object({ id: idSchema as z.ZodType<string> });
  const open = () => openCollection(db, "teams", { key: "id", schema });
  await (await open()).list();
  const teams = await open();
  await teams.get("8");
  await teams.putMany((await teams.list()).items);

  expect(warnings()).toEqual(
    Array(count).fill(expect.stringMatching(/second record.*new collection/)),
  );
  expect(await teams.count()).toBe(1 + count);
});
