/** Scan and fetch at a node that lacks replicas, and scans of keys alone, on virtual time. */
import { afterEach, expect, test, vi } from "vitest";
import type { CallTrace } from "../../src/model/call-trace.js";
import type { ScanAndFetch } from "../../src/model/kv/commit.js";
import { KvError } from "../../src/model/kv/kv-error.js";
import type { RequestScope } from "../../src/model/request-scope.js";
import type { PeerHandler } from "../../src/peer/peer-calls.js";
import { servePeers } from "../../src/routing/shard-access.js";
import { serveShardProbes } from "../../src/routing/transactions/selections.js";
import { BufferedStore } from "../../src/shard/state/buffered-store.js";
import { FakeCluster, routerOf } from "../support/fake-cluster.js";
import { fakePeers } from "../support/fake-peers.js";
import { KV_LIMITS } from "../support/kv-limits.js";
import { runUntilSettled, ShardWorld } from "../support/shard-world.js";
import { finish, prepare, put } from "../support/transaction-commands.js";

const NOTHING = new Uint8Array(0);
const ROWS = Array.from({ length: 10 }, (_, n) => `i${n}=record ${n}`);
const KEYS = ROWS.map((_, n) => `i${n}=`);
const KEYS_ONLY = { keysOnly: true, fetchPrefix: undefined };
/** By shard, the nodes that have it. Node 1 coordinates. */
const PLACES = {
  here: [[1], [1], [1], [1]],
  spread: [[1], [2], [2], [3]],
  elsewhere: Array.from({ length: 4 }, () => [2, 3]),
};
const worlds: ShardWorld[] = [];
const bytes = (key: string) => Buffer.from(key);
const text = (value?: Uint8Array) => value && Buffer.from(value).toString();

afterEach(async () => {
  vi.restoreAllMocks();
  for (const world of worlds.splice(0)) await world.close();
});

/** Four shards with the entries `i0` to `i9`, which refer to the records `r0` to `r9`. */
async function open(place: keyof typeof PLACES, responseBytes = KV_LIMITS.responseBytes) {
  const { map } = new FakeCluster({ nodes: 1, shards: 4 });
  for (const _ of map.shards) worlds.push(new ShardWorld());
  const replicas = (await Promise.all(worlds.map((world) => world.found(1)))).flat();
  const shards = map.shards.map((one) => ({ ...one, replicas: PLACES[place][one.shard]! }));
  const handlers = new Map<string, PeerHandler>();
  const serving = fakePeers({ serve: handlers.set.bind(handlers) });
  servePeers(serving, { replica: (at) => replicas[at] });
  serveShardProbes(serving, { replica: (at) => replicas[at] }, worlds[0]!.clock);
  const onCall = vi.fn<(to: number, method: string) => unknown>();
  const sent = { bytes: 0 };
  const call = async (to: number, method: string, body: Uint8Array, scope: RequestScope) => {
    await onCall(to, method);
    const answer = await handlers.get(method)!(1, body, { timeoutMs: scope.timeoutMs });
    sent.bytes += answer.length;
    return answer;
  };
  const view = {
    replica: (shard: number) => (shards[shard]!.replicas.includes(1) ? replicas[shard] : undefined),
    peers: fakePeers({ call }),
  };
  const current = { ...map, shards };
  const router = routerOf(() => current, view, worlds[0]!.clock, { ...KV_LIMITS, responseBytes });
  const worldOf = (key: string) => worlds[router.shardOf(bytes(key))]!;
  const write = (key: string, value: string, ttlMs = 0) => worldOf(key).put(key, value, ttlMs);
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
    const rows = found.rows.map((row) => `${text(row.key)}=${text(row.fetched ?? row.value)}`);
    const values = found.reads.map(({ entry }) => text(entry?.value));
    return [...values, ...rows, ...(found.hasMore ? ["more"] : [])];
  };
  return { read, write, worldOf, replicas, onCall, sent };
}

const settled = <Result>(promise: Promise<Result>) => runUntilSettled(worlds, 5, promise);

