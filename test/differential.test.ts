/** The parts of the differential test that decide its verdict. No build runs here. */
import { describe, expect, test } from "vitest";
import { ACCEPTED } from "./released/differential/accepted.mjs";
import { array, code, orSimpler, size, statementOf } from "./released/differential/code.mjs";
import { changesBetween, compare } from "./released/differential/compare.mjs";
import { normalize } from "./released/differential/execute/normalize.mjs";
import { shrink } from "./released/differential/shrink.mjs";

type Program = Parameters<typeof shrink>[0];

const programOf = (...codes: Program["steps"][number]["code"][]): Program => ({
  backend: "store",
  steps: codes.map((code, id) => ({ id, code })),
});
const observed = (parts: object) => ({ stored: {}, events: {}, ...parts });
const failure = (message: string, fields: object) => Object.assign(new Error(message), fields);
const differ = (before: unknown, after: unknown) =>
  changesBetween(normalize(before), normalize(after)).length > 0;

describe("the differential comparison", () => {
  test.each<[string, unknown, unknown]>([
    [
      "a field that a record gains",
      { cursor: "", items: [{ id: 1 }] },
      { cursor: "", items: [{ id: 1, a: 1 }] },
    ],
    ["a field that a result loses", { applied: true, revision: 1 }, { applied: true }],
    ["another order", [1, 2], [2, 1]],
    ["an object for an array", [], {}],
    ["null for undefined", undefined, null],
    ["a string for a date", new Date(0), new Date(0).toJSON()],
    ["another code", failure("", { code: "A" }), failure("", { code: "B" })],
    ["another outcome", failure("", { outcome: "applied" }), failure("", { outcome: "unknown" })],
  ])("notices %s", (_, before, after) => expect(differ(before, after)).toBe(true));

  test.each<[string, unknown, unknown]>([
    ["a field that a result gains", { applied: true }, { applied: true, shard: 1 }],
    ["another message", new Error("one"), new Error("other")],
    ["the time that a run takes", { ttlMs: 86_400_000 }, { ttlMs: 86_000_000 }],
  ])("ignores %s", (_, before, after) => expect(differ(before, after)).toBe(false));

  test("finds an incompatibility after an accepted difference, but ignores that difference's consequences", async () => {
    const run = async ({ steps }: Program) => {
      const newer = [{ stored: { k: 1 } }, steps.length === 3 ? { result: 1 } : {}, { result: 2 }];
      return [steps.map(() => observed({})), steps.map(({ id }) => observed(newer[id]!))];
    };
    const entry = { matches: ({ call }: { call: string }) => call === "accepted()" };
    const found = await compare(programOf("accepted()", "consequence()", "broken()"), run, [entry]);
    expect([found.difference?.call, found.used]).toEqual(["broken()", [entry]]);
  });
});

