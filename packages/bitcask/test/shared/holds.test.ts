import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeFileSystem } from "../../src/index.js";
import { newDirectory, open } from "./rig.js";

test.each([1, 2])(
  "take() reservations survive a change of owner although %d writes of the reservations file failed",
  async (count) => {
    let failures = 0;
    class Disk extends NodeFileSystem {
      override openSync(...args: Parameters<NodeFileSystem["openSync"]>) {
        if (failures-- > 0) throw Object.assign(new Error("no descriptors"), { code: "EMFILE" });
        return super.openSync(...args);
      }
    }
    const directory = newDirectory();
    const owner = await open(directory, { ports: { fileSystem: new Disk() } });
    await owner.putMany(Object.entries({ job1: "a", job2: "b", job3: "c" }));
    const take = { prefix: "job", holdMs: 600_000 };
    failures = count;
    await owner.take(take);
    await owner.take(take);
    // A killed owner would leave the file as it is now.
    expect(existsSync(join(directory, "holds"))).toBe(count === 1);
    await owner.close();
    const next = await open(directory);
    expect(await next.take({ ...take, limit: 3 })).toEqual([{ key: "job3", value: "c" }]);
  },
);
