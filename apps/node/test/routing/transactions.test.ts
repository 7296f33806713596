import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { Commit } from "../../src/model/kv/commit.js";
import { KvError } from "../../src/model/kv/kv-error.js";
import type { Compare } from "../../src/model/kv/requests.js";
import { TestCluster } from "../../src/testing/index.js";
import { bytes, text } from "../support/routed-shard.js";
import { put, TransactionRig } from "../support/transaction-rig.js";

let rig: TransactionRig;
beforeAll(async () => {
  const limits = { maxBatchOperations: 50, maxResponseBytes: 2_000 };
  // Tests count steps, so none may be repeated because it was slow.
  const timing = { electionTimeout: 30_000, requestTimeout: 60_000 };
  rig = new TransactionRig(await TestCluster.start({ nodes: 1, ...limits, ...timing }), 30_000);
  // A live coordinator must release its own locks.
  rig.setRecovery(false);
  await rig.write(rig.keys(), "");
});
afterEach(async () => {
  await rig.unlocked();
  expect(rig.router.transactionStats.active).toBe(0);
});
afterAll(() => rig.cluster.shutdown());

const NOTHING: Commit = { reads: [], ranges: [], operations: [] };
const absent = (key: Uint8Array): Compare => ({
  type: "exists",
  operator: "equal",
  key,
  exists: false,
});
const get = (key: Uint8Array) => ({ type: "get", key }) as const;
const under = (prefix: string) => ({ prefix: bytes(prefix), start: bytes(""), end: bytes("") });
const commit = (request: Partial<Commit>, call = rig.call()) =>
  rig.router.commit({ ...NOTHING, ...request }, call);
const lost = () => new KvError({ code: "PEER_UNREACHABLE", message: "lost", outcome: "unknown" });

test("a txn returns results in order with each key's revision, and a retry repeats them", async () => {
  const [a, b, c] = rig.keys();
  const then = [put(c, "c"), put(a, "first"), put(a, "a"), get(a), get(b)];
  const txn = { compares: [absent(a)], then, otherwise: [put(b, "else"), get(a)] };
  const call = await rig.callWithId();
  const first = await rig.router.txn(txn, call);
  const { revision } = await rig.read(a);
  expect(first.results).toMatchObject([
    { position: { shard: 2, revision: (await rig.read(c)).revision } },
    { position: { shard: 0, revision } },
    { position: { shard: 0, revision } },
    { entry: { revision } },
    { entry: undefined },
  ]);
  expect(structuredClone(await rig.router.txn(txn, call))).toEqual(structuredClone(first));
  expect(await rig.values([a, b, c])).toEqual(["a", undefined, "c"]);
  expect(await rig.router.txn(txn, rig.call())).toMatchObject({ succeeded: false });
  expect(await rig.values([a, b, c])).toEqual(["a", "else", "c"]);
});

test.each([0, 1, 3])(
  "a commit reports a conflicting key on shard %i, but a retry does not conflict with its own writes",
  async (shard) => {
    const keys = rig.keys();
    const reads = [await rig.read(keys[shard]!)];
    const writing = (value: string) => ({ reads, operations: keys.map((key) => put(key, value)) });
    const call = await rig.callWithId();
    const answers = await Promise.all([commit(writing("1"), call), commit(writing("1"), call)]);
    expect(answers).toMatchObject([{ committed: true }, answers[0]]);
    const { committed, conflicts } = await commit(writing("2"));
    expect([committed, conflicts.map(text)]).toEqual([false, [text(keys[shard])]]);
    expect(await rig.values(keys)).toEqual(["1", "1", "1", "1"]);
  },
);

test("a commit detects a phantom key in a range that the transaction read", async () => {
  const [a, b, c] = rig.keys("range/");
  await rig.write([a, c], "1");
  const ranges = [{ ...under("range/"), entries: [await rig.read(c), await rig.read(a)] }];
  const { keyspace, limits: scope } = rig.call();
  const getMany = () =>
    rig.router.getMany(keyspace, { keys: [c, a, a, bytes("z")], ranges }, scope);
  expect(await getMany()).toHaveLength(4);
  expect(await commit({ ranges, operations: [put(b, "1")] })).toMatchObject({
    committed: true,
    revisions: [{ shard: 1 }],
  });
  expect((await commit({ ranges })).conflicts.map(text)).toEqual([text(b)]);
  expect(await getMany()).toBeUndefined();
});

