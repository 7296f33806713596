import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeFileSystem } from "../../src/index.js";
import { newDirectory, open } from "./rig.js";

const HELD = { prefix: "job", holdMs: 600_000 };

/** A store of three jobs, whose owner cannot create its file of holds while `disk.isFull`. */
async function openJobs() {
  class Disk extends NodeFileSystem {
    isFull = false;
    code = "ENOSPC";
    override openSync(...args: Parameters<NodeFileSystem["openSync"]>) {
      if (this.isFull) throw Object.assign(new Error("no space"), { code: this.code });
      return super.openSync(...args);
    }
  }
  const [directory, disk] = [newDirectory(), new Disk()];
  const owner = await open(directory, { ports: { fileSystem: disk } });
  await owner.putMany(Object.entries({ job1: "a", job2: "b", job3: "c" }));
  /** What the next owner could take if this one were killed now. */
  const freeAfterKill = async (): Promise<string[]> => {
    const copy = newDirectory();
    cpSync(directory, copy, { recursive: true, filter: (path) => !/lock[^/\\]*$/.test(path) });
    return (await (await open(copy)).take({ ...HELD, limit: 3 })).map(({ key }) => key);
  };
  return { directory, disk, owner, freeAfterKill };
}

test.each(["the owner", "a member"])(
  "a take of %s fails and holds nothing if its holds cannot be recorded",
  async (who) => {
    const { directory, disk, owner, freeAfterKill } = await openJobs();
    const db = who === "the owner" ? owner : await open(directory);
    disk.isFull = true;
    for (let attempt = 0; attempt < 2; attempt++) {
      await expect(db.take(HELD)).rejects.toMatchObject({
        code: "BITCASK_DISK_FULL",
        outcome: "not-applied",
      });
    }
    disk.isFull = false;
    expect(await db.take(HELD)).toEqual([{ key: "job1", value: "a" }]);
    expect(await freeAfterKill()).toEqual(["job2", "job3"]);
  },
);

test("another failure to record a hold can be retried, so that it ends no worker", async () => {
  const { disk, owner } = await openJobs();
  Object.assign(disk, { isFull: true, code: "EBUSY" });
  const refusal = { code: "BITCASK_OVERLOADED", outcome: "not-applied" };
  await expect(owner.take(HELD)).rejects.toMatchObject(refusal);
  disk.isFull = false;
  expect(await owner.take(HELD)).toHaveLength(1);
});

test("a take without holdMs drains a full disk, also if its codec needs a hold", async () => {
  const { disk, owner, freeAfterKill } = await openJobs();
  const codec = {
    name: "text",
    encode: (text: string) => Buffer.from(text),
    decode: (bytes: Uint8Array) => Buffer.from(bytes).toString(),
  };
  disk.isFull = true;
  expect(await owner.take({ prefix: "job" })).toEqual([{ key: "job1", value: "a" }]);
  expect(await owner.view({ values: codec }).take({ prefix: "job" })).toHaveLength(1);
  disk.isFull = false;
  expect(await owner.take(HELD)).toEqual([{ key: "job3", value: "c" }]);
  expect(await freeAfterKill()).toEqual([]);
});

test("the next take writes a file of holds again that another program has removed", async () => {
  const { directory, owner, freeAfterKill } = await openJobs();
  await owner.take(HELD);
  rmSync(join(directory, "holds"));
  await owner.take(HELD);
  expect(await freeAfterKill()).toEqual(["job3"]);
});
