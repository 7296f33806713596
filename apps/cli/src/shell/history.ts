/**
 * The last {@link HISTORY_LINES} lines of the shell. They hold keys and values, so they outlast a run
 * only in a file that the user names, which only its owner can read. A line that begins with a blank
 * is not kept, nor is one longer than {@link MAX_LINE_LENGTH}. A file that cannot be used is ignored.
 */

import { appendFile, chmod, mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { posixCode } from "@titan/platform";

export const HISTORY_LINES = 1_000;
const MAX_LINE_LENGTH = 4_096;

export class ShellHistory {
  readonly #path: string | undefined;
  readonly #lines: string[];
  /** Chains the writes, so that they keep their order. Never rejects. */
  #writing: Promise<void> = Promise.resolve();

  private constructor(path: string | undefined, lines: string[]) {
    this.#path = path;
    this.#lines = lines;
  }

  /** Reads the file at `path` and shortens it when it has grown to twice its bound. */
  static async open(path: string | undefined): Promise<ShellHistory> {
    if (path === undefined) return new ShellHistory(undefined, []);
    try {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      const all = (await readLines(path)).filter((line) => line !== "");
      const lines = all.slice(-HISTORY_LINES);
      if (all.length > 2 * HISTORY_LINES) await replace(path, lines);
      return new ShellHistory(path, lines);
    } catch {
      return new ShellHistory(undefined, []);
    }
  }

  /** Readline expects this order. */
  newestFirst(): string[] {
    return this.#lines.toReversed();
  }

  /** Adds a line that was entered. */
  add(line: string): void {
    const isKept = line.trim() !== "" && !/^\s/.test(line) && line.length <= MAX_LINE_LENGTH;
    if (!isKept || line === this.#lines.at(-1)) return;
    this.#lines.push(line);
    if (this.#lines.length > HISTORY_LINES) this.#lines.shift();
    const path = this.#path;
    if (path === undefined) return;
    // Append each line at once, so that concurrent shells all keep their history and a crash loses
    // nothing.
    this.#writing = this.#writing
      .then(() => appendFile(path, `${line}\n`, { mode: 0o600 }))
      .catch(() => {});
  }

  /** Resolves when all lines are in the file. */
  settled(): Promise<void> {
    return this.#writing;
  }
}

async function readLines(path: string): Promise<string[]> {
  try {
    const text = await readFile(path, "utf8");
    await chmod(path, 0o600);
    return text.split("\n");
  } catch (error) {
    if (posixCode(error) === "ENOENT") return [];
    throw error;
  }
}

async function replace(path: string, lines: readonly string[]): Promise<void> {
  const temporary = `${path}.${process.pid}.tmp`;
  await writeFile(temporary, `${lines.join("\n")}\n`, { mode: 0o600 });
  await rename(temporary, path);
}
