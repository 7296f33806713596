/** A log is its directory, not its path. On a real disk. */
import { cp, mkdtemp, readdir, readFile, rename, rm, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { toLogIndex, toTerm } from "../../src/core/ids.js";
import { nodePorts, RaftWal } from "../../src/wal/index.js";
import { entryRange } from "./support/workload.js";

const OPTIONS = { segmentBytes: 1024 * 1024, maxBatchBytes: 128 * 1024 };
const vote = (term: number) => [
  { group: 1, hardState: { term: toTerm(term), vote: undefined, commit: toLogIndex(0) } },
];
let folder = "";
let directory = "";
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "raft-wal-moved-"));
  directory = join(folder, "log");
});
afterEach(() => rm(folder, { recursive: true, force: true }));

// Windows cannot move or delete a directory that is in use.
test.skipIf(process.platform === "win32")(
  "an open log works in its renamed directory until a new log takes the old path, which it does not touch",
  async () => {
    const log = await RaftWal.open(directory, nodePorts(), OPTIONS);
    await rename(directory, join(folder, "moved"));
    await log.append(vote(1));
    const other = await RaftWal.open(directory, nodePorts(), OPTIONS);
    const names = await readdir(directory);
    await expect(log.append(vote(2))).rejects.toThrow("was replaced by other data");
    await log.close();
    expect(await readdir(directory)).toEqual(names);
    await expect(RaftWal.open(directory, nodePorts(), OPTIONS)).rejects.toThrow(/this process/);
    await other.close();
    const again = await RaftWal.open(join(folder, "moved"), nodePorts(), OPTIONS);
    expect(again.groupIds()).toEqual([1]);
    await again.close();
  },
);

test("a copy of an open log can be opened, and the original keeps working", async () => {
  const log = await RaftWal.open(directory, nodePorts(), OPTIONS);
  await log.append(vote(1));
  await cp(directory, join(folder, "copy"), { recursive: true });
  const copy = await RaftWal.open(join(folder, "copy"), nodePorts(), OPTIONS);
  expect(copy.groupIds()).toEqual([1]);
  await copy.close();
  await expect(RaftWal.open(directory, nodePorts(), OPTIONS)).rejects.toThrow(/this process/);
  await log.append(vote(2));
  await log.close();
});

// Windows cannot move or delete a directory that is in use.
test.skipIf(process.platform === "win32")(
  "an open log reports that its directory was deleted, and does not touch a new log at the same path",
  async () => {
    const log = await RaftWal.open(directory, nodePorts(), OPTIONS);
    await rm(directory, { recursive: true });
    const other = await RaftWal.open(directory, nodePorts(), OPTIONS);
    const names = await readdir(directory);
    const reason = `${directory} was deleted while it was open`;
    await expect(log.append(vote(1))).rejects.toThrow(reason);
    await log.close();
    expect(await readdir(directory)).toEqual(names);
    await other.append(vote(2));
    await other.close();
  },
);

const SEGMENT = "raft-0000000001.wal";
const at = (name: string): string => join(directory, name);

// Windows does not give the name of an open file to another.
test.skipIf(process.platform === "win32").each<[string, (older: Buffer) => Promise<void>]>([
  [`${SEGMENT} was removed or renamed`, () => rm(at(SEGMENT))],
  [`${SEGMENT} was truncated`, () => truncate(at(SEGMENT), OPTIONS.segmentBytes / 2)],
  [`${SEGMENT} was truncated or overwritten`, (older) => writeFile(at(SEGMENT), older)],
  [`${SEGMENT} was replaced`, (older) => rm(at(SEGMENT)).then(() => writeFile(at(SEGMENT), older))],
  [
    "log was replaced by a copy",
    async () => {
      await rename(directory, join(folder, "old"));
      await cp(join(folder, "old"), directory, { recursive: true });
    },
  ],
])("an append fails if %s", async (reason, change) => {
  const log = await RaftWal.open(directory, nodePorts(), OPTIONS);
  const older = await readFile(at(SEGMENT));
  await log.append(vote(1));
  await change(older);
  await expect(log.append(vote(2))).rejects.toMatchObject({
    code: "RAFT_WAL_SYNC_FAILED",
    message: expect.stringContaining(`${reason} while it was open`) as string,
  });
  await log.close();
});

test("an append fails if an older segment was removed", async () => {
  const log = await RaftWal.open(directory, nodePorts(), OPTIONS);
  for (const one of entryRange(1, 15, 1, 100_000)) await log.append([{ group: 1, entries: [one] }]);
  await rm(at(SEGMENT));
  await expect(log.append(vote(2))).rejects.toThrow(`${SEGMENT} was removed or renamed`);
  await log.close();
});

test("appends fail by the next rotation if an older segment was truncated", async () => {
  const log = await RaftWal.open(directory, nodePorts(), OPTIONS);
  const append = async (first: number, last: number): Promise<void> => {
    for (const one of entryRange(first, last, 1, 100_000))
      await log.append([{ group: 1, entries: [one] }]);
  };
  await append(1, 15);
  await truncate(at(SEGMENT), 100);
  await expect(append(16, 40)).rejects.toThrow(`${SEGMENT} was truncated`);
  await log.close();
});
