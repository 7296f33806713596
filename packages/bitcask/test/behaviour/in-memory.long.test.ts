/** The built package with ":memory:", in processes of their own. */
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { COMMAND } from "../shared/programs.js";
import { newDirectory } from "../shared/rig.js";

const ENTRY = pathToFileURL(join(import.meta.dirname, "../../dist/index.js")).href;

/** @returns what `body` leaves in `result`. `used()` gives the megabytes in use since the start. */
function measure(body: string): Record<string, number> {
  const program = `
    const { Bitcask } = await import(${JSON.stringify(ENTRY)});
    const total = async () => {
      for (let round = 0; round < 3; round++) gc(), await new Promise(setImmediate);
      return (process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers) / 1e6;
    };
    const start = await total(), used = async () => (await total()) - start, result = {};
    const db = (globalThis.kept = await Bitcask.open(":memory:"));
    ${body}
    console.log(JSON.stringify(result));`;
  const args = ["--expose-gc", "--input-type=module", "-e", program];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" }));
}

test("an in-memory store with 200 MB in 200,000 keys uses little extra memory, and frees it on close", () => {
  const { open, closed, wrong } = measure(`
    const valueOf = (at) => Buffer.alloc(1000, at);
    for (let at = 0; at < 200_000; at++) await db.put("key" + at, valueOf(at));
    result.wrong = 0;
    for (let at = 0; at < 200_000; at++) if (!valueOf(at).equals(db.getSync("key" + at))) result.wrong++;
    result.open = await used();
    await db.close();
    result.closed = await used();`);
  expect(wrong).toBe(0);
  expect(open).toBeLessThan(270);
  expect(closed).toBeLessThan(30);
});

test.each([1000, 1_000_000])("overwriting values of %i bytes takes bounded memory", (bytes) => {
  const { peak } = measure(`
    const value = Buffer.alloc(${bytes}), writes = 300e6 / value.length;
    result.peak = 0;
    for (let at = 1; at <= writes; at++) {
      await db.put("key" + (at % (5e6 / value.length)), value);
      if (at % (writes / 20) === 0) result.peak = Math.max(result.peak, await used());
    }`);
  expect(peak).toBeLessThan(80);
});

test("the bitcask command refuses :memory: and explains why", () => {
  const cwd = newDirectory();
  for (const args of [["stat"], ["merge"], ["repair"]]) {
    const options = { cwd, input: "", encoding: "utf8" } as const;
    const { status, stderr } = spawnSync(process.execPath, [COMMAND, ...args, ":memory:"], options);
    expect([status, stderr]).toEqual([1, expect.stringContaining("only Bitcask.open()")]);
  }
  expect(readdirSync(cwd)).toEqual([]);
});
