import { copyFileSync, mkdtempSync, renameSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { DirectoryStorage } from "../../src/storage/directory-storage.js";

function newStorage(): DirectoryStorage {
  const directory = mkdtempSync(join(tmpdir(), "titan-replaced-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return new DirectoryStorage(directory);
}

const CHANGES: Record<string, (path: string) => void> = {
  removed: (path) => rmSync(path),
  truncated: (path) => truncateSync(path, 1),
  replaced: (path) => {
    copyFileSync(path, `${path}.copy`);
    renameSync(`${path}.copy`, path);
  },
};

test.skipIf(process.platform === "win32").each(Object.keys(CHANGES))(
  "a file that is %s while it is written does not count as finished",
  async (change) => {
    const storage = newStorage();
    const writer = await storage.openWriter("data");
    onTestFinished(() => writer.close());
    await writer.write(Buffer.from("first"));
    CHANGES[change]?.(join(storage.location, "data"));
    const finishing = writer.write(Buffer.from("second")).then(() => writer.finish());
    await expect(finishing).rejects.toMatchObject({ code: "BACKUP_IO" });
  },
);

test("a write fails if its directory is removed before it ends", async () => {
  const storage = newStorage();
  const check = async () => rmSync(storage.location, { recursive: true });
  await expect(storage.withHooks({ check }).create("cut", Buffer.from("1"))).rejects.toThrow(
    "removed or replaced",
  );
});
