/** Stored data that a schema hides is not lost, or left in place, without the program's knowledge. */
import { Bitcask } from "@titan/bitcask";
import * as v from "valibot";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { z } from "zod";
import * as mini from "zod/mini";
import { z as z3 } from "zod/v3";
import { openCollection } from "../src/index.js";

type Schema = z.ZodObject<{ id: z.ZodNumber }>;
interface Library {
  object(fields: object): unknown;
  number(): unknown;
}

const warnings = () => vi.spyOn(process, "emitWarning").mock.calls.map(([text]) => String(text));
beforeEach(() => void vi.spyOn(process, "emitWarning").mockReturnValue().mockClear());

/** Each stores a value, updates it under a schema, and returns what is stored then. */
const UPDATES = {
  async record(schema: unknown, stored: object, change: (old: object) => object) {
    await using db = await Bitcask.open(":memory:");
    const raw = await openCollection(db, "users", { key: "id" });
    await raw.put({ id: 1, ...stored });
    const users = await openCollection(db, "users", { key: "id", schema: schema as Schema });
    await users.update(1, change as never);
    return await raw.get(1);
  },
  async value(schema: unknown, stored: object, change: (old: object) => object) {
    await using db = await Bitcask.open(":memory:", { values: "json" });
    await db.put("user", { id: 1, ...stored });
    await db.view({ values: schema as Schema }).update("user", change as never);
    return await db.get("user");
  },
};

describe.each(Object.entries(UPDATES))("an update of a %s", (kind, update) => {
  const role = z.enum(["user"]);
  test.each<[string, Library, unknown, unknown, unknown]>([
    ["zod", z, role.catch("user").optional(), "owner", "user"],
    ["zod3", z3, z3.enum(["user"]).catch("user"), "owner", "user"],
    ["valibot", v, v.fallback(v.picklist(["user"]), "user"), "owner", "user"],
    ["pipe", v, v.pipe(v.fallback(v.picklist(["user"]), "user"), v.readonly()), "owner", "user"],
    ["array", z, z.array(role.catch("user")), ["owner"], ["user"]],
    ["object", z, z.object({ role }).catch({ role: "user" }), { role: "owner" }, { role: "user" }],
  ])(
    "warns if it ignores the assignment of a fallback: %s",
    async (title, library, field, stored, assigned) => {
      // With the same version, the function changes nothing that it can see.
      for (const version of [1, 2]) {
        const name = `${kind}_${title}_${version}`;
        const schema = library.object({
          id: library.number(),
          version: library.number(),
          [name]: field,
        });
        const demote = (old: object) => ({ ...old, version, [name]: assigned });
        expect(await update(schema, { version: 1, [name]: stored }, demote)).toEqual({
          id: 1,
          version,
          [name]: stored,
        });
        expect(warnings().at(-1)).toMatch(new RegExp(`^${name}.*replaces by a fallback`));
      }
    },
  );

  test.each<[string, Library, unknown]>([
    ["zod", z, z.string().trim().catch("")],
    ["valibot", v, v.fallback(v.pipe(v.string(), v.trim()), "")],
  ])(
    "does not warn about a valid value that decodes to the same value as the fallback: %s",
    async (title, library, field) => {
      const name = `${kind}_${title}_blank`;
      const schema = library.object({ id: library.number(), age: library.number(), [name]: field });
      await update(schema, { age: 1, [name]: " " }, (old) => ({ ...old, age: 2 }));
      expect(warnings()).toEqual([]);
    },
  );

  test("does not validate other fields to find out whether a fallback was used", async () => {
    const validations = async (name: z.ZodType) => {
      const check = vi.fn(() => true);
      const age = z.number().refine(check).catch(0);
      const schema = z.object({ id: z.number(), age, name });
      await update(schema, { age: 1, name: " Ada " }, (old) => ({ ...old, age: 2 }));
      return check.mock.calls.length;
    };
    const name = z.string().trim();
    expect(await validations(name.catch(""))).toBe(await validations(name));
  });

  test("does not warn of a valid value that the schema only transforms", async () => {
    const schema = z.object({ id: z.number(), age: z.number(), name: z.string().trim().catch("") });
    await update(schema, { age: 1, name: " Ada " }, (old) => ({ ...old, age: 2 }));
    expect(warnings()).toEqual([]);
  });
});

