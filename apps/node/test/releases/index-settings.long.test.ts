/** Release 0.5.0 continues a disk index that was written with settings that it does not have. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type BitcaskOptions, verify } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import { afterAll, expect, test } from "vitest";
import { canInstallRelease, installRelease } from "./install-release.mjs";

const RELEASE = "06984175";
const root = mkdtempSync(join(tmpdir(), "titan-index-release-"));
afterAll(() => rmSync(root, { recursive: true }));
const SMALL = {
  index: "disk",
  sync: "never",
  indexMemtableBytes: 65_536,
  indexCompactionThreshold: 2,
} as const;
const KEYS = 30_000;
const BATCH_KEYS = 1_000;
const PROGRAM = `
  const { Bitcask } = await import(process.argv[1]);
  const db = await Bitcask.open(process.argv[2], ${JSON.stringify(SMALL)});
  for (let round = 0; round < 8; round++) {
    await db.batch(Array.from({ length: 1000 }, (_, at) => ({ type: "put", key: at + "+" + round, value: "" })));
  }
  const found = Array.from({ length: ${KEYS} }, (_, at) => String(at)).filter((key) => db.has(key));
  console.log(JSON.stringify({ found: found.length, rebuilt: db.stats().open.indexRebuilt }));
  await db.close();`;

test
  .runIf(canInstallRelease(RELEASE))
  .each<BitcaskOptions>([
    { indexCompactionStrategy: "size-tiered", indexFalsePositiveRate: 0.5 },
    { indexCompactionStrategy: "levelled", indexLevelGrowth: 2, indexFalsePositiveRate: 0.001 },
    { indexMaxLevels: 2 },
  ])("0.5.0 reads and writes a store that was shared with %o", async (tuning) => {
  const directory = mkdtempSync(join(root, "store-"));
  const db = await openShared(directory, { ...SMALL, ...tuning, timeoutMs: 60_000 });
  const keysFrom = (from: number) =>
    Array.from({ length: BATCH_KEYS }, (_, at) => String(((from + at) * 7919) % KEYS));
  for (let from = 0; from < KEYS; from += BATCH_KEYS) {
    await db.batch(keysFrom(from).map((key) => ({ type: "put", key, value: "" })));
  }
  await db.batch(keysFrom(0).map((key) => ({ type: "delete", key })));
  const { index } = await db.stats();
  await db.close();
  expect(index?.levels.length).toBeLessThanOrEqual(tuning.indexMaxLevels ?? Infinity);

  const { store } = installRelease(RELEASE, join(root, RELEASE));
  const args = ["--input-type=module", "-e", PROGRAM, pathToFileURL(store).href, directory];
  const output = execFileSync(process.execPath, args, { encoding: "utf8" });
  expect(JSON.parse(output)).toEqual({ found: KEYS - BATCH_KEYS });
  expect(await verify(directory)).toMatchObject({ index: "sound", damages: [] });
});
