/** On Linux a durable write is one system call, and no other write loses its sync by that. */
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { Bitcask } from "../../src/index.js";
import { NodeFileSystem } from "../../src/system/node-file-system.js";
import { ManualClock } from "../../src/testing/index.js";

const disk = vi.hoisted(() => ({ calls: [] as string[], isFailing: false }));

vi.mock("node:fs", async (original) => {
  const real = await original<typeof fs>();
  const writeSync = (...args: Parameters<typeof fs.writeSync>): number => {
    const flags = /flags:\s*(\d+)/.exec(real.readFileSync(`/proc/self/fdinfo/${args[0]}`, "utf8"));
    const isDurable = (Number.parseInt(flags?.[1] ?? "", 8) & real.constants.O_DSYNC) !== 0;
    disk.calls.push(isDurable ? "durable write" : "write");
    if (disk.isFailing) throw Object.assign(new Error("I/O error"), { code: "EIO" });
    return real.writeSync(...args);
  };
  return { ...real, writeSync, fdatasyncSync: () => disk.calls.push("sync") };
});

describe.runIf(process.platform === "linux")("writing through", () => {
  let directory = "";
  beforeEach(() => {
    directory = fs.mkdtempSync(join(tmpdir(), "bitcask-through-"));
  });
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  test("is used only when all earlier writes are durable, and a failure stops the store", async () => {
    const db = await Bitcask.open(directory, { ports: { clock: new ManualClock() } });
    await db.put("reserves", "space");
    disk.calls.length = 0;
    for (const sync of ["always", "never", "always", "always"] as const) {
      await db.put("a", "1", { sync });
    }
    expect(disk.calls).toEqual(["durable write", "write", "write", "sync", "durable write"]);
    disk.isFailing = true;
    const failure = { code: "BITCASK_WRITE_FAILED" };
    await expect(db.put("a", "2")).rejects.toMatchObject({ ...failure, outcome: "unknown" });
    disk.isFailing = false;
    await expect(db.close()).rejects.toMatchObject(failure);
  });

  test("follows a renamed file", async () => {
    const handle = await new NodeFileSystem().open(join(directory, "a"), "create-exclusive");
    fs.renameSync(join(directory, "a"), join(directory, "b"));
    await handle.writeDurably?.(Buffer.from("kept"), 0);
    await handle.close();
    expect(fs.readFileSync(join(directory, "b"), "utf8")).toBe("kept");
  });
});
