import { expect, onTestFinished, test, vi } from "vitest";
import type { FileSystem } from "../ports.js";
import { HeldDirectory } from "./held-directory.js";

const SYNC_MS = 0.25;

/** How often the directory is looked for in 40 durable writes. */
async function looksWith(slowCall: "writeSync" | "syncSync", pauseMs: number): Promise<number> {
  let nowMs = 1000;
  const now = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => now.mockRestore());
  const isGone = vi.fn(() => false);
  const handle = { sync: async () => {}, syncSync: () => {}, writeSync: () => {} };
  handle[slowCall] = () => {
    nowMs += SYNC_MS;
  };
  const files = {
    holdDirectory: () => ({ systemPath: "/held", isGone, release: () => {} }),
    open: async () => handle,
  };
  const held = new HeldDirectory(files as unknown as FileSystem, "/store");
  const file = await held.fileSystem.open("/store/data", "read-write");
  for (let write = 0; write < 40; write++) {
    file.writeSync(new Uint8Array(1), write, true);
    file.syncSync();
    nowMs += pauseMs;
  }
  return isGone.mock.calls.length;
}

test.each(["syncSync", "writeSync"] as const)(
  "durable writes that take their time in %s share a look per millisecond, unless they pause",
  async (slowCall) => {
    expect(await looksWith(slowCall, 0)).toBe(40 * SYNC_MS);
    expect(await looksWith(slowCall, 0.125)).toBe(40);
  },
);
