import { expect, test, vi } from "vitest";
import { Handle } from "../../src/shared/api/handle.js";
import { openPair } from "./rig.js";

test.each(["owner", "follower"] as const)(
  "a take of the %s narrows its range to pass an entry that keeps changing",
  async (role) => {
    const db = (await openPair())[role];
    await db.putMany(Object.entries({ a: "0", b: "0" }));
    const call = Reflect.get(Handle.prototype, "call");
    using spy = vi.spyOn(Handle.prototype, "call");
    spy.mockImplementation(async function (this: Handle, ...args) {
      if (args[0] === "txn") await db.increment("a");
      return call.apply(this, args);
    });
    expect(await db.take({ gte: "a" })).toMatchObject([{ key: "b" }]);
  },
);
