/** A process of the last release shares a store with this one. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { openShared } from "@titan/bitcask/shared";
import { afterAll, expect, onTestFinished } from "vitest";
import { installRelease, lastRelease } from "./install-release.mjs";
import { testWith } from "./release-test.js";

const root = mkdtempSync(join(tmpdir(), "titan-shared-release-"));
afterAll(() => rmSync(root, { recursive: true }));
const OPTIONS = { values: "string", sync: "never", timeoutMs: 60_000 } as const;
const PROGRAM = `
  import { createInterface } from "node:readline";
  const { openShared } = await import(process.argv[1]);
  const db = await openShared(process.argv[2], ${JSON.stringify(OPTIONS)});
  for await (const line of createInterface({ input: process.stdin })) {
    const [method, ...args] = JSON.parse(line);
    console.log(JSON.stringify((await db[method](...args)) ?? null));
  }`;

async function startReleased(directory: string) {
  const { store } = installRelease(lastRelease(), root);
  const entry = pathToFileURL(join(store, "../shared/index.js")).href;
  const args = ["--input-type=module", "-e", PROGRAM, entry, directory];
  const child = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  onTestFinished(async () => void (child.kill("SIGKILL"), await exited));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const ask = async (...call: unknown[]): Promise<unknown> => {
    child.stdin.write(`${JSON.stringify(call)}\n`);
    return JSON.parse((await lines.next()).value as string);
  };
  await ask("has", "k");
  return ask;
}

testWith(lastRelease()).each(["released", "new"])(
  "the %s process owns the shared store, and hands it over to the other",
  async (owner) => {
    const directory = join(root, owner);
    const first = owner === "released" ? await startReleased(directory) : undefined;
    await using db = await openShared(directory, OPTIONS);
    const ask = first ?? (await startReleased(directory));
    expect(db.isOwner).toBe(owner === "new");
    // Enough writes to be confirmed to the owner.
    await Promise.all(Array.from({ length: 600 }, () => db.increment("n")));
    expect(await ask("increment", "n")).toEqual({ value: 601 });
    await db.transaction(async (tx) => {
      for (const key of ["job1", "job2", "job3"]) tx.put(key, `${await tx.get("n")}`);
    });
    const hold = { prefix: "job", holdMs: 600_000 };
    expect(await ask("take", hold)).toEqual([{ key: "job1", value: "601" }]);
    expect(await db.take(hold)).toEqual([{ key: "job2", value: "601" }]);
    await (first ? ask("close") : db.close());
    expect(await (first ? db.take(hold) : ask("take", hold))).toEqual([
      { key: "job3", value: "601" },
    ]);
  },
);
