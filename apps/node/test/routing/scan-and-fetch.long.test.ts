/** Scans that fetch the keys that their values refer to, over real replicas on virtual time. */
import { afterEach, expect, test, vi } from "vitest";
import type { ScanAndFetch } from "../../src/model/kv/commit.js";
import type { RequestScope } from "../../src/model/request-scope.js";
import { FakeCluster, routerOf } from "../support/fake-cluster.js";
import { fakePeers } from "../support/fake-peers.js";
import { KV_LIMITS } from "../support/kv-limits.js";
import { runUntilSettled, ShardWorld } from "../support/shard-world.js";
import { finish, prepare, put } from "../support/transaction-commands.js";

const NOTHING = new Uint8Array(0);
const ROWS = Array.from({ length: 10 }, (_, n) => `i${n}=record ${n}`);
const worlds: ShardWorld[] = [];
const text = (bytes?: Uint8Array) => bytes && Buffer.from(bytes).toString();

afterEach(async () => {
  vi.restoreAllMocks();
  for (const world of worlds.splice(0)) await world.close();
});

/** Four shards with the entries `i0` to `i9`, which refer to the records `r0` to `r9`. */
async function open({ tag = "", here = 4, responseBytes = KV_LIMITS.responseBytes } = {}) {
  const { map } = new FakeCluster({ nodes: 1, shards: 4 });
  for (const _ of map.shards) worlds.push(new ShardWorld());
  const replicas = (await Promise.all(worlds.map((world) => world.found(1)))).flat();
  const view = {
    replica: (shard: number) => (shard < here ? replicas[shard] : undefined),
    peers: fakePeers({}),
  };
  const limits = { ...KV_LIMITS, responseBytes };
  const router = routerOf(() => map, view, worlds[0]!.clock, limits);
  const bytes = (key: string) => Buffer.from(tag + key);
  const worldOf = (key: string) => worlds[router.shardOf(bytes(key))]!;
  const write = (key: string, value: string, ttlMs = 0) =>
    worldOf(key).put(tag + key, value, ttlMs);
  for (const n of ROWS.keys()) {
    await write(`i${n}`, `${n}`);
    await write(`r${n}`, `record ${n}`);
  }
  const read = async (more: Partial<ScanAndFetch> = {}, scope: Partial<RequestScope> = {}) => {
    const range = { prefix: bytes("i"), start: NOTHING, end: NOTHING, reverse: false };
    const request = { ...range, keys: [], limit: 0, maxBytes: 0, fetchPrefix: bytes("r"), ...more };
    const keyspace = { ...router.keyspace(""), number: 1 };
    const found = await router.scanAndFetch(keyspace, request, { timeoutMs: 5_000, ...scope });
    if (typeof found === "string") return found;
    const rows = found.rows.map(
      (row) => `${text(row.key)?.slice(tag.length)}=${text(row.fetched)}`,
    );
    const values = found.reads.map(({ entry }) => text(entry?.value));
    return [...values, ...rows, ...(found.hasMore ? ["more"] : [])];
  };
  /** Runs `change` when the next read has been made, and before it is validated. */
  const beforeValidation = (change: () => Promise<unknown>) => {
    const { group } = replicas[0]!;
    const readIndex = group.readIndex.bind(group);
    vi.spyOn(group, "readIndex").mockImplementationOnce((options) =>
      change().then(() => readIndex(options)),
    );
  };
  return { read, write, bytes, worldOf, replicas, beforeValidation };
}

const settled = <Result>(promise: Promise<Result>) => runUntilSettled(worlds, 5, promise);

test.each(["", "{t}"])("a page ends at its limit of rows or bytes (tag %j)", async (tag) => {
  const { read, write, bytes } = await open({ tag });
  expect(await read({ limit: 10 })).toEqual(ROWS);
  expect(await read({ limit: 2, reverse: true })).toEqual([ROWS[9], ROWS[8], "more"]);
  expect(await read({ maxBytes: 70 })).toEqual([ROWS[0], ROWS[1], "more"]);
  expect(await read({ maxBytes: 1 })).toEqual([ROWS[0], "more"]);
  await write("i0", "missing");
  const keys = [bytes("r1"), bytes("none")];
  expect(await read({ keys, limit: 1 })).toEqual(["record 1", undefined, "i0=undefined", "more"]);
  expect(await read({ keys, start: bytes("j") })).toEqual(["record 1", undefined]);
});