test("a cross-shard transfer writes three log entries, and a consistent read writes none", async () => {
  const [a, b] = rig.keys();
  const steps: string[] = [];
  const router = rig.coordinator((step, send) => {
    steps.push(step);
    return send();
  });
  await rig.write([b, a], "1", router);
  expect(steps.splice(0)).toEqual(["prepare 0", "decide 1", "finish 0"]);
  await rig.values([a, b], router);
  expect(steps).toEqual(["inspect 0", "inspect 1", "validate 0", "validate 1"]);
});

test("a read-only commit fails if it read two keys as absent that were never absent at the same time", async () => {
  const [a, b] = rig.keys();
  let turn: Promise<unknown> = Promise.resolve();
  // One of the keys always exists, but never the one that is being read.
  const router = rig.coordinator((step, send) => {
    if (!/inspect|validate/.test(step)) return send();
    const [key, other] = step.endsWith("0") ? [a, b] : [b, a];
    const swap = () =>
      rig.router.batch([{ type: "delete", key }, put(other, "")], false, rig.call());
    const result = turn.then(swap).then(send);
    turn = result;
    return result;
  });
  const reads = [a, b].map((key) => ({ key, revision: 0 }));
  expect(await router.commit({ ...NOTHING, reads }, rig.call())).toMatchObject({
    committed: false,
  });
  expect(router.transactionStats.lockedReads).toBe(1);
});

test.each([
  ["prepare 1", "request", false, "ok"],
  ["prepare 1", "response", false, "ok"],
  ["decide 3", "request", false, "ok"],
  ["decide 3", "response", false, "unknown"],
  ["decide 3", "response", true, "ok"],
  ["finish 1", "request", false, "ok"],
  ["finish 1", "response", true, "ok"],
])(
  "a transaction is applied when %s loses its %s (write ID: %s), and the caller sees: %s",
  async (failing, what, hasId, expected) => {
    const keys = rig.keys();
    let isDue = true;
    const router = rig.coordinator(async (step, send) => {
      if (step !== failing || !isDue) return send();
      isDue = false;
      if (what === "response") await send();
      throw lost();
    });
    const txn = {
      compares: keys.map(absent),
      then: keys.map((key) => put(key, "1")),
      otherwise: [],
    };
    const end = await router.txn(txn, hasId ? await rig.callWithId() : rig.call()).then(
      ({ succeeded }) => succeeded && "ok",
      (error: unknown) => (error as KvError).outcome,
    );
    expect([end, await rig.values(keys)]).toEqual([expected, ["1", "1", "1", "1"]]);
  },
);

test.each([
  ["prepare 1", lost()],
  ["decide 3", new KvError({ code: "DISK_FULL", message: "full" })],
])("if %s keeps failing, nothing is applied", async (failing, error) => {
  const keys = rig.keys();
  const router = rig.coordinator((step, send) =>
    step === failing ? Promise.reject(error) : send(),
  );
  const call = rig.call(error.code === "DISK_FULL" ? undefined : 300);
  await expect(rig.write(keys, "1", router, call)).rejects.toMatchObject({
    outcome: "not-applied",
  });
  expect(await rig.values(keys)).toEqual(keys.map(() => undefined));
});

test("a commit responds once its writes are applied, so that the next write follows them", async () => {
  const [a, b] = rig.keys();
  const [next] = rig.keys();
  let refusals = 2;
  const router = rig.coordinator(async (step, send) => {
    if (step !== "finish 0") return send();
    await rig.write([next], "meanwhile");
    if (refusals-- > 0) throw new KvError({ code: "OVERLOADED", message: "busy" });
    return send();
  });
  await router.commit({ ...NOTHING, operations: [put(a, "1"), put(b, "1")] }, rig.call());
  await rig.write([next], "after");
  const [first, second] = [await rig.read(a), await rig.read(next)];
  expect([first.value, second.value]).toEqual(["1", "after"]);
  expect(first.revision).toBeLessThan(second.revision);
});

