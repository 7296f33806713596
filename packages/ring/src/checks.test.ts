import { runInNewContext } from "node:vm";
import { describe, expect, test } from "vitest";
import {
  hashTagOfRange,
  placeShards,
  planRangeMoves,
  planReplicaMoves,
  Ring,
  routingKey,
  TokenRanges,
  tokenOf,
  toToken,
} from "./index.js";
import { join } from "./token.js";
import { U64 } from "./u64.js";
import { xxh64 } from "./xxh64.js";

const NODES = Array.from({ length: 10 }, (_, at) => ({ id: `cache-${at}` }));
const SHAPE = { shards: 2, replicas: 1 };
const ring = new Ring(NODES, { virtualNodes: 20 });
const ranges = TokenRanges.even(8);
const wrong = (value: unknown): never => value as never;

describe("arguments", () => {
  test.each([7, 7n, undefined, null, {}, ["a"], new ArrayBuffer(2), new Uint16Array(2)])(
    "%o is refused as a key, even by an empty ring",
    (key) => {
      const calls = [
        () => ring.ownerOf(wrong(key)),
        () => new Ring().ownerOf(wrong(key)),
        () => ring.preferenceList(wrong(key), 2),
        () => ranges.rangeOf(wrong(key)),
        () => tokenOf(wrong(key)),
        () => routingKey(wrong(key)),
      ];
      for (const call of calls) expect(call).toThrow(/^key must be a string or a Uint8Array/);
    },
  );

  test.each<[RegExp, () => unknown]>([
    [/not the number 7; pass String\(key\)/, () => ring.ownerOf(wrong(7))],
    [/^nodes must be a list/, () => new Ring(wrong({ a: 1 }))],
    [/^nodes must be a list/, () => new Ring(wrong("abc"))],
    [/^nodes\[0\] must be an object such as/, () => new Ring(wrong(["a"]))],
    [/^nodes\[1\].id must be a string/, () => new Ring(wrong([{ id: "a" }, { name: "b" }]))],
    [/^weight of a must be a number/, () => new Ring([{ id: "a", weight: wrong("2") }])],
    [/^the options of new Ring\(\)/, () => new Ring(NODES, wrong(100))],
    [/^virtualNodes must be an integer/, () => new Ring(NODES, { virtualNodes: wrong("9") })],
    [/^hashTags must be true or false/, () => new Ring(NODES, { hashTags: wrong("false") })],
    [/^node must be an object/, () => ring.withNode(wrong("a"))],
    [/^id must be a string/, () => ring.withoutNode(wrong(NODES[0]))],
    [/^id must be a string/, () => ring.node(wrong(1))],
    [/^count must be/, () => ring.preferenceList("k", wrong(undefined))],
    [/^token must be a bigint/, () => ring.ownerOfToken(wrong(5))],
    [/^token must be a bigint/, () => ranges.rangeOfToken(wrong("k"))],
    [/^a token must be a bigint/, () => toToken(wrong(5))],
    [/^the options of tokenOf\(\)/, () => tokenOf("k", wrong(false))],
    [/^the options of tokenOf\(\)/, () => tokenOf("k", wrong("whole"))],
    [/no option "hashTag"; valid options are hashTags$/, () => tokenOf("k", wrong({ hashTag: 1 }))],
    [/^new Ring\(\) has no option "vnodes"/, () => new Ring(NODES, wrong({ vnodes: 5 }))],
    [/has no option "hashTag"/, () => TokenRanges.even(2, wrong({ hashTag: false }))],
    [/has no option "prev"/, () => placeShards(ring, wrong({ ...SHAPE, prev: [] }))],
    [/^starts must be an array/, () => new TokenRanges(wrong(8))],
    [/^starts\[1\] must be a bigint/, () => new TokenRanges(wrong([0n, 5]))],
    [/^range.prefix must be a Uint8Array/, () => hashTagOfRange(wrong({ prefix: "{a}" }))],
    [/^ring must be a Ring/, () => placeShards(wrong(NODES), SHAPE)],
    [/^the options of placeShards\(\)/, () => placeShards(ring, wrong(16))],
    [/^loadFactor must be a number/, () => placeShards(ring, { ...SHAPE, loadFactor: wrong("2") })],
    [/^previous\[0\]\[0\]/, () => placeShards(ring, { ...SHAPE, previous: wrong([[1], [2]]) })],
    [/^from must be a result of placeShards/, () => planReplicaMoves(wrong(ring), wrong(ring))],
    [/^to\[0\] must be an array/, () => planReplicaMoves([["a"]], wrong(["ab"]))],
    [/^to must be a Ring/, () => planRangeMoves(ring, wrong(NODES))],
  ])("an argument of the wrong type is refused with the message %s", (message, call) => {
    expect(call).toThrow(TypeError);
    expect(call).toThrow(message);
  });

  test("a token outside the token space is refused", () => {
    expect(() => ring.ownerOfToken(wrong(-1n))).toThrow(RangeError);
    expect(() => ranges.rangeOfToken(wrong(2n ** 64n))).toThrow(RangeError);
  });

  test("cross-realm byte arrays, Sets of nodes and the extra arguments of callbacks are accepted", () => {
    expect(tokenOf(runInNewContext("new Uint8Array([97])") as Uint8Array)).toBe(tokenOf("a"));
    expect(new Ring(new Set(NODES), { virtualNodes: 1 }).nodes).toEqual(ring.nodes);
    expect(["a", "{a}b"].map(tokenOf)).toEqual([tokenOf("a"), tokenOf("a")]);
    expect([2, 3].map(TokenRanges.even).map(({ count }) => count)).toEqual([2, 3]);
  });

  test("a node may have fields of its own, but not a misnamed weight or zone", () => {
    const node = { id: "a", host: "a.example", white: true, zones: undefined };
    expect(new Ring([node]).ownerOf("k")).toBe("a");
    for (const field of ["wieght", "vnodes", "Zone"])
      expect(() => new Ring([{ ...node, [field]: 2 }])).toThrow(`the field "${field}" of node a`);
  });
});