test("shrinking removes steps and items, and simplifies sizes and alternatives", async () => {
  const fill = code`fill(${size(520)}, ${array(["a", "b", "c"])}, ${orSimpler("complex", "plain")})`;
  const textOf = ({ steps }: Program) => steps.map(statementOf).join(" ");
  const program = programOf("x()", fill, "x()", "x()", "x()", "x()", "read()");
  const shortest = await shrink(program, async (one) => /fill\(\d{3}.*b.*read/.test(textOf(one)));
  expect(textOf(shortest)).toBe("await fill(110, [b], plain); await read();");
});

describe("an accepted difference from 0.5.0", () => {
  const definition = (oldestWriter: number) => ({
    "items#definition": {
      value: { oldestWriter, indexes: [{ id: "email.1", fields: ["email"] }] },
    },
  });
  const record = (fields: object) => ({ stored: { "items#r#0": { value: { id: 0, ...fields } } } });
  const schema = (type: string) =>
    `schema: object({ id: number, email: ${type} }), indexes: { email: { fields: ["email"] } }`;
  const MIGRATIONS = ", migrations: [(old) => old]";
  const REFUSED = { error: { code: "COLLECTION_INDEX_NOT_READY", index: "email" } };
  const BURST = 'texts.put("a", "8"), texts.put("b", "9").then(() => texts.get("a"))])';

  interface Case {
    options: string;
    call: string;
    records?: number;
    before: object;
    after: object;
  }

  /** For each entry in turn: a difference that it matches, and changes after which none may match. */
  const CASES: [string, Case, Partial<Case>[]][] = [
    [
      "an unrepeatable migration",
      {
        options: MIGRATIONS,
        call: "app1.build()",
        records: 101,
        before: {},
        after: { stored: definition(1) },
      },
      [{ records: 100 }, { options: "" }, { after: { stored: definition(1), result: 1 } }],
    ],
    [
      "an overlooked default",
      {
        options: schema('v.exactOptional(v.string(), "none")'),
        call: "app1.build()",
        before: {},
        after: record({ email: "none" }),
      },
      [
        { options: schema('v.optional(v.string(), "none")') },
        { options: schema("v.exactOptional(v.pipe(v.string(), v.trim()))") },
        { after: record({ email: "none", plan: "free" }) },
        { after: REFUSED },
      ],
    ],
    [
      "a removed value",
      {
        options: schema("z.string().transform((text) => text || undefined)") + MIGRATIONS,
        call: "app1.build()",
        before: record({ email: "" }),
        after: record({}),
      },
      [{ before: record({ email: "a@x" }) }, { options: schema("z.string()") + MIGRATIONS }],
    ],
    [
      "the order of writes",
      {
        options: "",
        call: `together([texts.deleteRange({}), ${BURST}`,
        before: { result: [1, null, "7"], putOrder: ["b", "a"] },
        after: { result: [1, null, "8"], putOrder: ["a", "b"] },
      },
      [
        { call: `together([texts.take({}), ${BURST}` },
        { after: { result: [2, null, "8"], putOrder: ["a", "b"] } },
        { after: { result: [1, null, "8"], putOrder: ["a"] } },
      ],
    ],
    [
      "a unique lookup",
      {
        options: `${MIGRATIONS}, build: false`,
        call: 'app1.by.email.get("a@x")',
        before: REFUSED,
        after: { result: { id: 0 } },
      },
      [
        { call: "app1.by.email.count({})" },
        { options: MIGRATIONS },
        { after: { error: { name: "TypeError" } } },
      ],
    ],
    [
      "a query beside a default",
      {
        options: `${schema('z.string().default("none")')}, build: false`,
        call: 'app1.by.email.count({ prefix: ["a@x"] })',
        before: REFUSED,
        after: { result: 1 },
      },
      [
        { call: "app1.by.email.count({})" },
        { call: 'app1.by.email.count({ prefix: ["none"] })' },
        { options: `${schema("z.string()")}, build: false` },
        { before: { result: 0 } },
      ],
    ],
  ];
  const entries = ACCEPTED["06984175"]!;

  async function acceptedBy({ options, call, records = 1, before, after }: Case) {
    const program = programOf(`openCollection(db, "items", { ${options} })`, call);
    program.steps[0]!.name = "app1";
    const all = Array.from({ length: records }, (_, id) => [`items#r#${id}`, { value: { id } }]);
    const opened = observed({ stored: { ...definition(0), ...Object.fromEntries(all) } });
    const run = async () => [before, after].map((last) => [opened, observed(last)]);
    return (await compare(program, run, entries)).used;
  }

  test("has an example in this file", async () => {
    const used = await Promise.all(CASES.map(([, example]) => acceptedBy(example)));
    expect(used.flat()).toEqual(entries);
  });

  test.each(CASES)(
    "does not hide a difference that only resembles %s",
    async (_, example, variations) => {
      const { before, after } = example;
      const general = [
        { before: after, after: before },
        { after: { ...after, stored: { ...observed(after).stored, other: { value: "1" } } } },
        { after: { ...after, events: { other: [{ type: "delete" }] } } },
      ];
      for (const variation of [...variations, ...general]) {
        expect(await acceptedBy({ ...example, ...variation }), JSON.stringify(variation)).toEqual(
          [],
        );
      }
    },
  );
});
