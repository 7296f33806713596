import { expect, test } from "vitest";
import { newDirectory, open } from "./rig.js";

test("a member that verifies checksums refuses an owner that does not", async () => {
  const directory = newDirectory();
  await open(directory, { verifyChecksums: false });
  await expect(open(directory)).rejects.toMatchObject({
    code: "BITCASK_INCOMPATIBLE",
    message: expect.stringContaining("verifyChecksums is false there and true here") as string,
  });
  await open(directory, { verifyChecksums: false });
});