describe("hashTags: false", () => {
  const WHOLE = { hashTags: false };
  const whole = new Ring(NODES, { virtualNodes: 20, ...WHOLE });
  const keys = Array.from({ length: 300 }, (_, page) => JSON.stringify({ on: { a: 1 }, page }));
  const spread = (place: (key: string) => unknown): number => new Set(keys.map(place)).size;

  test("spreads keys that contain braces across nodes, also after nodes change", () => {
    const changed = whole.withNode({ id: "new" }).withoutNode("cache-0");
    const even = TokenRanges.even(8, WHOLE);
    expect(spread((key) => ring.ownerOf(key))).toBe(1);
    expect(spread((key) => changed.ownerOf(key))).toBe(10);
    expect(spread((key) => whole.preferenceList(key, 2)[0])).toBe(10);
    expect(spread((key) => even.rangeOf(key))).toBe(8);
  });

  test("hashes the whole key, as text or bytes", () => {
    for (const key of keys.slice(0, 20)) {
      const bytes = new TextEncoder().encode(key);
      const token = join(xxh64(bytes, 0, bytes.length, 0, new U64()));
      expect(tokenOf(key, WHOLE)).toBe(token);
      expect(whole.ownerOf(bytes)).toBe(whole.ownerOfToken(token));
    }
  });

  test("changes the placement of no shard, and of no key without a hash tag", () => {
    const shape = { shards: 16, replicas: 3 };
    expect(placeShards(whole, shape)).toEqual(placeShards(ring, shape));
    for (const key of ["", "a", "{}x", "}{"]) expect(whole.ownerOf(key)).toBe(ring.ownerOf(key));
  });

  test("cannot change within a plan of range moves", () => {
    expect(() => planRangeMoves(ring, whole)).toThrow(/same hashTags/);
  });
});