describe.each(Object.values(UPDATES))("an update (%#)", (update) => {
  const id = z.number();

  test("refuses copies of array items that resemble two stored ones, unless nothing is hidden", async () => {
    type Rota = { rota: [object & { person: string }, object & { person: string }] };
    const shift = z.object({
      person: z.string(),
      day: z.number(),
      paid: z.boolean().default(true),
    });
    const schema = z.object({ id, rota: z.array(shift) });
    const swap = (old: object) => {
      const [one, two] = (old as Rota).rota;
      const rota = [
        { ...one, person: two.person },
        { ...two, person: one.person },
      ];
      return { ...old, rota };
    };
    const rota = [
      { person: "a", day: 1 },
      { person: "b", day: 2 },
    ];
    const withRooms = rota.map((one) => ({ ...one, room: one.day }));
    await expect(update(schema, { rota: withRooms }, swap)).rejects.toThrow("made in place");
    expect(await update(schema, { rota }, swap)).toMatchObject({
      rota: [
        { person: "b", day: 1 },
        { person: "a", day: 2 },
      ],
    });
  });
});

describe("unknown fields within a codec's JSON text", () => {
  const settings = z.codec(z.string(), z.object({ theme: z.string() }), {
    decode: (text) => JSON.parse(text),
    encode: (value) => JSON.stringify(value),
  });
  const text = '{"theme":"light","font":"serif"}';
  const dark = { theme: "dark" };

  test("are kept by an update of a value, or it fails", async () => {
    const schema = z.object({ id: z.number(), settings });
    const stored = { settings: text };
    const darken = (old: object) => ({ ...old, settings: dark });
    expect(await UPDATES.value(schema, { settings: '{ "theme": "light" }' }, darken)).toMatchObject(
      {
        settings: JSON.stringify(dark),
      },
    );
    expect(await UPDATES.value(schema, stored, (old) => ({ ...old, id: 2 }))).toMatchObject(stored);
    expect(await UPDATES.value(schema, stored, (old) => old)).toMatchObject(stored);
    await expect(UPDATES.value(schema, stored, darken)).rejects.toThrow(
      "settings.font: update() would drop",
    );
  });

  test("move and go with their array item", async () => {
    const schema = z.object({ id: z.number(), all: z.array(settings) });
    const other = JSON.stringify(dark);
    const change = (edit: (all: object[]) => object[]) =>
      UPDATES.value(schema, { all: [text, other] }, (old) => ({
        ...old,
        all: edit(Reflect.get(old, "all")),
      }));
    expect(await change((all) => all.slice(1))).toEqual({ id: 1, all: [other] });
    expect(await change((all) => all.toReversed())).toEqual({ id: 1, all: [other, text] });
    await expect(change((all) => all.with(0, { theme: "blue" }))).rejects.toThrow("all[0].font");
  });
});

test("a migration keeps an indexed field that a schema of zod 3 does not declare", async () => {
  await using db = await Bitcask.open(":memory:");
  const older = await openCollection(db, "users", {
    key: "id",
    indexes: { phone: { fields: ["phone"] } },
  });
  await older.put({ id: 1, phone: "555 0100" });
  await openCollection(db, "users", {
    key: "id",
    schema: z3.object({ id: z3.number() }),
    migrations: [{ name: "same", up: (user) => user, olderVersions: "allow" }],
  });
  expect(await older.get(1)).toMatchObject({ id: 1, phone: "555 0100" });
});

test("a zod/mini codec is refused with an error that names zod/mini", async () => {
  await using db = await Bitcask.open(":memory:");
  const at = mini.codec(mini.number(), mini.date(), {
    decode: (ms) => new Date(ms),
    encode: Number,
  });
  const events = await openCollection(db, "events", {
    key: "id",
    schema: mini.object({ id: mini.number(), at }),
  });
  await expect(events.put({ id: 1, at: 5 })).rejects.toThrow("zod/mini");
  await expect(events.put({ id: 1, at: new Date(5) })).rejects.toThrow(TypeError);
});

test("a schema may report success with issues: null", async () => {
  const validate = (value: unknown) => ({ value, issues: null });
  const schema = { "~standard": { version: 1, vendor: "other", validate } };
  expect(await UPDATES.record(schema, {}, (old) => ({ ...old, age: 2 }))).toEqual({
    id: 1,
    age: 2,
  });
});
