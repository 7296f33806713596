/** A failed sync may drop the unsynced pages that a checkpoint is about to copy. */
import { expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { DIRECTORY, portsOver, sampleStore } from "./stores.js";

const TARGET = "/copies/one";

test.each([
  { indexImage: true, syncsBeside: false },
  { indexImage: false, syncsBeside: false },
  { indexImage: false, syncsBeside: true },
])(
  "a checkpoint fails and leaves no copy if the store's sync fails: %j",
  async ({ indexImage, syncsBeside }) => {
    const { fileSystem, ports } = portsOver(await sampleStore());
    const db = await Bitcask.open(DIRECTORY, { ports });
    // This preallocates zeros, which a read finds in place of the dropped record.
    await db.put("synced", "value", { sync: "always" });
    await db.put("unsynced", "value", { sync: "never" });
    const fault = { type: "error", code: "EIO", pages: "dropped" } as const;
    fileSystem.faults.add({ kind: "sync", path: new RegExp(`^${DIRECTORY}/\\d+\\.data$`), fault });

    const copy = db.checkpoint(TARGET, { indexImage });
    const outcomes = await Promise.allSettled([copy, ...(syncsBeside ? [db.sync()] : [])]);

    for (const outcome of outcomes) {
      expect(outcome).toMatchObject({ reason: { code: "BITCASK_SYNC_FAILED" } });
    }
    expect(await fileSystem.stat(TARGET)).toBeUndefined();
    await expect(db.close()).rejects.toMatchObject({ code: "BITCASK_SYNC_FAILED" });
  },
);
