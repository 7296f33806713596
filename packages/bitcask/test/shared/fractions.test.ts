import { expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { newDirectory, openPair } from "./rig.js";

test("cas finds a fraction that was written with 17 digits, but no rounded integer", async () => {
  await using local = await Bitcask.open(newDirectory(), { values: "string", sync: "never" });
  const { owner, follower } = await openPair();
  for (const text of [local, owner, follower] as (typeof local)[]) {
    const db = text.view({ values: "json" });
    const swaps = async (stored: string): Promise<boolean> => {
      await text.put("k", stored);
      return (await db.cas("k", { expected: { value: JSON.parse(stored) }, value: 1 })).applied;
    };
    expect(await swaps('{"price":19.989999999999998}')).toBe(true);
    // The answer has the current value, which cannot be read.
    await expect(swaps('{"id":1790000000000000001}')).rejects.toMatchObject({
      code: "BITCASK_DECODE_FAILED",
      outcome: "not-applied",
    });
    expect(await text.get("k")).toBe('{"id":1790000000000000001}');
    await text.put("k", "19.989999999999998");
    expect((await db.txn({ if: [{ key: "k", value: 19.99, as: "json" }] })).succeeded).toBe(false);
  }
});