test("a page takes two calls to each peer, and ends at its limit of rows or bytes", async () => {
  const { read, onCall } = await open("spread");
  expect(await read({ limit: 10 })).toEqual(ROWS);
  expect(onCall.mock.calls.join(" ")).toBe("2,scanPage 3,scanPage 2,fetchPage 3,fetchPage");
  expect(await read({ limit: 2, reverse: true })).toEqual([ROWS[9], ROWS[8], "more"]);
  expect(await read({ maxBytes: 70 })).toEqual([ROWS[0], ROWS[1], "more"]);
  const keys = [bytes("r1"), bytes("none")];
  expect(await read({ keys, maxBytes: 1 })).toEqual(["record 1", undefined, ROWS[0], "more"]);
  for (const [n, row] of ROWS.entries())
    expect(await read({ start: bytes(`i${n}`), end: bytes(`i${n}\0`) })).toEqual([row]);
});

test("a write between the scan and the fetch causes a retry only if it affects the page", async () => {
  const { read, write, onCall } = await open("elsewhere");
  const readAround = async (key: string, value: string) => {
    onCall.mockClear();
    onCall.mockReturnValueOnce(undefined).mockImplementationOnce(() => write(key, value));
    return [await settled(read({ limit: 2 })), onCall.mock.calls.length];
  };
  expect(await readAround("i8", "5")).toEqual([[ROWS[0], ROWS[1], "more"], 2]);
  expect(await readAround("r1", "new")).toEqual([[ROWS[0], "i1=new", "more"], 4]);
  expect(await readAround("i0+", "5")).toEqual([[ROWS[0], "i0+=record 5", "more"], 4]);
  onCall.mockImplementation(() => write("r0", "again"));
  expect(await settled(read())).toBe("declined");
});

test.each([
  ["elsewhere", "r1", {}, [ROWS[0], "i1=5"]],
  ["elsewhere", "i0+", KEYS_ONLY, ["i0=", "i0+="]],
  ["here", "i0+", KEYS_ONLY, ["i0=", "i0+="]],
] as const)("a read %s waits for a prepared write of %s", async (place, key, more, rows) => {
  const { read, worldOf } = await open(place);
  const vote = await worldOf(key).run1(prepare([put(key, "5")]));
  expect(await read({ start: bytes("i2") })).toEqual(ROWS.slice(2));
  expect(await settled(read(more, { timeoutMs: 100 }))).toBe("declined");
  const waiting = read({ ...more, limit: 2 });
  await worldOf(key).run(5);
  await worldOf(key).run1(finish(vote));
  expect(await settled(waiting)).toEqual([...rows, "more"]);
});

/** Skips `i1` of the keys from `i1` to `i3` and from `i6` to `i8`. */
function selecting(limit: number): Partial<ScanAndFetch> {
  const parts = [
    { head: "i", from: "1", to: "4" },
    { head: "i", from: "6", to: "9" },
  ];
  return { limit, selection: { parts, match: "each", skip: 1, countOnly: false, work: 0 } };
}

test("a selection is repeated only after a write within what it has skipped or read", async () => {
  const { read, write, onCall } = await open("elsewhere");
  const readAround = async (key: string) => {
    let fetches = 0;
    onCall.mockImplementation(
      (_, method) => method === "fetchPage" && ++fetches === 1 && write(key, "0"),
    );
    return [await settled(read(selecting(3))), fetches];
  };
  // An attempt fetches twice: the entries, and then their records.
  expect(await readAround("i5")).toEqual([[ROWS[2], ROWS[3], ROWS[6], "more"], 2]);
  expect(await readAround("i8")).toEqual([[ROWS[2], ROWS[3], ROWS[6], "more"], 2]);
  expect(await readAround("i1+")).toEqual([["i1+=record 0", ROWS[2], ROWS[3], "more"], 3]);
});

test.each(["here", "spread"] as const)(
  "a selection %s never skips a key that is due, or passes a prepared write",
  async (place) => {
    const { read, write, worldOf } = await open(place);
    expect(await settled(read(selecting(1)))).toEqual([ROWS[2], "more"]);
    const vote = await worldOf("i1+").run1(prepare([put("i1+", "5")]));
    expect(await settled(read(selecting(1), { timeoutMs: 100 }))).toBe("declined");
    await worldOf("i1+").run1(finish(vote));
    expect(await settled(read(selecting(1)))).toEqual(["i1+=record 5", "more"]);
    await write("i1", "1", 50);
    await Promise.all(worlds.map((world) => world.run(51)));
    expect([[ROWS[2], "more"], "declined"]).toContainEqual(await settled(read(selecting(1))));
  },
);

