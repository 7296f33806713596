/** The same random calls give the same results, errors and contents on every backend. */
import { inspect } from "node:util";
import { decodeKey } from "@titan/bitcask";
import { classifyError, encodeKey } from "@titan/client";
import { keyPrefix } from "@titan/client/fetch";
import { afterAll, beforeAll, expect, test } from "vitest";
import { BACKENDS, type Db, type ViewOf } from "./backends.js";
import { type Call, collect, DAY_MS, randomCall, TOO_LONG } from "./random-calls.js";

const SEED = process.env["TITAN_SEED"] ?? "1";
const CALLS = Number(process.env["TITAN_RUNS"] ?? 300);

const backends: { name: string; view: ViewOf; close: () => Promise<unknown> }[] = [];
beforeAll(async () => {
  for (const [name, start] of Object.entries(BACKENDS)) backends.push({ name, ...(await start()) });
});
afterAll(() => Promise.all(backends.map(({ close }) => close())));

/** Leaves out what the interface does not declare or each backend counts for itself. */
function comparable(result: unknown): unknown {
  const text = JSON.stringify([result], (name, value) => {
    if (["revision", "revisions", "shard"].includes(name)) return undefined;
    if (name === "ttlMs") return value && Math.round(value / DAY_MS);
    return value === undefined ? "(undefined)" : value;
  });
  return JSON.parse(text)[0];
}

async function perform(view: ViewOf, { values, method, args }: Call): Promise<unknown> {
  const db = view(values);
  try {
    const result = await Reflect.apply(db[method], db, args);
    if (method === "put" || method === "batch") return "done";
    if (result?.[Symbol.asyncIterator] === undefined) return result;
    const rows = [];
    for await (const row of result) {
      if (row?.type === "progress") break;
      rows.push(row);
    }
    return rows;
  } catch (error) {
    return classifyError(error);
  }
}

/** The wrong arguments that docs/reference/api.md lists as tolerated by some backends. */
function isDocumentedDifference({ method, wrong }: Call): boolean {
  if (wrong === undefined) return false;
  const place = `${method} ${wrong.path}`;
  return (
    (/\.(prefix|[gl]te?)$/.test(place) && wrong.value === TOO_LONG) ||
    /\.(expected|if\.\d)\.misspelled$/.test(place) ||
    /^(entries|keys|values|watch) 0\.(reverse|keysOnly)$/.test(place) ||
    (/^(entries|keys|values) 0$/.test(place) && Array.isArray(wrong.value)) ||
    (/^(entries|keys|values) 0\.consistent$/.test(place) && wrong.value === true) ||
    /^(get|getEntry|has) 1/.test(place)
  );
}

/** Runs `step` on every backend, and returns the result that they agree on. */
async function agreed(label: string, step: (view: ViewOf) => Promise<unknown>): Promise<unknown> {
  const results = await Promise.all(backends.map(({ view }) => step(view).then(comparable)));
  for (const [at, { name }] of backends.entries())
    expect(results[at], `${name}, ${label}`).toEqual(results[0]);
  return results[0];
}

test(`${CALLS} random calls agree (TITAN_SEED=${SEED})`, async () => {
  const kinds = new Set<unknown>();
  for (let at = 0; at < CALLS; at++) {
    const call = randomCall(`${SEED}/${at}`);
    if (isDocumentedDifference(call)) continue;
    const label = `call ${at}: ${inspect(call, { depth: 5, maxStringLength: 20 })}`;
    kinds.add(Object(await agreed(label, (view) => perform(view, call))).kind);
    await agreed(`contents after ${label}`, (view) => collect(view("string").entries()));
  }
  expect([...kinds]).toEqual(expect.arrayContaining([undefined, "invalid-argument", "aborted"]));
  expect(kinds).not.toContain("other");
});

test("tuple keys are scanned in the order of their parts", async () => {
  const parts = [false, new Date(-1), new Date(0), -10, -9.5, 9, 10, "", "{t}", "\uffff", "😀"];
  const tuples = parts.map((part) => ["t", part, 1]);
  for (const { name, view } of backends) {
    const db = view("string");
    await db.putMany([["t"], ["tt", 1], ...tuples].map((key) => [encodeKey(key), ""] as const));
    const scan = async (range: object) => (await collect(db.keys(range))).map(decodeKey);
    expect(await scan({ prefix: keyPrefix(["t"]) }), name).toEqual(tuples);
    const range = { gt: `${encodeKey(["t", -10])}$`, lte: `${encodeKey(["t", 10])}$` };
    expect(await scan(range), name).toEqual(tuples.slice(4, 7));
  }
});

test("a watch accepts signal: null on every backend", async () => {
  const call: Call = { values: "string", method: "watch", args: [{ key: "none", signal: null }] };
  expect(await agreed("watch", (view) => perform(view, call))).toEqual([]);
});

test("watches report the same changes on every backend", async () => {
  const events = await agreed("watch", async (view) => {
    const db = view("json");
    const seen = [];
    let hasBegun = false;
    for await (const event of db.watch({ key: "watched", timeoutMs: DAY_MS })) {
      if (event.type !== "progress" && seen.push(event) === 2) break;
      if (hasBegun) continue;
      hasBegun = true;
      await db.put("watched", [1], { ttlMs: DAY_MS });
      await db.delete("watched");
    }
    return seen;
  });
  expect(events).toEqual([
    { type: "put", key: "watched", value: [1], ttlMs: 1 },
    { type: "delete", key: "watched" },
  ]);
});

const LONG_TIMEOUT = { timeoutMs: DAY_MS };
const conflict = (db: Db) =>
  db.transaction(
    async (tx) => {
      tx.put("copy", await tx.get("text"));
      await db.put("text", "changed");
    },
    { ...LONG_TIMEOUT, maxAttempts: 1 },
  );

test.each<[string, string, (db: Db) => Promise<unknown>]>([
  ["conflict", "not-applied", conflict],
  ["not-a-counter", "not-applied", (db) => db.increment("text")],
  [
    "timeout",
    "not-applied",
    (db) => db.update("text", () => new Promise(() => {}), { timeoutMs: 20 }),
  ],
  ["aborted", "not-applied", (db) => db.batch([], { signal: AbortSignal.abort() })],
  [
    "transaction-misused",
    "not-applied",
    (db) => db.transaction((tx) => tx.delete("text"), { ...LONG_TIMEOUT, readOnly: true }),
  ],
  ["decode-failed", "not-applied", (db) => db.view({ values: "json" }).get("text")],
  ["decode-failed", "not-applied", (db) => db.view({ values: "json" }).take({ prefix: "text" })],
  [
    "decode-failed",
    "applied",
    (db) =>
      db.view({ values: "json" }).txn({
        then: [
          { type: "put", key: "number", value: 1 },
          { type: "get", key: "text" },
        ],
      }),
  ],
  [
    "other",
    "unknown",
    (db) => db.update("text", () => Promise.reject(new Error("mine")), LONG_TIMEOUT),
  ],
])("an error is %s and %s on every backend", async (kind, outcome, fail) => {
  const classified = await agreed(kind, async (view) => {
    await view("string").put("text", "words");
    return fail(view("string")).catch(classifyError);
  });
  expect(classified).toEqual({ kind, outcome });
});
