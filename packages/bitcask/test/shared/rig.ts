/** Shared stores in temporary directories. Each handle is a member of its own, as in another process. */
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { openShared, type SharedBitcask, type SharedOptions } from "../../src/shared/index.js";

export const LONG_TIMEOUT = { timeoutMs: 120_000, lockTimeoutMs: 120_000 };

export function newDirectory(): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), "titan-shared-")));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/**
 * Opens a handle with its own connection. Passing `ports` keeps it from sharing one with other
 * handles.
 */
export async function open(directory: string, options?: SharedOptions): Promise<SharedBitcask> {
  const db = await openShared(directory, {
    ...LONG_TIMEOUT,
    sync: "never",
    ports: {},
    ...options,
    values: "string",
  });
  onTestFinished(() => db.close());
  return db;
}

export async function openPair(options?: SharedOptions) {
  const directory = newDirectory();
  return {
    directory,
    owner: await open(directory, options),
    follower: await open(directory, options),
  };
}

export async function gather<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** The next change of a watch, as "type key". */
export async function nextChange(
  watch: AsyncIterator<{ type: string; key?: string }>,
): Promise<string> {
  for (;;) {
    const { type, key } = (await watch.next()).value as { type: string; key?: string };
    if (type !== "progress") return `${type} ${key}`;
  }
}

export const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
