import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { CollectionGuard, type EntryLister } from "./collection-guard.js";
import { EntryReader } from "./entry-reader.js";

type Entries = Record<string, string>;

const definitionOf = (...ids: string[]): Entries => ({
  "users#definition": JSON.stringify({ format: 1, indexes: ids.map((id) => ({ id })) }),
});
const DEFINITION = definitionOf("age.1");
const ENTRY = { "users#i#age.1#n:a1#s:ada": "#s:ada" };
const RECORD = { "users#r#s:ada": "{}" };
const USERS = { ...DEFINITION, ...ENTRY, ...RECORD };
const FORMAT = { "mails~queue{mails}#format": '{"format":1}' };
const WAYS_OUT = /--bypass-collections.*rebuild\(\)/;

function listerOf(stored: Entries): EntryLister {
  return async function* ({ prefix }) {
    const names = Object.keys(stored).toSorted();
    const key = names.find((name) => name.startsWith(prefix.toString()));
    if (key !== undefined) yield { key: Buffer.from(key), value: Buffer.from(stored[key] ?? "") };
  };
}

/** Imports `input` into `stored`. @returns the warnings */
async function load(
  stored: Entries,
  input: Entries,
  { bypassCollections = false, entries = listerOf(stored) } = {},
): Promise<string[]> {
  const reader = new EntryReader({ format: "object", bypassCollections });
  const put = async (key: Buffer, value: Uint8Array) => {
    stored[key.toString()] = Buffer.from(value).toString();
  };
  const source = Readable.from([Buffer.from(JSON.stringify(input))]);
  for await (const { key, value } of reader.read(source, { entries, put })) await put(key, value);
  return reader.warnings;
}

function failing(reason: string): EntryLister {
  return () => {
    throw Object.assign(new Error(reason), { reason });
  };
}

test.each<Entries>([
  definitionOf("other.2"),
  { "users#r#n:a7": "{}" },
  { "users#i#age.1#n:a2#s:bob": "#s:bob" },
  { "users#build#age.1": '{"after":"users#r#s:a","done":1}' },
  { "users#build##c0ffee#12": "[]" },
  { "users#marker#2#s:ada": "" },
  { "users#marker#age.1#s:ada": "" },
  { "users#unverified": "" },
])("%j is refused by a collection with records or index entries", async (input) => {
  for (const before of [USERS, RECORD, { ...DEFINITION, ...ENTRY }]) {
    const stored = { ...before };
    await expect(load(stored, input)).rejects.toThrow(WAYS_OUT);
    expect(stored).toEqual(before);
  }
});

test.each(["format", "job#1", "dead#1", "key#a", "schedule#a", "timer#1#a", "job!schedules"])(
  "a queue's key %s is refused if the queue has any key",
  async (part) => {
    for (const root of ["mails~queue{mails}", "{shop}mails~queue"]) {
      const input = { [`${root}#${part}`]: "" };
      const loading = load({ [`${root}#format`]: "" }, input);
      await expect(loading).rejects.toThrow(/the queue "(\{shop\})?mails" already exists/);
      expect(await load({}, input)).toEqual([]);
    }
  },
);

test.each<[string, Entries, Entries]>([
  ["creates the collection and the queue itself", {}, { ...USERS, ...FORMAT, "users#r#s:b": "{}" }],
  ["brings the definition of an empty collection", definitionOf("other.1"), USERS],
  ["fills an empty collection without indexes", definitionOf(), RECORD],
  ["has a collection beside a queue of its name", { "users~queue{users}#format": "" }, USERS],
  ["has its own keys", USERS, { "users#1": "", "users#build#7": "ok", "users#definition": "a" }],
])("an input that %s is stored", async (_what, before, input) => {
  const stored = { ...before };
  expect(await load(stored, input)).toEqual([]);
  expect(stored).toEqual({ ...before, ...input });
});

test("records without their definition are refused by an empty collection with indexes", async () => {
  await expect(load({ ...DEFINITION }, RECORD)).rejects.toThrow("without a matching definition");
});

test.each([
  ["age.1", false],
  ["age.2", true],
])("records beside the kept definition of %s are refused: %s", async (id, isRefused) => {
  const guard = new CollectionGuard(listerOf(DEFINITION), false);
  await guard.note(Buffer.from("users#r#s:ada"), Buffer.from("{}"));
  const [key = "", value = ""] = Object.entries(definitionOf(id)).flat();
  await guard.noteKept(Buffer.from(key), Buffer.from(value));
  expect(guard.refusal() !== undefined).toBe(isRefused);
});

test("with the bypass, the keys are stored, and the collection is marked for a rebuild", async () => {
  const stored: Entries = { ...USERS, ...FORMAT };
  expect(await load(stored, { ...USERS, ...FORMAT }, { bypassCollections: true })).toEqual([
    expect.stringContaining('rebuild() on "users"'),
    expect.stringContaining('queue "mails"'),
  ]);
  expect(stored["users#unverified"]).toBe("");
});

test("the bypass keeps the mark of a repair, which makes the next opening rebuild", async () => {
  const stored: Entries = { ...USERS, "users#unverified": "repaired" };
  expect(await load(stored, RECORD, { bypassCollections: true })).toHaveLength(1);
  expect(stored["users#unverified"]).toBe("repaired");
});

test("a user who may not read needs the bypass, but only for collections and queues", async () => {
  const entries = failing("PERMISSION_DENIED");
  for (const input of [RECORD, FORMAT]) {
    await expect(load({}, input, { entries })).rejects.toThrow(/without permission.*--bypass/);
    expect(await load({}, input, { entries, bypassCollections: true })).toHaveLength(1);
  }
  expect(await load({}, { "ci#build#7": "green" }, { entries })).toEqual([]);
});

test("a lookup that fails is not taken for an empty target", async () => {
  await expect(load({}, RECORD, { entries: failing("OVERLOADED") })).rejects.toThrow("OVERLOADED");
});

test("an existing collection is found after any number of new ones", async () => {
  const guard = new CollectionGuard(listerOf(USERS), false);
  for (let at = 0; at < 10_002; at++) await guard.note(Buffer.from(`c${at}#r#s:a`));
  expect(guard.refusal()).toBeUndefined();
  await guard.note(Buffer.from("users#r#s:a"));
  expect(guard.refusal()).toMatch(WAYS_OUT);
});
