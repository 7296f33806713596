import type { Clock } from "@titan/platform";
import { expect, test } from "vitest";
import type { ShardStatus } from "../../shard/shard-replica.js";
import { HEAD_KEY } from "../../shard/state/system-keys.js";
import type { StoreView } from "../../shard/store/shard-store.js";
import { LocalPins } from "./local-pins.js";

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
  const clock = { schedule, wallMs: () => 0 } as unknown as Clock;
  const pins = new LocalPins({ self: 1, clock, replica });
  const pin = (id: number) => pins.pin(String(id), { shard: 0 }, false, { timeoutMs: 1 });
  const open = () => views.filter(({ isOpen }) => isOpen).length;

  for (let id = 0; id < 16; id += 1) await pin(id);
  await pin(0);
  await expect(pin(16)).rejects.toMatchObject({ code: "CLUSTER_STATE" });
  expect(open()).toBe(16);
  expect([pins.renew("0", 0).length, pins.renew("0", 1).length, open()]).toEqual([1, 0, 15]);
  for (const expire of timers) expire();
  expect([open(), timers.size]).toEqual([0, 0]);
});

test("a retry that pins a later cut leaves the earlier pin readable", async () => {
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
  const clock = { schedule: () => () => {}, wallMs: () => lastCommit } as unknown as Clock;
  const pins = new LocalPins({ self: 1, clock, replica });
  const pinAt = (cut: number) =>
    pins.pin("id", { shard: 0, lastCommit: cut }, false, { timeoutMs: 1 });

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
