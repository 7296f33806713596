/** Scans whose owner goes away. */
import { expect, onTestFinished, test, vi } from "vitest";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { Handle } from "../../src/shared/api/handle.js";
import type { SharedBitcask, SharedOptions } from "../../src/shared/index.js";
import { gather, LONG_TIMEOUT, openPair, range } from "./rig.js";

const KEYS = range(200).map((at) => `k${1000 + at}`);
const REFUSAL = {
  code: "BITCASK_SNAPSHOT_GONE",
  message: expect.stringContaining("consistent: false"),
};

async function filledPair(options?: SharedOptions) {
  const pair = await openPair(options);
  await pair.owner.putMany(KEYS.map((key) => [key, "v"] as const));
  return pair;
}

test.each<SharedOptions>([
  {},
  { index: "disk" },
  { dataFileMaxBytes: 4096 },
  { encryption: { keyId: 1, key: new Uint8Array(32).fill(1) } },
])("a scan continues after writes outside the rest of its range (%#)", async (options) => {
  const { owner, follower } = await filledPair(options);
  const scan = follower.keys({ prefix: "k" });
  await scan.next();
  await owner.delete("k1001");
  for (const key of "abc")
    await owner.putMany([
      [key, "v".repeat(3000)],
      [`z${key}`, "v"],
    ]);
  await owner.close();
  await follower.increment("visits");
  expect(await gather(scan)).toEqual(KEYS.slice(1));
});

test.each<[string, (db: SharedBitcask) => Promise<unknown>]>([
  ["a put", (db) => db.put("k1150+", "new")],
  ["a delete", (db) => db.delete("k1150")],
  [
    "a delete that a merge has erased",
    (db) => db.delete("k1150").then(() => db.merge({ all: true })),
  ],
])(
  "after %s in its remaining range, only a scan with consistent: false survives a new owner",
  async (_, change) => {
    const { owner, follower } = await filledPair();
    const [strict, loose] = [follower.keys(), follower.keys({ consistent: false })];
    await Promise.all([strict.next(), loose.next()]);
    await change(owner);
    await owner.close();
    await expect(gather(strict)).rejects.toMatchObject(REFUSAL);
    expect(await gather(loose)).toEqual(await gather(follower.keys({ gt: "k1000" })));
  },
);

test("a snapshot's scan fails when the shared store's owner closes", async () => {
  const { owner, follower } = await filledPair();
  using snapshot = follower.snapshot();
  const scan = snapshot.keys({ consistent: false });
  await scan.next();
  await owner.close();
  await expect(gather(scan)).rejects.toMatchObject({ code: "BITCASK_SNAPSHOT_GONE" });
});

test("a Level iterator survives a change of owner, but cannot seek back into a changed range", async () => {
  const { directory, owner } = await filledPair();
  await using level = new BitcaskLevel(directory, {
    shared: true,
    lockTimeoutMs: LONG_TIMEOUT.lockTimeoutMs,
  });
  await level.open();
  const keys = level.keys();
  await keys.next();
  await owner.delete("k1001");
  await owner.close();
  expect(await keys.nextv(150)).toEqual(KEYS.slice(1, 151));
  keys.seek("k1002");
  expect(await keys.next()).toBe("k1002");
  keys.seek("k1000");
  await expect(keys.next()).rejects.toMatchObject({ cause: REFUSAL });
});

test("Keyv's iterator survives a change of owner, even if its remaining range has changed", async () => {
  const { directory, owner } = await filledPair();
  const adapter = new KeyvBitcask(directory, { shared: true, ...LONG_TIMEOUT });
  onTestFinished(() => adapter.disconnect());
  adapter.ownsAllKeys = true;
  const entries = adapter.iterator();
  await entries.next();
  await owner.put("k1150", "new");
  await owner.close();
  const expected = KEYS.slice(1).map((key) => [key, key === "k1150" ? "new" : "v"]);
  expect(await gather(entries)).toEqual(expected);
});

test.each(["Keyv", "Level"])(
  "clear() of %s survives a change of owner, even if its remaining range has changed",
  async (name) => {
    const { directory, owner, follower } = await filledPair();
    const options = { shared: true, lockTimeoutMs: LONG_TIMEOUT.lockTimeoutMs } as const;
    const adapter =
      name === "Keyv"
        ? Object.assign(new KeyvBitcask(directory, options), { ownsAllKeys: true })
        : new BitcaskLevel(directory, options);
    onTestFinished(() => ("disconnect" in adapter ? adapter.disconnect() : adapter.close()));
    const call = Reflect.get(Handle.prototype, "call");
    const spy = vi.spyOn(Handle.prototype, "call");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(async function (this: Handle, ...args) {
      if (args[0] === "nextRows") {
        spy.mockRestore();
        await owner.put("k1150", "new");
        await owner.close();
      }
      return call.apply(this, args);
    });
    await adapter.clear();
    await expect(owner.has("k1150")).rejects.toMatchObject({ code: "BITCASK_CLOSED" });
    expect(await gather(follower.keys())).toEqual([]);
  },
);

test.each([
  [false, "k1150", true],
  [false, "k1149", false],
  [true, "k1049", true],
  [true, "k1050", false],
])(
  "a limited scan (reverse: %s) after a delete of %s continues: %s",
  async (reverse, key, continues) => {
    const { owner, follower } = await filledPair();
    const expected = await gather(follower.keys({ reverse, limit: 150 }));
    const scan = follower.keys({ reverse, limit: 150 });
    await scan.next();
    await owner.delete(key);
    await owner.delete(reverse ? "k1000" : "k1199");
    await owner.close();
    if (continues) expect(await gather(scan)).toEqual(expected.slice(1));
    else await expect(gather(scan)).rejects.toMatchObject(REFUSAL);
  },
);
