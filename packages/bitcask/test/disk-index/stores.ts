import { yieldToEventLoop } from "@titan/platform";
import type { Bitcask, IndexStats, PutOptions } from "../../src/index.js";
import type { StoreFixture } from "../behaviour/store-fixture.js";

export const MIB: number = 1024 * 1024;
export const DISK = { index: "disk", sync: "never", memtableEntries: 256 } as const;

export const keyOf = (number: number): string => `key-${String(number).padStart(6, "0")}`;
export const indexOf = (db: Bitcask): IndexStats => db.stats().index as IndexStats;
export const runsOf = (fixture: StoreFixture): string[] =>
  fixture.names().filter((name) => name.endsWith(".run"));

/** Writes the first `count` keys, a multiple of 100, in scattered order. */
export async function fill(
  db: Bitcask,
  count: number,
  value = "v",
  options?: PutOptions,
): Promise<void> {
  for (let from = 0; from < count; from += 100) {
    const keys = Array.from({ length: 100 }, (_, at) => keyOf(((from + at) * 7919) % count));
    await Promise.all(keys.map((key) => db.put(key, value, options)));
  }
}

/** Waits until background work has stopped using the disk. */
export async function idle({ fileSystem }: StoreFixture): Promise<void> {
  for (let count = -1; count !== fileSystem.operationCount;) {
    count = fileSystem.operationCount;
    for (let turn = 0; turn < 50; turn++) await yieldToEventLoop();
  }
}
