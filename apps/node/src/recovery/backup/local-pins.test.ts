import type { Clock } from "@titan/platform";
import { tokenOf } from "@titan/ring";
import { expect, test } from "vitest";
import { toStoreKey } from "../../model/kv/keyspace.js";
import { toRevision } from "../../model/kv/requests.js";
import type { ShardStatus } from "../../shard/shard-replica.js";
import { encodeStoredRecord } from "../../shard/state/stored-record.js";
import { HEAD_KEY } from "../../shard/state/system-keys.js";
import type { StoreView } from "../../shard/store/shard-store.js";
import { LocalPins } from "./local-pins.js";
import { decodePinRequest } from "./pin-request.js";

test("snapshots are bounded, and released when their shard is done or their lease ends", async () => {
  const timers = new Set<() => void>();
  const schedule = (_delayMs: number, callback: () => void) => {
    timers.add(callback);
    return () => void timers.delete(callback);
  };
  const views: { isOpen: boolean }[] = [];
  const replica = () => ({
    status: () => ({ keys: 0 }) as ShardStatus,
    pin: async () => {
      const view = { isOpen: true, getSync: () => {}, release: () => void (view.isOpen = false) };
      views.push(view);
      return { view: view as unknown as StoreView, nowMs: 0 };
    },
  });
  const clock = { schedule, wallMs: () => 0, monotonicMs: () => 0 } as unknown as Clock;
  const pins = new LocalPins({ self: 1, clock, replica });
  const pin = (id: number) =>
    pins.pin(String(id), { kind: "observed", shard: 0, lastCommit: 0 }, { timeoutMs: 1 });
  const open = () => views.filter(({ isOpen }) => isOpen).length;

  for (let id = 0; id < 16; id += 1) await pin(id);
  await pin(0);
  await expect(pin(16)).rejects.toMatchObject({ code: "CLUSTER_STATE" });
  expect(open()).toBe(16);
  expect([pins.renew("0", 0).length, pins.renew("0", 1).length, open()]).toEqual([1, 0, 15]);
  for (const expire of timers) expire();
  expect([open(), timers.size]).toEqual([0, 0]);
});

test("a retry that pins a later snapshot leaves the earlier snapshot readable", async () => {
  let lastCommit = 5;
  const replica = () => ({
    status: () => ({ keys: 0 }) as ShardStatus,
    pin: async () => {
      const getSync = (key: Uint8Array) =>
        HEAD_KEY.equals(key) ? undefined : Uint8Array.of(1, lastCommit);
      const view = {
        isOpen: true,
        getSync,
        entriesSync: () => [],
        release: () => void (view.isOpen = false),
      };
      return { view: view as unknown as StoreView, nowMs: 0 };
    },
  });
  const clock = {
    schedule: () => () => {},
    wallMs: () => lastCommit,
    monotonicMs: () => 0,
  } as unknown as Clock;
  const pins = new LocalPins({ self: 1, clock, replica });
  const pinAt = (cut: number) =>
    pins.pin("id", { kind: "observed", shard: 0, lastCommit: cut }, { timeoutMs: 1 });

  const pin = await pinAt(5);
  lastCommit = 9;
  await pinAt(9);
  await expect(pinAt(7)).rejects.toMatchObject({ metadata: { snapshot: "lost" } });
  expect(await pinAt(5)).toBe(pin);
  const range = {
    keyspaceId: 1,
    prefix: Uint8Array.of(),
    after: Uint8Array.of(),
    sinceRevision: 0,
  };
  expect(await pins.read({ backupId: "id", pin, ...range })).toMatchObject({ lost: "" });
});

test("a stale backup's snapshot covers exactly its key range, whether or not the replica has applied a split", async () => {
  const keys = Array.from({ length: 20 }, (_, at) => Buffer.from(`k${at}`));
  const value = encodeStoredRecord(toRevision(1), 0, Uint8Array.of());
  const entriesSync = () => keys.map((key) => ({ key: toStoreKey(1, key), value }));
  const view = { isOpen: true, getSync: () => {}, release: () => {}, entriesSync };
  let layout: object | undefined;
  const replica = () => ({
    status: () => ({ keys: 0 }) as ShardStatus,
    pin: async () => ({ view, nowMs: 0, layout }) as never,
  });
  const clock = {
    schedule: () => () => {},
    wallMs: () => 0,
    monotonicMs: () => 0,
  } as unknown as Clock;
  const pins = new LocalPins({ self: 1, clock, replica });
  const lowerHalf = decodePinRequest({
    backupId: "",
    shards: [{ shard: 0, shardCount: 2, endToken: "8000000000000000" }],
    stale: true,
    avoidNode: 0,
  });

  const pin = await pins.pin("behind", lowerHalf, { timeoutMs: 1 });
  const all = { keyspaceId: 1, prefix: Uint8Array.of(), after: Uint8Array.of(), sinceRevision: 0 };
  const { entries } = await pins.read({ backupId: "behind", pin, ...all });
  const own = keys.filter((key) => tokenOf(key) < 2n ** 63n);
  expect(entries.map(({ key }) => Buffer.from(key))).toEqual(own);
  expect(own.length).toBeLessThan(keys.length);

  layout = { generation: 2, end: 2n ** 62n };
  const past = pins.pin("past", lowerHalf, { timeoutMs: 1 });
  await expect(past).rejects.toMatchObject({ metadata: { snapshot: "lost" } });
});
