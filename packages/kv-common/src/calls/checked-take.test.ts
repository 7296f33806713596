import { expect, test } from "vitest";
import { takeChecked, takeHoldMs } from "./checked-take.js";

/** A take from the keys `stored`, of which those in `busy` change before each removal. */
function takeFrom(stored: number[], busy: number[], limit: number): Promise<number[]> {
  const entries = stored.map((key) => ({ key: Uint8Array.of(key), value: new Uint8Array() }));
  const keyOf = ({ key }: { key: Uint8Array }): number => key[0] ?? 0;
  return takeChecked({
    reverse: false,
    decodes: () => true,
    async hold(bounds) {
      const after = bounds && "gt" in bounds ? keyOf({ key: bounds.gt }) : -1;
      return entries.filter((entry) => keyOf(entry) > after).slice(0, limit);
    },
    async remove(held) {
      const unchanged = held.filter((entry) => !busy.includes(keyOf(entry)));
      return unchanged.length === held.length ? "removed" : unchanged;
    },
    conflict: (message) => new Error(message),
  }).then((taken) => taken.map(keyOf));
}

test("an entry that changes before its removal is not returned", async () => {
  expect(await takeFrom([1, 2, 3], [2], 3)).toEqual([1, 3]);
});

test("keys that keep changing do not block the entries behind them", async () => {
  expect(await takeFrom([1, 2, 3], [1, 2], 1)).toEqual([3]);
});

test("a take fails instead of reporting an empty range if all entries keep changing", async () => {
  await expect(takeFrom([1], [1], 1)).rejects.toThrow("pass holdMs");
});

test("a hold lasts as long as the call's timeout, within bounds", () => {
  expect([undefined, 100, 30_000, Infinity].map((ms) => takeHoldMs(ms))).toEqual([
    5_000, 5_000, 30_000, 600_000,
  ]);
});