test.each(["here", "spread"] as const)(
  "a selection %s is declined after a failure of the cluster, but not after a defect",
  async (place) => {
    const { read, replicas } = await open(place);
    const failWith = (error: Error, request = selecting(1)) => {
      vi.spyOn(replicas[3]!.rows, "probed").mockImplementation(() => {
        throw error;
      });
      return settled(read(request));
    };
    expect(await failWith(new KvError({ code: "NOT_SERVING", message: "stop" }))).toBe("declined");
    for (const defect of [new TypeError("bug"), new KvError({ code: "INTERNAL", message: "bug" })])
      await expect(failWith(defect)).rejects.toBe(defect);
  },
);

test("the work of a selection includes a round that has failed", async () => {
  const { read, onCall } = await open("spread");
  onCall.mockImplementation((to) => {
    if (to === 3) throw new KvError({ code: "TIMED_OUT", message: "late" });
  });
  const request = selecting(1);
  expect(await settled(read(request))).toBe("declined");
  expect(request.selection?.work).toBeGreaterThan(0);
});

test("a peer sends few large values, and the limits of a response and of memory apply", async () => {
  const { read, write, sent } = await open("elsewhere", 100_000);
  const large = "x".repeat(70_000);
  for (const n of ROWS.keys()) await write(`r${n}`, large);
  expect(await read({ maxBytes: 1 })).toEqual([`i0=${large}`, "more"]);
  const records = { prefix: bytes("r"), fetchPrefix: undefined, maxBytes: 1 };
  expect(await settled(read(records))).toEqual([`r0=${large}`, "more"]);
  expect(sent.bytes).toBeLessThan(3 * large.length);
  const memory = { take: (size: number) => size < large.length };
  await expect(read({}, { memory })).rejects.toMatchObject({ code: "OVERLOADED" });
  expect(await read({ keys: [bytes("r5")] })).toBe("declined");
});

test.each([
  ["TIMED_OUT", "declined"],
  ["OVERLOADED", "declined"],
] as const)(
  "after a peer fails with %s, the read is %s and the next read tries another peer",
  async (code, result) => {
    const { read, onCall } = await open("elsewhere");
    onCall.mockRejectedValue(new KvError({ code, message: "refused" }));
    expect([await read(), await read()]).toEqual([result, result]);
    expect(onCall.mock.calls.map(([to]) => to)).toEqual([2, 3]);
    onCall.mockResolvedValue(undefined);
    expect(await read()).toEqual(ROWS);
  },
);

test.each(["here", "spread"] as const)("a scan of keys reads no values (%s)", async (place) => {
  const { read, write, replicas } = await open(place);
  await write("i0", "0", 50);
  const values = vi.spyOn(BufferedStore.prototype, "entriesSync");
  const barriers = replicas.map(({ group }) => vi.spyOn(group, "readIndex"));
  expect(await read({ ...KEYS_ONLY, wholeRange: true, limit: 9 })).toBe("declined");
  for (const barrier of barriers) expect(barrier).not.toHaveBeenCalled();
  expect(await read({ ...KEYS_ONLY, wholeRange: true, limit: 10 })).toEqual(KEYS);
  expect(values).not.toHaveBeenCalled();
  // The clocks move before the leader can log the expiry.
  for (const { clock } of worlds) clock.advance(60);
  expect([KEYS.slice(1), "declined"]).toContainEqual(await settled(read(KEYS_ONLY)));
  await Promise.all(worlds.map((world) => world.run(200)));
  expect(await read(KEYS_ONLY)).toEqual(KEYS.slice(1));
});

test.each([
  ["here", ["store.read 0", "raft.read 0"]],
  ["spread", ["store.read 0", "raft.read 0", "store.read 0"]],
] as const)(
  "the trace records each phase of reading a page with its shard (%s)",
  async (place, expected) => {
    const { read } = await open(place);
    const ended: string[] = [];
    const trace: CallTrace = {
      begin: (name, shard) => ({
        traceparent: undefined,
        end: () => ended.push(`${name} ${shard}`),
      }),
    };
    await read({}, { trace });
    expect(ended).toEqual(expected);
  },
);
