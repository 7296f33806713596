import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { openShared } from "../../src/shared/index.js";

test.each(Object.entries({ embedded: (path: string) => Bitcask.open(path), shared: openShared }))(
  "an update function that awaits close() times out with an error that explains the cause (%s)",
  async (_, open) => {
    const folder = mkdtempSync(join(tmpdir(), "bitcask-close-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const db = await open(folder);
    const closing = Promise.resolve().then(() => db.close());
    const updating = db.update("a", () => closing.then(() => "1"), { timeoutMs: 20 });
    await expect(updating).rejects.toMatchObject({
      code: "BITCASK_TIMEOUT",
      message: expect.stringContaining("close the store after the update") as string,
    });
    await closing;
  },
);
