/** The built entry point, as programs load it. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { CollectionError } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { expect, test } from "vitest";
import { manualStore } from "../../../collections/test/queue/support.js";

const require = createRequire(import.meta.url);

test("the main and queue entry points share one error class, both as ES modules and as CommonJS", async () => {
  const { db } = await manualStore({ ordered: false });
  await expect(openQueue(db, "q")).rejects.toBeInstanceOf(CollectionError);
  await expect(require("@titan/collections/queue").openQueue(db, "q")).rejects.toBeInstanceOf(
    require("@titan/collections").CollectionError,
  );
});

test("the queue needs nothing from Node.js, and only the error class from the main entry point", () => {
  const text = readFileSync(require.resolve("@titan/collections/queue"), "utf8");
  expect(text).not.toMatch(/\brequire\((?!"\.\.\/index\.cjs")|\bBuffer\.|\bprocess\.\w/);
  expect(new Set(text.match(/(?<=import_errors\d*\.)\w+/g))).toEqual(new Set(["CollectionError"]));
});

test("an idle worker keeps its process alive, and a stopped one does not", () => {
  const program = `
    import { Bitcask } from "@titan/bitcask";
    import { openQueue } from "@titan/collections/queue";
    const queue = await openQueue(await Bitcask.open(":memory:"), "q");
    // The timer of this signal does not keep the process alive.
    await queue.work(() => {}, { signal: AbortSignal.timeout(200) });
    console.log("stopped");`;
  const options = { cwd: import.meta.dirname, input: program, timeout: 120_000 };
  expect(String(execFileSync(process.execPath, ["--input-type=module"], options))).toBe(
    "stopped\n",
  );
});