test.each([
  ["", [1, 1, 1, 1]],
  ["{t}", [0, 0, 0, 1]],
])("simultaneous calls share their read barriers (tag %j)", async (tag, expected) => {
  const { read, replicas } = await open({ tag });
  const barriers = replicas.map(({ group }) => vi.spyOn(group, "readIndex"));
  await Promise.all([read(), read({ limit: 1 })]);
  expect(barriers.map(({ mock }) => mock.calls.length).sort((a, b) => a - b)).toEqual(expected);
});

test("a range of one key is read and validated on the shards of that key and its record", async () => {
  const { read, write, bytes, replicas, worldOf } = await open();
  const only = (key: string) => read({ start: bytes(key), end: bytes(`${key}\0`) });
  const barriers = replicas.map(({ group }) => vi.spyOn(group, "readIndex"));
  expect(await only("i1")).toEqual([ROWS[1]]);
  const asked = worlds.filter((_, shard) => barriers[shard]!.mock.calls.length > 0);
  expect(new Set(asked)).toEqual(new Set([worldOf("i1"), worldOf("r1")]));
  expect(await only("i1+")).toEqual([]);
  const vote = await worldOf("i1+").run1(prepare([put("i1+", "5")]));
  const waiting = only("i1+");
  await worldOf("i1+").run(5);
  await worldOf("i1+").run1(finish(vote));
  expect(await settled(waiting)).toEqual(["i1+=record 5"]);
  await write("i1", "");
  expect(await only("i1")).toEqual(["i1=undefined"]);
});

test("a concurrent change to the scanned range, a fetched record or the keys after the page is detected", async () => {
  const { read, write, bytes, beforeValidation } = await open();
  beforeValidation(() => write("i0+", "5"));
  expect(await settled(read({ limit: 2 }))).toEqual([ROWS[0], "i0+=record 5", "more"]);
  beforeValidation(() => write("r0", "new"));
  expect(await settled(read({ limit: 1 }))).toEqual(["i0=new", "more"]);
  beforeValidation(() => write("i9+", "5"));
  expect(await settled(read({ start: bytes("i9"), limit: 1 }))).toEqual([ROWS[9], "more"]);
});

test.each([
  ["", "r1", "i1=5"],
  ["{t}", "r1", "i1=5"],
  ["", "i1", "i1=record 5"],
  ["{t}", "i1", "i1=record 5"],
])("a locked key blocks only the page that reaches it (tag %j, %s)", async (tag, key, row) => {
  const { read, worldOf, bytes } = await open({ tag });
  const vote = await worldOf(key).run1(prepare([put(tag + key, "5")]));
  expect(await read({ start: bytes("i2") })).toEqual(ROWS.slice(2));
  expect(await settled(read({}, { timeoutMs: 100 }))).toBe("declined");
  const waiting = read({ limit: 2 });
  await worldOf(key).run(5);
  await worldOf(key).run1(finish(vote));
  expect(await settled(waiting)).toEqual([ROWS[0], row, "more"]);
});

test.each([
  ["r0", "i0=undefined"],
  ["i0", ROWS[1]],
])("the key %s is not returned once it has expired", async (key, first) => {
  const { read, write } = await open();
  await write(key, "0", 50);
  // The clocks move before the leader can log the expiry.
  for (const { clock } of worlds) clock.advance(60);
  expect([[first, "more"], "declined"]).toContainEqual(await settled(read({ limit: 1 })));
  await Promise.all(worlds.map((world) => world.run(200)));
  expect(await read({ limit: 1 })).toEqual([first, "more"]);
});

test("scan-and-fetch enforces the response size limit and the memory limit", async () => {
  const { read, write } = await open({ responseBytes: 60 });
  expect(await read()).toEqual([ROWS[0], ROWS[1], "more"]);
  await expect(read({}, { memory: { take: () => false } })).rejects.toMatchObject({
    code: "OVERLOADED",
  });
  await write("r0", "x".repeat(100));
  expect(await read()).toBe("declined");
});

test("a node that lacks a replica says that the call is not supported", async () => {
  const { read } = await open({ here: 3 });
  expect(await read()).toBe("unsupported");
});
