import { expect, test, vi } from "vitest";
import { Handle } from "../../src/shared/api/handle.js";
import { openPair } from "./rig.js";

/** A codec of the program's own, which the owner cannot apply. */
const codec = (onDecode = (): void => {}) => ({
  name: "text",
  encode: (text: string) => Buffer.from(text),
  decode(bytes: Uint8Array) {
    onDecode();
    return Buffer.from(bytes).toString();
  },
});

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
    expect(await db.view({ values: codec() }).take({ gte: "a" })).toMatchObject([{ key: "b" }]);
  },
);

test.each(["owner", "follower"] as const)(
  "a later write does not overtake a take of the %s with built-in types",
  async (role) => {
    const db = (await openPair())[role];
    for (const values of ["string", "json"] as const) {
      const view = db.view({ values });
      const calls = [view.put("a", "1"), view.take({ gte: "a" }), view.put("a", "2")];
      expect((await Promise.all(calls))[1]).toMatchObject([{ key: "a", value: "1" }]);
      expect(await view.get("a")).toBe("2");
    }
  },
);

test("a take that is aborted while it decodes still returns its entries", async () => {
  const { follower } = await openPair();
  await follower.put("a", "1");
  const abort = new AbortController();
  const values = codec(() => abort.abort());
  const taken = await follower.view({ values }).take({ gte: "a", signal: abort.signal });
  expect([taken.length, await follower.has("a")]).toEqual([1, false]);
});
