import { expect, test } from "vitest";
import { prefixEnd } from "../keys/key-span.js";
import { findOwners, type KeyReader, ownerInRange, ownerOfKey } from "./key-owners.js";

const DEFINITION = '{"format":1,"key":"id","indexes":[]}';
const STORED = {
  "config#definition": "of something else",
  "mails~queue{mails}#dead#1": "",
  "mails~queue{mails}#format": '{"format":1}',
  "note#r#n:a1": "",
  "users#definition": DEFINITION,
  "users#r#n:a1": "",
  users2: "",
  "{shop}größen#definition": DEFINITION,
  "{shop}receipts~queue#format": '{"format":1}',
};
const USERS = { kind: "collection", name: "users" };
const denied = () => {
  throw Object.assign(new Error("denied"), { code: "CLIENT_PERMISSION_DENIED" });
};

function readerOf(stored: Record<string, string>): KeyReader & { listed: number; reads: number } {
  const keys = Object.keys(stored)
    .map((key) => Buffer.from(key))
    .sort((a, b) => a.compare(b));
  const reader = {
    listed: 0,
    reads: 0,
    async get(key: Uint8Array) {
      reader.reads += 1;
      const value = stored[Buffer.from(key).toString()];
      return value === undefined ? undefined : Buffer.from(value);
    },
    async *keys({ gte, lt, limit }: Parameters<KeyReader["keys"]>[0]) {
      const inRange = keys.filter(
        (key) => (!gte || key.compare(gte) >= 0) && (!lt || key.compare(lt) < 0),
      );
      reader.listed += Math.min(limit, inRange.length);
      yield* inRange.slice(0, limit);
    },
  };
  return reader;
}

function numbered(count: number, keyAt: (at: number) => string): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [keyAt(at), ""]));
}

test.each([
  ["users#r#n:a2", USERS],
  ["users#definition", USERS],
  ["users#anything", USERS],
  ["mails~queue{mails}#job#1", { kind: "queue", name: "mails" }],
  ["{shop}receipts~queue#key#a", { kind: "queue", name: "{shop}receipts" }],
  ["users2", undefined],
  ["note#r#n:a1", undefined],
  ["config#definition", undefined],
  ["#definition", undefined],
])("the stored definition decides who owns %s", async (key, owner) => {
  expect(await ownerOfKey(readerOf(STORED), Buffer.from(key))).toEqual(owner);
});

test("without permission to read the definition, the form of the key decides", async () => {
  expect(await ownerOfKey({ get: denied }, Buffer.from("users#r#n:a1"))).toEqual(USERS);
  expect(await ownerOfKey({ get: denied }, Buffer.from("issue#12"))).toBeUndefined();
});

test.each([
  ["u", USERS],
  ["users#", USERS],
  ["users#r#", USERS],
  ['users"', undefined],
  ["users2", undefined],
  ["n", undefined],
])("the prefix %s has the owner %j", async (text, owner) => {
  const gte = Buffer.from(text);
  expect(await ownerInRange(readerOf(STORED), { gte, lt: prefixEnd(gte) })).toEqual(owner);
});

test("a search finds all owners, also in parts, and jumps over their keys", async () => {
  const reader = readerOf({
    ...STORED,
    ...numbered(5_000, (at) => `users#r#s:${at}`),
    ...numbered(5_000, (at) => `mails~queue{mails}#dead#${at}`),
    ...numbered(300, (at) => `profile:${at}#name`),
  });
  const names = ["mails", "users", "{shop}größen", "{shop}receipts"];
  expect((await findOwners(reader, {})).owners.map(({ name }) => name)).toEqual(names);
  expect(reader.listed).toBeLessThan(2_000);
  expect(reader.reads).toBe(5);

  const found: string[] = [];
  let gte: Uint8Array | undefined;
  do {
    const { owners, next } = await findOwners(reader, { gte }, 1);
    found.push(...owners.map(({ name }) => name));
    gte = next;
  } while (gte !== undefined);
  expect(found).toEqual(names);
});
