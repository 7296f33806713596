import { Readable } from "node:stream";
import { createEntryReader } from "@titan/kv-common/import-reader";
import { SystemClock } from "@titan/platform";
import { expect, test } from "vitest";
import { load } from "../../src/cli/load.js";
import { Bitcask } from "../../src/index.js";

const live = (key: string) => ({ key, value: "loaded" });
const expired = (key: string) => ({ key, value: "old", expiresAtMs: 1 });

test.each([1, 2, 100])(
  "an expired entry removes only what the load has written, in batches of %i",
  async (batchEntries) => {
    await using db = await Bitcask.open(":memory:");
    for (const key of ["stored", "renewed"]) await db.put(key, "stored");
    const lines = [
      [expired("stored"), expired("stored"), expired("absent")],
      [live("superseded"), expired("superseded")],
      [expired("renewed"), live("renewed")],
      [live("siblings"), { ...expired("siblings"), sibling: true }],
    ].flat();
    const file = Buffer.from(lines.map((line) => JSON.stringify(line)).join("\n"));
    const entries = createEntryReader({ acceptLoss: true }).read(Readable.from([file]));

    const result = await load(db, entries, { batchEntries, clock: new SystemClock() });

    expect(result).toMatchObject({ entries: 3, expired: 6 });
    const keys = ["stored", "absent", "superseded", "renewed", "siblings"];
    const values = await Promise.all(keys.map(async (key) => db.get(key)));
    expect(values.map((value) => value && Buffer.from(value).toString())).toEqual([
      "stored",
      undefined,
      undefined,
      "loaded",
      "loaded",
    ]);
  },
);
