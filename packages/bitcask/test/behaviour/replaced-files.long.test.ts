/** Another program changes the files of an open store. On a real disk. */
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { openShared } from "../../src/shared/index.js";

const DATA = "0000000001.data";
let folder = "";
let directory = "";
let seed = "";
beforeEach(async () => {
  folder = fs.mkdtempSync(join(tmpdir(), "bitcask-replaced-"));
  [directory, seed] = [join(folder, "store"), join(folder, "seed")];
  const db = await Bitcask.open(directory);
  await db.put("seed", "1");
  await db.close();
  fs.cpSync(directory, seed, { recursive: true });
});
afterEach(() => fs.rmSync(folder, { recursive: true }));

const at = (name: string): string => join(directory, name);
const overwrite = (name: string) => fs.writeFileSync(at(name), fs.readFileSync(join(seed, name)));
function replace(name: string): void {
  fs.rmSync(at(name), { force: true });
  overwrite(name);
}
const restoreBy = (put: (name: string) => void) => () => fs.readdirSync(seed).forEach(put);

// Windows does not give the name of an open file to another.
describe.skipIf(process.platform === "win32")(
  "a write fails with an explanation when the store's files are changed externally",
  () => {
    test.each([
      [`${DATA} was removed or renamed`, () => fs.rmSync(at(DATA))],
      [`${DATA} was removed or renamed`, () => fs.renameSync(at(DATA), at("aside"))],
      [`${DATA} was replaced`, () => replace(DATA)],
      [`${DATA} was truncated`, () => fs.truncateSync(at(DATA), 0)],
      [`${DATA} was truncated`, () => overwrite(DATA)],
      ["manifest was removed or renamed", () => fs.rmSync(at("manifest"))],
      ["manifest was replaced or overwritten", () => replace("manifest")],
      ["manifest was replaced or overwritten", () => overwrite("manifest")],
      [
        "store was replaced by a copy",
        () => {
          fs.renameSync(directory, join(folder, "old"));
          fs.cpSync(seed, directory, { recursive: true });
        },
      ],
    ])("%#: %s", async (reason, change) => {
      const db = await Bitcask.open(directory);
      await db.put("before", "1");
      change();
      const message = expect.stringContaining(`${reason} while it was open`) as string;
      const failure = { code: "BITCASK_SYNC_FAILED", message };
      await expect(db.put("after", "1")).rejects.toMatchObject(failure);
      await expect(db.close()).rejects.toMatchObject(failure);
    });

    const NEXT_STEPS: Record<string, (db: Bitcask) => Promise<unknown>> = {
      put: (db) => db.put("after", "1"),
      "unsynced put": (db) => db.put("after", "1", { sync: "never" }),
      rotation: (db) => db.put("after", "x".repeat(4096)),
      merge: (db) => db.merge({ all: true }),
      close: (db) => db.close(),
    };
    describe.each(Object.entries({ replace, overwrite }))("after a restore by %s", (_, put) => {
      test.each(Object.entries(NEXT_STEPS))(
        "the next %s leaves the restored store intact",
        async (_, step) => {
          const db = await Bitcask.open(directory, { dataFileMaxBytes: 4096 });
          await db.put("before", "1");
          restoreBy(put)();
          await expect(step(db)).rejects.toThrow("while it was open");
          await db.close().catch(() => undefined);
          const again = await Bitcask.open(directory, { values: "string" });
          expect(await again.getMany(["seed", "before", "after"])).toEqual([
            "1",
            undefined,
            undefined,
          ]);
          await again.close();
        },
      );
    });

    test("after an older data file was removed", async () => {
      const db = await Bitcask.open(directory, { dataFileMaxBytes: 4096 });
      for (const key of ["a", "b", "c"]) await db.put(key, "x".repeat(3000));
      fs.rmSync(at(DATA));
      await expect(db.put("after", "1")).rejects.toThrow(`${DATA} was removed or renamed`);
      await expect(db.close()).rejects.toThrow(`${DATA} was removed or renamed`);
    });

    async function withSealedFiles(): Promise<Bitcask> {
      const db = await Bitcask.open(directory, { dataFileMaxBytes: 4096 });
      for (const key of ["a", "b", "c"]) await db.put(key, "x".repeat(3000));
      return db;
    }

    test("after a sealed file was truncated", async () => {
      await (await withSealedFiles()).close();
      const db = await Bitcask.open(directory, { dataFileMaxBytes: 4096 });
      await db.put("before", "1");
      fs.truncateSync(at(DATA), 100);
      await expect(db.put("after", "x".repeat(3000))).rejects.toThrow(`${DATA} was truncated`);
      await expect(db.close()).rejects.toThrow(`${DATA} was truncated`);
    });

    test("after a sealed file was replaced, unless the replacement is identical", async () => {
      const db = await withSealedFiles();
      const bytes = fs.readFileSync(at(DATA));
      const replaceSealed = (): void => {
        fs.writeFileSync(join(folder, "copy"), bytes);
        fs.renameSync(join(folder, "copy"), at(DATA));
      };
      replaceSealed();
      await db.put("rotates", "x".repeat(3000));
      bytes.fill(0, bytes.length - 8);
      replaceSealed();
      await expect(db.close()).rejects.toThrow(`${DATA} was replaced`);
    });

    test("after the active file was replaced by an identical copy", async () => {
      const db = await Bitcask.open(directory);
      await db.put("before", "1");
      fs.copyFileSync(at(DATA), join(folder, "copy"));
      fs.renameSync(join(folder, "copy"), at(DATA));
      await expect(db.put("after", "1")).rejects.toThrow(`${DATA} was replaced`);
      await db.close().catch(() => undefined);
    });

    test("in a shared store too", async () => {
      const db = await openShared(directory);
      await db.put("before", "1");
      restoreBy(replace)();
      await expect(db.put("after", "1")).rejects.toThrow("while it was open");
      await db.close().catch(() => undefined);
    });
  },
);

// Windows cannot move a directory that is in use.
test.skipIf(process.platform === "win32")(
  "a moved store fails its writes once another store has taken its path",
  async () => {
    const db = await Bitcask.open(directory);
    fs.renameSync(directory, join(folder, "old"));
    await db.put("moved", "1");
    await (await Bitcask.open(directory)).close();
    const reason = `${directory} was replaced by other data while it was open`;
    await expect(db.put("displaced", "1")).rejects.toMatchObject({
      code: expect.stringMatching(/^BITCASK_(WRITE|SYNC)_FAILED$/) as string,
      message: expect.stringContaining(reason) as string,
    });
    await expect(db.close()).rejects.toThrow(reason);
    await using again = await Bitcask.open(join(folder, "old"));
    expect(again.has("moved")).toBe(true);
  },
);

test("a store keeps working if its manifest is touched or replaced by an identical copy", async () => {
  const db = await Bitcask.open(directory);
  await db.put("before", "1");
  fs.copyFileSync(at("manifest"), join(folder, "same"));
  fs.renameSync(join(folder, "same"), at("manifest"));
  await db.put("between", "1");
  fs.utimesSync(at("manifest"), 1, 1);
  await db.put("after", "1");
  await expect(db.close()).resolves.toBeUndefined();
});
