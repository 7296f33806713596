import type { Clock } from "@titan/platform";
import { expect, test } from "vitest";
import type { ShardStatus } from "../../shard/shard-replica.js";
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
  const pin = (id: number) => pins.pin(String(id), 0, false, { timeoutMs: 1 });
  const open = () => views.filter(({ isOpen }) => isOpen).length;

  for (let id = 0; id < 16; id += 1) await pin(id);
  await pin(0);
  await expect(pin(16)).rejects.toMatchObject({ code: "CLUSTER_STATE" });
  expect(open()).toBe(16);
  expect([pins.renew("0", 0).length, pins.renew("0", 1).length, open()]).toEqual([1, 0, 15]);
  for (const expire of timers) expire();
  expect([open(), timers.size]).toEqual([0, 0]);
});
