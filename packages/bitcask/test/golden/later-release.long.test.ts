/** A release that writes a newer format still reads what is there, and changes it file by file. */
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";

afterEach(() => vi.resetModules());

test.each(["DATA_FILE_VERSIONS", "MANIFEST_VERSIONS"])(
  "a release with newer %s opens stores of version 1, and this release refuses its stores",
  async (kind) => {
    const directory = await mkdtemp(join(tmpdir(), "bitcask-later-"));
    try {
      await cp(join(import.meta.dirname, "v1"), directory, { recursive: true });
      vi.resetModules();
      vi.doMock("../../src/files/format/format-versions.js", async (original) => ({
        ...(await original()),
        [kind]: { oldest: 1, newest: 3, memoryIndex: 3 },
      }));
      const later = await import("../../src/index.js");
      const db = await later.Bitcask.open(directory);
      expect(Buffer.from(db.getSync("key-0") ?? []).toString()).toBe("value 10");
      await db.put("key-0", "by a later release");
      await db.merge();
      await db.close();
      const again = await later.Bitcask.open(directory);
      expect(Buffer.from(again.getSync("key-0") ?? []).toString()).toBe("by a later release");
      expect(Buffer.from(again.getSync("key-9") ?? []).toString()).toBe("value 19");
      await again.close();

      vi.doUnmock("../../src/files/format/format-versions.js");
      vi.resetModules();
      const { Bitcask } = await import("../../src/index.js");
      await expect(Bitcask.open(directory)).rejects.toMatchObject({ code: "BITCASK_NEWER_FORMAT" });
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  },
);
