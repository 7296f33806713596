/**
 * The fields of generated records, as source text.
 *
 * - `values` are what programs write. The first is the empty one.
 * - `distinct` gives record number `n` a value of its own.
 * - `fallback` serves as a default, and as the replacement of an invalid value.
 * - `path` is what an index names, and `lookups` are values at that path. Both default to the field's.
 * - `conversions` compute a new value from the old one, `$`. Some change their own result again.
 * - `edits` change the value in place.
 * - `zod`, `valibot` and `arktype` list its types, the plainest first.
 */
export const FIELDS = {
  email: {
    values: ['""', '"a@x"', '"A@x"', '" b@x"', '"c@x"'],
    distinct: '"u" + n + "@x"',
    fallback: '"none"',
    conversions: ["$?.trim()", "$?.toLowerCase()", '$ && "to:" + $'],
    zod: [
      "z.string()",
      "z.string().min(1)",
      "z.string().trim().toLowerCase()",
      "z.string().transform((text) => text || undefined)",
      "z.preprocess((text) => text || null, z.string().nullable())",
    ],
    valibot: [
      "v.string()",
      "v.pipe(v.string(), v.trim(), v.toLowerCase())",
      "v.pipe(v.string(), v.transform((text) => text || undefined))",
    ],
    arktype: ['type("string")', 'type("string.lower")', 'type("string.trim")'],
  },
  plan: {
    values: ['"free"', '"pro"', '"pro"', '"team"'],
    fallback: '"free"',
    conversions: ['$ === "team" ? "pro" : $', '$ === "team" ? "pro" : "free"'],
    zod: [
      "z.string()",
      'z.enum(["free", "pro", "team"])',
      'z.enum(["free", "pro"])',
      'z.enum(["free", "pro"]).catch("free")',
    ],
    valibot: [
      "v.string()",
      'v.picklist(["free", "pro", "team"])',
      'v.picklist(["free", "pro"])',
      'v.fallback(v.picklist(["free", "pro"]), "free")',
    ],
    arktype: ['type("string")', 'type.enumerated("free", "pro", "team")'],
  },
  price: {
    values: ["0", "4", "7.5", "-2", "30"],
    distinct: "n",
    fallback: "1",
    conversions: ["$ && $ * 100", "$ && -$", "$ && Math.round($)", "($ ?? 0) + 1"],
    zod: [
      "z.number()",
      "z.coerce.number()",
      "z.number().nonnegative()",
      "z.number().transform(Math.round)",
      "z.union([z.number(), z.string()])",
    ],
    valibot: [
      "v.number()",
      "v.pipe(v.number(), v.transform(Math.round))",
      "v.union([v.number(), v.string()])",
    ],
    arktype: [
      'type("number")',
      'type("number | string")',
      'type("number").pipe((n) => Math.round(n))',
    ],
  },
  active: {
    values: ["false", "true"],
    fallback: "false",
    conversions: ["!$", "Boolean($)"],
    zod: ["z.boolean()", "z.coerce.boolean()"],
    valibot: ["v.boolean()"],
    arktype: ['type("boolean")'],
  },
  due: {
    values: ["new Date(0)", 'new Date("2001-02-03")', '"2002-03-04T05:06:07.000Z"'],
    distinct: "new Date(n * DAY_MS)",
    fallback: 'new Date("2000-01-01")',
    /**
     * The default in the schema's input form, for the defaults that the schema parses (most do).
     */
    fallbackInput: '"2000-01-01T00:00:00.000Z"',
    conversions: ["$ && new Date($).toISOString()", "$ && new Date(2 * new Date($))"],
    zod: [
      "z.coerce.date()",
      "z.codec(z.iso.datetime(), z.date(), { decode: (text) => new Date(text), encode: (date) => date.toISOString() })",
      "z.codec(z.number(), z.date(), { decode: (ms) => new Date(ms), encode: (date) => date.getTime() })",
      "z.preprocess((due) => (due instanceof Date ? due.toISOString().slice(0, 10) : due), z.string())",
    ],
    valibot: ["v.pipe(v.string(), v.isoTimestamp(), v.toDate())"],
    arktype: ['type("string.date.iso.parse")'],
  },
  tags: {
    values: ["[]", '["a"]', '["b", "A", "b"]', '["", "old", "c"]'],
    distinct: '["t" + n]',
    fallback: '["new"]',
    path: "tags[]",
    lookups: ['"a"', '"b"', '"new"', '"old"'],
    conversions: ["$?.toSorted()", '[...($ ?? []), "c"]', "$?.slice(1)"],
    edits: ['$?.push("d")', "$?.reverse()"],
    zod: [
      "z.array(z.string())",
      "z.array(z.string().toLowerCase())",
      'z.array(z.string().min(1).catch("new"))',
      'z.array(z.string()).transform((tags) => tags.filter((tag) => tag !== "old"))',
    ],
    valibot: [
      "v.array(v.string())",
      'v.pipe(v.array(v.string()), v.filterItems((tag) => tag !== ""))',
    ],
    arktype: ['type("string[]")', 'type("string.lower[]")'],
  },
  address: {
    values: ["{}", '{ city: "Bern" }', '{ city: "oslo", zip: 150 }', "{ zip: 3000 }"],
    distinct: '{ city: "c" + n }',
    fallback: '{ city: "Lyon" }',
    path: "address.city",
    lookups: ['"Bern"', '"oslo"', '"Lyon"'],
    conversions: ['{ city: "Bern", ...$ }', "$ && { ...$, city: $.city?.toUpperCase() }"],
    edits: ['Object.assign($ ?? {}, { city: "Lyon" })', "delete $?.city"],
    zod: [
      "z.object({ city: z.string().optional(), zip: z.number().optional() })",
      "z.object({ city: z.string().toLowerCase().optional() })",
      'z.object({ city: z.string().default("Lyon") })',
      'z.object({ city: z.string().optional() }).overwrite((address) => ({ city: "Lyon", ...address }))',
      "z.record(z.string(), z.unknown())",
    ],
    valibot: [
      "v.looseObject({ city: v.optional(v.string()) })",
      'v.object({ city: v.optional(v.string(), "Lyon") })',
      'v.object({ city: v.fallback(v.string(), "Lyon") })',
    ],
    arktype: [
      'type({ "city?": "string" })',
      'type({ city: ["string", "=", "Lyon"], "+": "delete" })',
    ],
  },
  lines: {
    values: [
      "[]",
      '[{ sku: "tea", qty: 2 }]',
      '[{ sku: "jam", qty: 1 }, { sku: "tea" }]',
      '[{ id: 1, sku: "egg", qty: 6 }, { id: 2, sku: "egg", qty: 0 }]',
    ],
    distinct: '[{ sku: "s" + n, qty: n }]',
    fallback: "[]",
    path: "lines[].sku",
    lookups: ['"tea"', '"jam"', '"egg"'],
    conversions: [
      "$?.toReversed()",
      "$?.slice(1)",
      "$?.map((line) => ({ ...line, sku: line.sku.toUpperCase() }))",
    ],
    edits: [
      '$?.unshift({ sku: "oil" })',
      "$?.pop()",
      'Object.assign($?.[0] ?? {}, { sku: "oil" })',
    ],
    zod: [
      "z.array(z.looseObject({ sku: z.string() }))",
      "z.array(z.object({ id: z.number().optional(), sku: z.string() }))",
      "z.array(z.object({ sku: z.string(), qty: z.number().default(1) }))",
    ],
    valibot: [
      "v.array(v.object({ sku: v.string() }))",
      "v.array(v.object({ sku: v.string(), qty: v.optional(v.number(), 1) }))",
    ],
    arktype: [
      'type({ sku: "string" }).array()',
      'type({ sku: "string", qty: "number = 1" }).array()',
    ],
  },
};
