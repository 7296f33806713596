/** What `values/libraries` of kv-common reads from each library. An upgrade that moves a property fails here. */
import {
  computationsAt,
  declaresField,
  featuresOf,
  fieldSchema,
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

  test("a default is found, and a plain field has no computation", () => {
    expect(computationsAt(schema, ["plan"])).toEqual(["default"]);
    for (const path of ["address", "address city", "items", "items [] sku", "other"])
      expect(computationsAt(schema, path.split(" "))).toEqual([]);
  });

  test("a field is validated on its own only in a plain zod or Valibot object schema", () => {
    expect(fieldSchema(schema, ["plan"]) !== undefined).toBe(library !== "ArkType");
    expect(fieldSchema(schema, ["address", "city"])).toBeUndefined();
  });
});

const same = <T>(value: T): T => value;

test.each<[string, StandardSchema, string[]]>([
  ["zod 4", z.object({ a: z.string().trim().toLowerCase() }), ["trim", "toLowerCase"]],
  ["zod's overwrite", z.object({ a: z.string().overwrite(same).optional() }), ["transform"]],
  ["zod's coercion", z.object({ a: z.coerce.number().catch(0) }), ["default", "coerce"]],
  ["zod/mini", mini.object({ a: mini.string().check(mini.trim()) }), ["trim"]],
  ["zod 3", z3.object({ a: z3.string().trim().brand().transform(same) }), ["transform", "trim"]],
  [
    "Valibot",
    v.object({ a: v.pipe(v.pipe(v.string(), v.trim()), v.nonEmpty(), v.transform(same)) }),
    ["transform", "trim"],
  ],
  ["ArkType", type({ a: type.string.pipe(same, same) }), ["transform", "transform"]],
  [
    "like branches of a union",
    z.union([z.object({ a: z.string().trim() }), z.object({ a: z.string().trim() })]),
    ["trim"],
  ],
])("each conversion of a field is found: %s", (_, schema, kinds) => {
  expect(computationsAt(schema, ["a"])).toEqual(kinds);
});

test.each<[string, StandardSchema]>([
  ["zod 4", USERS["zod 4"].transform((user) => user)],
  ["zod 3", USERS["zod 3"].transform((user) => user)],
  ["ArkType", USERS.ArkType.pipe((user) => user)],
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
  expect(computationsAt(schema, ["address", "city"])).toContain("outer transform");
  expect(computationsAt(schema, ["plan"])).toContain("default");
});

test("a default is found in the values of Valibot's record", () => {
  const schema = v.record(v.string(), v.object({ unit: v.optional(v.string(), "EUR") }));
  expect(computationsAt(schema, ["net", "unit"])).toEqual(["default"]);
  expect(computationsAt(schema, ["net"])).toEqual([]);
});

test("a default function is found without being called", () => {
  const nextId = vi.fn(() => 1);
  const schemas: StandardSchema[] = [
    z.object({ id: z.number().default(nextId) }),
    mini.object({ id: mini._default(mini.number(), nextId) }),
    v.object({ id: v.optional(v.number(), nextId) }),
    z3.object({ id: z3.number().default(nextId) }),
    type({ id: ["number", "=", nextId] }),
  ];
  // ArkType calls the function when the schema is made.
  nextId.mockClear();
  for (const schema of schemas) expect(computationsAt(schema, ["id"])).toEqual(["default"]);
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
  expect(computationsAt(schema, ["plan"])).toBeUndefined();
});
