/** A store that has grown under release 0.6.0 shrinks by itself, and that release can still use it. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Bitcask, verify } from "@titan/bitcask";
import { afterAll, expect } from "vitest";
import { installRelease } from "./install-release.mjs";
import { testWith } from "./release-test.js";

const RELEASE = "aeb374e7";
const root = mkdtempSync(join(tmpdir(), "titan-aged-release-"));
afterAll(() => rmSync(root, { recursive: true }));
const FILE_BYTES = 128 * 1024;
const OPTIONS = { values: "string", sync: "never", dataFileMaxBytes: FILE_BYTES } as const;
const LASTING_KEYS = 400;
const ROUNDS = 40;

const FILL = `
  for (let at = 0; at < ${LASTING_KEYS}; at++) await db.put("lasting:" + at, "x".repeat(1000));`;
/** Each round also deletes one of the lasting keys. */
const AGE = `
  for (let round = 0; round < ${ROUNDS}; round++) {
    const keys = Array.from({ length: 500 }, () => "session:" + crypto.randomUUID().repeat(2));
    await db.putMany(keys.map((key) => [key, "signed in"]));
    await db.batch(keys.map((key) => ({ type: "delete", key })));
    await db.delete("lasting:" + (10 * round + offset));
  }
  await db.merge({ all: true });`;

function lastingKeysWithout(...offsets: number[]): string[] {
  const numbers = Array.from({ length: LASTING_KEYS }, (_, at) => at);
  const kept = numbers.filter((at) => !offsets.includes(at % 10));
  return kept.map((at) => `lasting:${at}`).sort();
}

/** Runs `program` with the release. @returns the keys that the store has afterwards */
function runReleased(directory: string, options: object, program: string): string[] {
  const { store } = installRelease(RELEASE, join(root, RELEASE));
  const source = `
    const { Bitcask } = await import(process.argv[1]);
    const db = await Bitcask.open(process.argv[2], ${JSON.stringify({ ...OPTIONS, ...options })});
    ${program}
    console.log(JSON.stringify([...db.keysSync()]));
    await db.close();`;
  const args = ["--input-type=module", "-e", source, pathToFileURL(store).href, directory];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" })) as string[];
}

/** The size of the data files, divided by its bound. */
async function shareOfBound(directory: string): Promise<number> {
  await using db = await Bitcask.openReadOnly(directory);
  const { liveBytes, deadBytes } = db.stats();
  return (liveBytes + deadBytes) / (2 * liveBytes + 4 * FILE_BYTES);
}

async function writeOnce(directory: string): Promise<void> {
  await using db = await Bitcask.open(directory, OPTIONS);
  await db.put("lasting:9", "changed");
}

testWith(RELEASE).each(["memory", "disk"] as const)(
  "a store with a %s index that 0.6.0 has aged shrinks, and 0.6.0 continues it",
  async (index) => {
    const directory = join(root, index);
    runReleased(directory, { index }, `${FILL} const offset = 0; ${AGE}`);
    expect(await shareOfBound(directory)).toBeGreaterThan(1.5);
    await writeOnce(directory);
    expect(await shareOfBound(directory)).toBeLessThan(0.5);

    const keys = runReleased(directory, { index }, `const offset = 1; ${AGE}`);
    expect(keys).toEqual(lastingKeysWithout(0, 1));
    await writeOnce(directory);
    expect(await shareOfBound(directory)).toBeLessThan(0.5);
    expect(await verify(directory)).toMatchObject({ damages: [] });

    // The other kind of index is built from the data files, and would show any revived key.
    const other = index === "memory" ? "disk" : "memory";
    expect(runReleased(directory, { index: other }, "")).toEqual(keys);
  },
);
