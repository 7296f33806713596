import assert from "node:assert/strict";
import { SeededRandom } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { Admission } from "../../calls/rpc/admission.js";
import { toMapKey, toStoreKey } from "../../model/kv/keyspace.js";
import { ShardUsage } from "../../shard/state/shard-usage.js";
import { encodeStoredRecord } from "../../shard/state/stored-record.js";
import { FairShare } from "./fair-share.js";
import { ClientRates, KeyspaceRate } from "./rates.js";

test("clients get equal shares of a rate limit, even if the busiest one always asks first", () => {
  const share = new FairShare(96);
  const underWay: string[] = [];
  for (let step = 0; step < 1_000; step += 1) {
    const finished = underWay.shift();
    if (finished !== undefined) share.add(finished, -1);
    for (const client of ["noisy", "second", "third"]) {
      while (share.allows(client, 1)) {
        share.add(client, 1);
        underWay.push(client);
      }
    }
    assert.ok(share.allows("newcomer", 1));
  }
  // The noisy one also takes the place that has just become free.
  expect(["noisy", "second", "third"].map((client) => share.heldBy(client))).toEqual([33, 32, 32]);
});

test("a limit is exceeded by at most 25%, however many clients there are", () => {
  const share = new FairShare(100);
  for (let at = 0; at < 1_000; at += 1) if (share.allows(`${at}`, 1)) share.add(`${at}`, 1);
  expect(share.total).toBe(125);
});

test("per-client limits refuse only that client, and only temporarily", () => {
  let nowMs = 0;
  const admission = new Admission({
    concurrentRequests: 100,
    concurrentScans: 10,
    requestBytes: 100,
    clientRequests: 1,
    clientWatches: 1,
    clientRates: new ClientRates(2, { monotonicMs: () => nowMs }),
  });
  admission.enter(1, "ada", {});
  admission.enterStream("watch", "ada", {});
  expect(() => admission.enterStream("scan", "ada", {})).toThrow("--max-client-requests");
  expect(() => admission.enterStream("watch", "ada", {})).toThrow("--max-client-watches");
  admission.leave(1, "ada");
  expect(() => admission.enter(1, "ada", {})).toThrow("--max-client-rate");
  admission.enter(1, "bob", {});
  nowMs = 500;
  admission.enter(1, "ada", {});
  expect(admission.requests).toBe(2);
});

test.each([
  { demands: [500, 0, 0], shares: [90, 0, 0] },
  { demands: [500, 200, 10], shares: [40, 40, 10] },
])(
  "nodes that receive $demands calls divide a rate limit of 90 into $shares",
  ({ demands, shares }) => {
    const nodes = demands.map((demand) => ({ demand, rate: new KeyspaceRate(), admitted: 0 }));
    for (let second = 0; second < 13; second += 1) {
      for (const node of nodes) {
        for (let call = 0; call < node.demand; call += 1) {
          const isAdmitted = node.rate.admit(90, 1_000 * (second + call / node.demand));
          if (isAdmitted && second >= 3) node.admitted += 1;
        }
        const others = nodes.filter((one) => one !== node).map(({ rate }) => rate.demand);
        node.rate.endRound(1_000, others);
      }
    }
    expect(nodes.map(({ admitted }) => Math.round(admitted / 10))).toEqual(shares);
  },
);

test("quota usage is exact even if keys change while they are being counted", () => {
  const random = new SeededRandom(1);
  const records = new Map<string, Uint8Array>();
  const namesIn = (prefix: string) => [...records.keys()].filter((one) => one.startsWith(prefix));
  const usage = new ShardUsage({
    getSync: (key) => records.get(toMapKey(key)),
    keysSync: ({ prefix, gt }) =>
      namesIn(toMapKey(prefix))
        .filter((name) => name > toMapKey(gt))
        .sort()
        .map((name) => Buffer.from(name, "latin1")),
  });
  const writeSome = (): void => {
    for (let count = 0; count < 4_000; count += 1) {
      const key = toStoreKey(1 + random.nextInt(2), Buffer.from(`${random.nextInt(2_000)}`));
      const size = random.nextInt(6);
      const stored = size === 5 ? null : encodeStoredRecord(1, 0, Buffer.alloc(size));
      usage.noteWrite(key, stored);
      if (stored === null) records.delete(toMapKey(key));
      else records.set(toMapKey(key), stored);
    }
  };
  writeSome();
  usage.track(new Set([1]));
  while (usage.countSlice()) writeSome();
  writeSome();
  const sizes = namesIn("\0\x01").map(
    (name) => name.length + (records.get(name)?.length ?? 0) - 18,
  );
  expect(usage.of(1)).toEqual({ keys: sizes.length, bytes: sizes.reduce((a, b) => a + b) });
});
