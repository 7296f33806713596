import { expect, test } from "vitest";
import { toRevision } from "../../model/kv/requests.js";
import { packPage } from "./packed-page.js";

const bytes = (text: string) => Buffer.from(text);

test("a packed page has the layout that the contract gives", () => {
  const revision = toRevision(1);
  const entries = [{ value: bytes("v"), revision, expiresAtMs: undefined }, undefined];
  const reads = entries.map((entry) => ({ entry, nowMs: 0, shardRevision: revision }));
  const rows = [
    { key: bytes("k1"), value: bytes(""), fetched: bytes("abc") },
    { key: bytes("k2"), value: bytes("x") },
  ];
  const numbers = [2, 2, 1, 0xffff_ffff, 2, 0, 3, 2, 1, 0xffff_ffff];
  const expected = Buffer.concat([Buffer.alloc(4 * numbers.length), bytes("vk1abck2x")]);
  numbers.forEach((number, at) => expected.writeUInt32LE(number, 4 * at));
  expect(packPage(reads, rows)).toEqual(expected);
});
