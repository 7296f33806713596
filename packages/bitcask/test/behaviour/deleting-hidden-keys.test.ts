/** A deletion covers every key that has not certainly expired. */
import { describe, expect, test } from "vitest";
import { Bitcask, type BitcaskOptions } from "../../src/index.js";
import { KeyvBitcask, type KeyvBitcaskOptions } from "../../src/keyv/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { ManualClock } from "../../src/testing/index.js";
import { INDEX_MODES } from "../crash/index-modes.js";
import { newDirectory, open as openShared } from "../shared/rig.js";
import { text } from "./store-fixture.js";

const HOUR = 3_600_000;
const SESSIONS = 2500;

type Deletion = (directory: string, options: Pick<BitcaskOptions, "ports">) => Promise<unknown>;

async function clearKeyv(directory: string, options: KeyvBitcaskOptions): Promise<void> {
  const adapter = new KeyvBitcask(directory, options);
  adapter.ownsAllKeys = true;
  await adapter.clear();
  await adapter.disconnect();
}

const DELETIONS: Record<string, Deletion> = {
  async deleteRange(directory, options) {
    await using db = await Bitcask.open(directory, options);
    // It counts only what a read would have found.
    expect(await db.deleteRange({ prefix: "" })).toBe(1);
  },
  async "deleteRange of a shared store"(directory, options) {
    await using db = await openShared(directory, options);
    expect(await db.deleteRange({ prefix: "" })).toBe(1);
  },
  "Keyv's clear": clearKeyv,
  "Keyv's clear of a shared store": (directory, options) =>
    clearKeyv(directory, { ...options, shared: true }),
  async "Level's clear"(directory, options) {
    const level = new BitcaskLevel(directory, options);
    await level.clear();
    await level.close();
  },
};

describe.each(INDEX_MODES)("with a %s index, keys that a fast clock hides", (index) => {
  test.each(Object.entries(DELETIONS))("stay deleted after %s", async (_, remove) => {
    const directory = newDirectory();
    const clock = new ManualClock();
    // Without an uptime, only the wall clock tells how long the store was closed.
    clock.uptime = () => undefined;
    const ports = { clock };
    const db = await Bitcask.open(directory, { index, sync: "never", ports });
    const keys = Array.from({ length: SESSIONS }, (_, at) => `session:${at}`);
    await db.batch(keys.map((key) => ({ type: "put", key, value: "", ttlMs: HOUR })));
    await db.put("lasting", "");
    await db.close();
    clock.jumpWall(24 * HOUR);
    await remove(directory, { ports });
    clock.jumpWall(-24 * HOUR);
    await using corrected = await Bitcask.open(directory, { ports });
    expect([...corrected.keysSync()].map(text)).toEqual([]);
  });
});
