import { afterEach, expect, test, vi } from "vitest";
import { Handle } from "../../src/shared/api/handle.js";
import type { Page } from "../../src/shared/wire/protocol.js";
import { openPair, range } from "./rig.js";

afterEach(() => void vi.restoreAllMocks());

async function open() {
  const pair = await openPair();
  await pair.owner.putMany(range(400).map((at) => [`k${1000 + at}`, "v"] as const));
  const seen = { rows: 0, afterPage: (): unknown => undefined };
  const call = Reflect.get(Handle.prototype, "call");
  vi.spyOn(Handle.prototype, "call").mockImplementation(async function (
    this: Handle,
    name,
    args,
    control,
  ) {
    if (name !== "scan" && name !== "nextRows")
      return call.call(this, name, args as never, control);
    const page = await call.call(this, name, args as never, control);
    seen.rows += (page as Page)[0].length;
    await seen.afterPage();
    return page;
  });
  return { ...pair, seen };
}

test("the owner counts a follower's keys, instead of sending them", async () => {
  const { owner, follower, seen } = await open();
  expect([await follower.count(), seen.rows]).toEqual([400, 3]);
  expect(await follower.count({ gte: "k1100", limit: 290, reverse: true })).toBe(290);
  using snapshot = follower.snapshot();
  await follower.delete("k1000");
  expect([await snapshot.count(), await owner.count()]).toEqual([400, 399]);
});

test.each([
  ["begins again", undefined, 398],
  ["that need not be consistent continues", false, 399],
] as const)(
  "after the shared store's owner changes, a count %s",
  async (_, consistent, expected) => {
    const { owner, follower, seen } = await open();
    seen.afterPage = async () => {
      seen.afterPage = () => undefined;
      await Promise.all([owner.delete("k1000"), owner.delete("k1399")]);
      await owner.close();
    };
    expect(await follower.count({ consistent })).toBe(expected);
  },
);
