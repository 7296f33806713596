/** On Linux a durable write is one system call, and no other write loses its sync by that. */
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeFileSystem } from "@titan/platform";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { Bitcask } from "../../src/index.js";
import { ManualClock } from "../../src/testing/index.js";

/** `writeError` and `syncError` are the POSIX codes with which those calls fail while they are set. */
const disk = vi.hoisted(() => ({ calls: [] as string[], writeError: "", syncError: "" }));

vi.mock("node:fs", async (original) => {
  const real = await original<typeof fs>();
  const writeSync = (...args: Parameters<typeof fs.writeSync>): number => {
    const flags = /flags:\s*(\d+)/.exec(real.readFileSync(`/proc/self/fdinfo/${args[0]}`, "utf8"));
    const isDurable = (Number.parseInt(flags?.[1] ?? "", 8) & real.constants.O_DSYNC) !== 0;
    disk.calls.push(isDurable ? "durable write" : "write");
    if (disk.writeError) throw Object.assign(new Error("write"), { code: disk.writeError });
    return real.writeSync(...args);
  };
  const fdatasync: typeof fs.fdatasync = Object.assign(
    (descriptor: number, done: fs.NoParamCallback) => {
      if (!disk.syncError) return real.fdatasync(descriptor, done);
      disk.calls.push("failed sync");
      done(Object.assign(new Error("sync"), { code: disk.syncError }));
    },
    real.fdatasync,
  );
  return { ...real, writeSync, fdatasync, fdatasyncSync: () => disk.calls.push("sync") };
});

describe.runIf(process.platform === "linux")("write-through I/O", () => {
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
    disk.writeError = "EIO";
    const failure = { code: "BITCASK_WRITE_FAILED" };
    await expect(db.put("a", "2")).rejects.toMatchObject({ ...failure, outcome: "unknown" });
    disk.writeError = "";
    await expect(db.close()).rejects.toMatchObject(failure);
  });

  test("syncs puts from separate events in the thread pool, and puts from a loop on the main thread", async () => {
    const db = await Bitcask.open(directory, { ports: { clock: new ManualClock() } });
    /** The blocking calls of the last ten of twenty steps. */
    const blockingCalls = async (step: () => Promise<void>): Promise<string[]> => {
      for (let round = 0; round < 20; round++) {
        if (round === 10) disk.calls.length = 0;
        await step();
      }
      return disk.calls.filter((call) => call !== "write");
    };
    const request = async (): Promise<void> => {
      await new Promise((resolve) => setImmediate(resolve));
      await db.put("a", "1");
      await db.put("b", "1");
    };
    expect(await blockingCalls(request)).toEqual([]);
    expect(await blockingCalls(() => db.put("a", "2"))).toHaveLength(10);
    await db.close();
  });

  test("a full disk refuses the write, and the store continues once there is space", async () => {
    const db = await Bitcask.open(directory, { ports: { clock: new ManualClock() } });
    await db.put("a", "1");
    disk.calls.length = 0;
    disk.writeError = "ENOSPC";
    const refusal = { code: "BITCASK_DISK_FULL", outcome: "not-applied" };
    await expect(db.put("a", "2")).rejects.toMatchObject(refusal);
    expect(disk.calls).toEqual(["durable write"]);
    disk.writeError = "";
    await db.put("b", "3");
    await db.close();
    await using reopened = await Bitcask.open(directory, { values: "string" });
    expect(await reopened.getMany(["a", "b"])).toEqual(["1", "3"]);
  });

  test("stops the store without a retry if truncating a refused write cannot be synced", async () => {
    const db = await Bitcask.open(directory, { ports: { clock: new ManualClock() } });
    await db.put("a", "1");
    disk.calls.length = 0;
    Object.assign(disk, { writeError: "ENOSPC", syncError: "ENOSPC" });
    const failure = { code: "BITCASK_SYNC_FAILED" };
    await expect(db.put("a", "2")).rejects.toMatchObject({ ...failure, outcome: "unknown" });
    Object.assign(disk, { writeError: "", syncError: "" });
    await expect(db.close()).rejects.toMatchObject(failure);
    expect(disk.calls).toEqual(["durable write", "failed sync"]);
  });

  test("follows a renamed file", async () => {
    const handle = await new NodeFileSystem().open(join(directory, "a"), "create-exclusive");
    fs.renameSync(join(directory, "a"), join(directory, "b"));
    await handle.writeDurably?.(Buffer.from("kept"), 0);
    await handle.close();
    expect(fs.readFileSync(join(directory, "b"), "utf8")).toBe("kept");
  });
});
