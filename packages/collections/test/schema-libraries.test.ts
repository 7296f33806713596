/** What `values/libraries` of kv-common reads from each library. An upgrade that moves a property fails here. */
import {
  declaresDefault,
  declaresField,
  defaultReaders,
  featuresOf,
  fieldSchema,
  hasKnownStructure,
  isUntransformed,
  mapFields,
  outputOf,
  type StandardSchema,
  schemasAt,
} from "@titan/kv-common";
import { type } from "arktype";
import * as v from "valibot";
import { describe, expect, test, vi } from "vitest";
import { z } from "zod";
import * as mini from "zod/mini";
import { z as z3 } from "zod/v3";

const USERS = {
  "zod 4": z.object({
    plan: z.string().default("free"),
    address: z.object({ city: z.string() }).optional(),
    items: z.array(z.object({ sku: z.string() })),
  }),
  "zod/mini": mini.object({
    plan: mini._default(mini.string(), "free"),
    address: mini.optional(mini.object({ city: mini.string() })),
    items: mini.array(mini.object({ sku: mini.string() })),
  }),
  "zod 3": z3.object({
    plan: z3.string().default("free"),
    address: z3.object({ city: z3.string() }).optional(),
    items: z3.array(z3.object({ sku: z3.string() })),
  }),
  Valibot: v.object({
    plan: v.exactOptional(v.string(), "free"),
    address: v.optional(v.object({ city: v.string() })),
    items: v.array(v.object({ sku: v.string() })),
  }),
  ArkType: type({
    plan: "string = 'free'",
    "address?": { city: "string" },
    items: type({ sku: "string" }).array(),
  }),
};
const USER = { plan: "pro", address: { city: "Oslo", zip: "0150" }, items: [{ sku: "tea" }] };

describe.each(Object.entries<StandardSchema>(USERS))("%s", (library, schema) => {
  test("each declared field of a value is paired with a schema that accepts it", () => {
    const paired = mapFields(schema, USER, (field, part) => field && outputOf(field, part));
    expect(paired).toEqual({ ...USER, address: { city: "Oslo" } });
    expect(declaresField(schema, USER, ["items", 0, "sku"])).toBe(true);
    expect(declaresField(schema, USER, ["address", "zip"])).toBe(false);
  });

  test.each(["address city", "items [] sku"])("the sub-schema at the path %s is found", (path) => {
    const fields = schemasAt(schema, path.split(" "));
    expect(fields.map((field) => [outputOf(field, "a"), outputOf(field, 1)])).toEqual([
      ["a", undefined],
    ]);
  });

  test("a constant default is read without the other fields", () => {
    expect(defaultReaders(schema, ["plan"]).map((read) => read())).toEqual(["free"]);
  });

  test("a field is validated on its own only in a plain zod or Valibot object schema", () => {
    expect(fieldSchema(schema, ["plan"]) !== undefined).toBe(library !== "ArkType");
    expect(fieldSchema(schema, ["address", "city"])).toBeUndefined();
  });
});

test.each(["zod 4", "zod/mini", "Valibot"] as const)(
  "the defaults of a %s schema can be determined from its structure",
  (library) => {
    const schema: StandardSchema = USERS[library];
    expect(hasKnownStructure(schema)).toBe(true);
    expect(declaresDefault(schema, ["plan"])).toBe(true);
    expect(declaresDefault(schema, ["address", "city"])).toBe(false);
    expect(isUntransformed(schema, ["items", "[]"])).toBe(true);
  },
);

test.each(["zod 3", "ArkType"] as const)(
  "the defaults of a %s schema cannot be determined from its structure",
  (library) => {
    expect(hasKnownStructure(USERS[library] as StandardSchema)).toBe(false);
  },
);

test.each<[string, StandardSchema]>([
  ["zod 4", USERS["zod 4"].transform((user) => user)],
  [
    "zod/mini",
    mini.pipe(
      USERS["zod/mini"],
      mini.transform((user) => user),
    ),
  ],
  [
    "Valibot",
    v.pipe(
      USERS.Valibot,
      v.transform((user) => user),
    ),
  ],
])("in %s, a transform of the record may fill in or change any field", (_, schema) => {
  expect(declaresDefault(schema, ["address", "city"])).toBeUndefined();
  expect(isUntransformed(schema, ["items", "[]"])).toBe(false);
  expect(defaultReaders(schema, ["plan"])).toEqual([]);
});

test("a default is found in the values of Valibot's record", () => {
  const schema = v.record(v.string(), v.object({ unit: v.optional(v.string(), "EUR") }));
  expect(declaresDefault(schema, ["net", "unit"])).toBe(true);
  expect(declaresDefault(schema, ["net"])).toBeUndefined();
});

test("a default function is found without being called", () => {
  const nextId = vi.fn(() => 1);
  const schemas: StandardSchema[] = [
    z.object({ id: z.number().default(nextId) }),
    mini.object({ id: mini._default(mini.number(), nextId) }),
    v.object({ id: v.optional(v.number(), nextId) }),
  ];
  for (const schema of schemas) expect(declaresDefault(schema, ["id"])).toBe(true);
  expect(nextId).not.toHaveBeenCalled();
});

test("the codecs and fallbacks of zod 4 are found at any depth", () => {
  const number = z.codec(z.string(), z.number(), { decode: Number, encode: String });
  const schema: StandardSchema = z.object({ sizes: z.lazy(() => z.array(number.catch(0))) });
  expect(featuresOf(schema)).toEqual({ hasCodec: true, hasFallback: true, mayTransform: true });
  expect(featuresOf(USERS["zod 4"] as StandardSchema)).toEqual({
    hasCodec: false,
    hasFallback: false,
    mayTransform: false,
  });
});

test("a schema of an unknown library is treated as opaque, whatever properties it has", () => {
  const standard = {
    version: 1,
    vendor: "other",
    validate: (value: unknown) => ({ value }),
  } as const;
  const schema = { ...USERS.Valibot, "~standard": standard };
  expect(schemasAt(schema, ["plan"])).toEqual([]);
  expect(fieldSchema(schema, ["plan"])).toBeUndefined();
  expect(hasKnownStructure(schema)).toBe(false);
});