test("a response holds values that exceed their shard's share of the limit", async () => {
  const [a, b, c, d] = rig.keys();
  const large = "x".repeat(1_500);
  await rig.write([b], large);
  expect(await rig.values([a, b, c])).toEqual([undefined, large, undefined]);
  const txn = { compares: [], then: [put(a, "1"), get(b), get(c), put(d, "1")], otherwise: [] };
  const { results } = await rig.router.txn(txn, rig.call());
  expect(results.map((step) => step.type === "get" && text(step.entry?.value))).toEqual([
    false,
    large,
    undefined,
    false,
  ]);
});

test("an oversized consistent read stops without reading every shard in full", async () => {
  const keys = rig.keys();
  await rig.write(keys, "x".repeat(1_500));
  const spies = rig.replicas.map((replica) => vi.spyOn(replica, "inspect"));
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  await expect(rig.values(keys)).rejects.toMatchObject({ code: "RESPONSE_TOO_LARGE" });
  const votes = await Promise.all(
    spies.flatMap(({ mock }) => mock.results.map((one) => one.value)),
  );
  expect(votes).toMatchObject(keys.map(() => ({ ifTrue: { results: [] } })));
});

test("limits apply to the whole transaction", async () => {
  const [a, b, c] = rig.keys();
  await rig.write([a, c], "x".repeat(1_200));
  const tooLarge = { code: "RESPONSE_TOO_LARGE", outcome: "not-applied" };
  const txn = { compares: [], then: [get(a), put(b, "1"), get(c)], otherwise: [] };
  await expect(rig.router.txn(txn, rig.call())).rejects.toMatchObject(tooLarge);
  await expect(rig.values([a, c])).rejects.toMatchObject(tooLarge);
  const reads = Array.from({ length: 50 }, () => ({ key: b, revision: 0 }));
  await expect(commit({ reads, operations: [put(b, "1")] })).rejects.toMatchObject({
    code: "BATCH_TOO_LARGE",
  });
  expect(await rig.values([b])).toEqual([undefined]);
});

test("empty requests succeed, and inconsistent ranges are refused", async () => {
  expect(await commit({})).toEqual({ committed: true, conflicts: [], revisions: [] });
  expect(await rig.values([])).toEqual([]);
  const entry = { key: bytes("r1"), revision: 1 };
  for (const entries of [
    [entry, entry],
    [{ ...entry, revision: 0 }],
    [{ ...entry, key: bytes("s") }],
  ]) {
    await expect(commit({ ranges: [{ ...under("r"), entries }] })).rejects.toMatchObject({
      code: "FIELD_INVALID",
    });
  }
});

test("a commit uses its keyspace's default TTL, and a quorum keyspace refuses it", async () => {
  const { admin } = rig.cluster.client();
  await admin.createKeyspace("cache", { defaultTtlMs: 60_000 });
  await admin.createKeyspace("carts", { quorum: true });
  const keys = rig.keys();
  const operations = keys.map((key) => put(key, "1"));
  const [cache, carts] = [rig.call(undefined, "cache"), rig.call(undefined, "carts")];
  const read = ({ keyspace, limits: scope }: typeof cache) =>
    rig.router.getMany(keyspace, { keys, ranges: [] }, scope);
  await commit({ operations }, cache);
  expect((await read(cache))?.filter(({ entry }) => entry?.expiresAtMs !== undefined)).toHaveLength(
    4,
  );
  await expect(commit({ operations }, carts)).rejects.toMatchObject({ code: "NEEDS_CONSENSUS" });
  await expect(read(carts)).rejects.toMatchObject({ code: "NEEDS_CONSENSUS" });
});

test.each([
  [1, true],
  [20_000, false],
])("concurrent commits of %i bytes share revisions: %s", async (size, isShared) => {
  const pairs = Array.from({ length: 20 }, () => rig.keys());
  await Promise.all(
    pairs.map(([a, b]) => commit({ operations: [put(a, "x".repeat(size)), put(b, "")] })),
  );
  const reads = await Promise.all(pairs.map(([a]) => rig.read(a)));
  expect(reads.every(({ value }) => value?.length === size)).toBe(true);
  expect(new Set(reads.map(({ revision }) => revision)).size < pairs.length).toBe(isShared);
});
