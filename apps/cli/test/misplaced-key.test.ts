import { expect, test } from "vitest";
import { titan } from "./rig.js";

test("an encryption key that is given in place of its file is not printed", async () => {
  const key = "5e".repeat(32);
  const { code, stderr } = await titan(["backup", "verify", "file", "--encryption-key-file", key]);
  expect([code, stderr]).toEqual([2, expect.stringContaining("not the key itself")]);
  expect(stderr).not.toContain(key);
});
