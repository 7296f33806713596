import { expect, test } from "vitest";
import { openShared } from "../../src/shared/index.js";
import { newDirectory, open } from "./rig.js";

// The protocol has tags of its own for the names of the sync modes.
const TEXTS = ["always", "größe 🙂", "ü".repeat(100_000)];

test.each(["owner", "follower"] as const)("the %s stores text exactly", async (role) => {
  const directory = newDirectory();
  if (role === "follower") await open(directory);
  // Without a codec, which would encode the value first.
  await using db = await openShared(directory, { ports: {} });
  const reader = await open(directory);
  for (const value of ["", ...TEXTS]) {
    const key = value.slice(0, 100) || "empty";
    await db.put(key, value);
    expect(await reader.get(key)).toBe(value);
  }
});

test.each(["owner", "follower"] as const)("the %s refuses a lone surrogate", async (role) => {
  // Without a codec, which would refuse the value first.
  const directory = newDirectory();
  if (role === "follower") await open(directory);
  await using db = await openShared(directory, { ports: {} });
  const refusal = { code: "BITCASK_INVALID_STRING", outcome: "not-applied" };
  await expect(db.put("\ud800", "v")).rejects.toMatchObject(refusal);
  await expect(db.put("k", "\ud800")).rejects.toMatchObject(refusal);
  expect(await db.has("k")).toBe(false);
});

test("a follower's put uses its own sync mode even if the owner has a different one", async () => {
  const directory = newDirectory();
  const owner = await open(directory, { sync: "never" });
  const follower = await open(directory, { sync: "always" });
  await owner.put("a", "v");
  const before = (await owner.stats()).writes.syncs;
  await owner.put("b", "v");
  expect((await owner.stats()).writes.syncs).toBe(before);
  await follower.put("c", "v");
  expect((await owner.stats()).writes.syncs).toBe(before + 1);
});
