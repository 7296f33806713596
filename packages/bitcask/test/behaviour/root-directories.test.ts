/** Who owns the directories that root creates. On a real disk. */
import { chown, mkdtemp, open, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Bitcask, repair } from "../../src/index.js";

const USER = 65_534;

describe.runIf(process.geteuid?.() === 0)("as root, in another user's directory", () => {
  let folder = "";
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "bitcask-root-"));
    await chown(folder, USER, USER);
  });
  afterEach(() => rm(folder, { recursive: true, force: true }));

  test("all that a repair leaves in the user's store belongs to that user", async () => {
    const db = await Bitcask.open(folder);
    for (let key = 0; key < 20; key += 1) await db.put(`key:${key}`, "x".repeat(100));
    await db.close();
    const dataFile = (await readdir(folder)).find((name) => name.endsWith(".data")) ?? "";
    await using file = await open(join(folder, dataFile), "r+");
    await file.write("damage", 1_000);
    await repair(folder, { acceptLoss: true });

    const names = await readdir(folder, { recursive: true });
    expect(names).toContain("damaged-1");
    for (const name of names) expect((await stat(join(folder, name))).uid, name).toBe(USER);
  });

  test("a store that root creates stays private to root", async () => {
    const directory = join(folder, "store");
    await (await Bitcask.open(directory)).close();
    expect((await stat(directory)).uid).toBe(0);
  });
});
