import { COUNT, type Counting } from "@titan/kv-common";
import { afterEach, expect, test, vi } from "vitest";
import { Commits } from "../../src/shared/owner/commits.js";
import { openPair, range } from "./rig.js";

afterEach(() => void vi.restoreAllMocks());

/** @param stepKeys replaces the size of a step. */
async function open(stepKeys: number) {
  const pair = await openPair();
  await pair.owner.putMany(range(10).map((at) => [`k${at}`, "v"] as const));
  const scan = Reflect.get(Commits.prototype, "scan");
  vi.spyOn(Commits.prototype, "scan").mockImplementation(function (this: Commits, resources, args) {
    const countUpTo = Math.min(stepKeys, args[8] as number);
    return scan.call(this, resources, [...args.slice(0, 8), countUpTo] as never);
  });
  return pair;
}

test("a shared store's owner counts keys in steps, all from the transaction's snapshot", async () => {
  const { owner, follower } = await open(2);
  const count = async (tx: object): Promise<unknown> => {
    await owner.delete("k5");
    const ranges = [{}, { gt: "k1", lte: "k7" }, { limit: 5 }, { limit: 0 }, { prefix: "x" }];
    return Promise.all(ranges.map((one) => (tx as Counting)[COUNT]!(one)));
  };
  expect(await follower.transaction(count, { readOnly: true })).toEqual([10, 6, 5, 0, 0]);
});

test("a transaction's count is not delegated to the owner if the transaction may write", async () => {
  const { follower } = await openPair();
  expect(await follower.transaction((tx) => COUNT in tx)).toBe(false);
});
