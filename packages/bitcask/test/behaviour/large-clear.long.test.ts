import { expect, test } from "vitest";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { StoreFixture } from "./store-fixture.js";

/** More than the least number of old versions that a store keeps for its scans. */
const KEYS = 1_100_000;
const BATCH = 50_000;

test("clear() completes on a large store, although its scan retains a version of each deleted key", async () => {
  const db = await new StoreFixture().open({ sync: "never", autoMerge: false, indexImage: false });
  const put = (at: number) => ({ type: "put", key: at.toString(36), value: "" }) as const;
  for (let from = 0; from < KEYS; from += BATCH) {
    await db.batch(Array.from({ length: BATCH }, (_, at) => put(from + at)));
  }
  expect(db.stats().keys).toBe(KEYS);
  await Object.assign(new KeyvBitcask(db), { ownsAllKeys: true }).clear();
  expect(db.stats().keys).toBe(0);
  await db.close();
});
