import { linkSync } from "node:fs";
import { link as hardLink, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { Bitcask, NodeFileSystem } from "../../src/index.js";

test.runIf(process.platform === "linux")(
  "a store is locked and copied where hard links fail with EIO, as on an rclone mount",
  async () => {
    const root = await mkdtemp(join(tmpdir(), "titan-links-"));
    onTestFinished(() => rm(root, { recursive: true }));
    const refusal = Object.assign(new Error("i/o error"), { code: "EIO" });
    using link = vi.spyOn(NodeFileSystem.prototype, "link").mockRejectedValue(refusal);
    await using db = await Bitcask.open(join(root, "store"));
    expect(link).toHaveBeenCalled();
    await expect(Bitcask.open(join(root, "store"))).rejects.toMatchObject({
      code: "BITCASK_LOCKED",
    });
    await db.put("key", "value");
    await db.checkpoint(join(root, "copy"));
    await using copy = await Bitcask.open(join(root, "copy"));
    expect(copy.has("key")).toBe(true);
  },
);

test.runIf(process.platform === "linux").each([false, true])(
  "creating the lock's hard link is retried after one EIO (link made: %s)",
  async (isMade) => {
    const root = await mkdtemp(join(tmpdir(), "titan-links-"));
    onTestFinished(() => rm(root, { recursive: true }));
    using link = vi.spyOn(NodeFileSystem.prototype, "link").mockImplementationOnce((from, to) => {
      if (isMade) linkSync(from, to);
      return Promise.reject(Object.assign(new Error("i/o error"), { code: "EIO" }));
    });
    await using _db = await Bitcask.open(root);
    const [first] = link.mock.calls;
    expect(link.mock.calls).toEqual([first, first]);
    await expect(Bitcask.open(root)).rejects.toMatchObject({ code: "BITCASK_LOCKED" });
  },
);

test("a checkpoint is complete and its source intact if a link is made but reports EIO", async () => {
  const root = await mkdtemp(join(tmpdir(), "titan-links-"));
  onTestFinished(() => rm(root, { recursive: true }));
  const value = "x".repeat(3_000_000);
  await using db = await Bitcask.open(join(root, "store"), { values: "string" });
  await db.put("key", value);
  {
    using link = vi.spyOn(NodeFileSystem.prototype, "link").mockImplementation(async (from, to) => {
      await hardLink(from, to);
      throw Object.assign(new Error("i/o error"), { code: "EIO" });
    });
    await db.checkpoint(join(root, "copy"));
    expect(link).toHaveBeenCalled();
  }
  await db.close();
  for (const name of ["store", "copy"]) {
    await using reopened = await Bitcask.open(join(root, name), { values: "string" });
    expect((await reopened.get("key")) === value).toBe(true);
  }
});
