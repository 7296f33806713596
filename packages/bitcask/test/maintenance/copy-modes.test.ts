import { mkdtemp, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Bitcask, restore } from "../../src/index.js";

test("a restored store and a checkpoint have the file modes of the original", async () => {
  const root = await mkdtemp(join(tmpdir(), "bitcask-modes-"));
  onTestFinished(() => rm(root, { recursive: true }));
  const modeOf = async (...path: string[]) => (await stat(join(root, ...path))).mode;
  await using db = await Bitcask.open(join(root, "original"));
  await db.put("k", "v");
  await restore(db.backup(), join(root, "restored"));
  await db.checkpoint(join(root, "checkpoint"));

  for (const copy of ["restored", "checkpoint"]) {
    const names = await readdir(join(root, copy));
    const modes = new Set(await Promise.all(names.map((name) => modeOf(copy, name))));
    expect([...modes]).toEqual([await modeOf("original", "manifest")]);
    expect(await modeOf(copy)).toBe(await modeOf("original"));
  }
});
