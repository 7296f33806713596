/** Programs that use the built package in processes of their own. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished } from "vitest";
import { LONG_TIMEOUT, newDirectory } from "./rig.js";

export const ENTRY = join(import.meta.dirname, "../../dist/shared/index.js");
export const COMMAND = join(import.meta.dirname, "../../bin/bitcask.js");
const IMPORT = `const { openShared } = await import(${JSON.stringify(pathToFileURL(ENTRY).href)});`;
export const OPEN = `const db = await openShared(process.env.STORE, { values: "string", ...${JSON.stringify(LONG_TIMEOUT)} });`;
/** Says "ready" and lives until its input ends. */
export const STAY = `console.log("ready"); process.stdin.resume();`;

interface Program {
  readonly child: ChildProcess;
  readonly exited: Promise<unknown[]>;
  line(): Promise<string>;
}

export function start(directory: string, source: string): Program {
  const file = join(newDirectory(), "program.mjs");
  writeFileSync(file, `${IMPORT}\n${source}`);
  const env = { ...process.env, STORE: directory };
  const child = spawn(process.execPath, [file], { env, stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  onTestFinished(async () => void (child.kill("SIGKILL"), await exited));
  return { child, exited, line: async () => (await lines.next()).value as string };
}

export async function startOwner(source = "") {
  const directory = newDirectory();
  const owner = start(directory, `${OPEN} ${source} ${STAY}`);
  expect(await owner.line()).toBe("ready");
  return { directory, owner };
}

export async function kill({ child, exited }: Program): Promise<void> {
  child.kill("SIGKILL");
  await exited;
}

/** Returns once the process has stopped. */
export function freeze({ child }: Program): void {
  child.kill("SIGSTOP");
  blockUntil(child, "T");
}

/** Blocks until all threads of a process are in `state`. */
export function blockUntil({ pid }: ChildProcess, state: "T" | "Z"): void {
  const isThere = (thread: string): boolean => {
    try {
      return readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8").includes(`) ${state} `);
    } catch {
      return false;
    }
  };
  while (!readdirSync(`/proc/${pid}/task`).every(isThere));
}

export const isLinux = process.platform === "linux";
