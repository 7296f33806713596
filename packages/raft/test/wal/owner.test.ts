import { expect, test } from "vitest";
import { toLogIndex, toTerm } from "../../src/core/ids.js";
import { crash, createWorld, DIRECTORY, openWal, reopened } from "./support/wal-world.js";

const FILE = `${DIRECTORY}/raft-wal.node`;

test("a log stays bound to the first node ID that used it, even after a power cut", async () => {
  const world = createWorld();
  await (await openWal(world)).bindTo(1);
  const wal = await reopened(world);
  await expect(wal.bindTo(2)).rejects.toMatchObject({
    code: "RAFT_WAL_WRONG_NODE",
    message: expect.stringContaining("belongs to node 1, but nodeId is 2"),
  });
  await expect(wal.bindTo(1)).resolves.toBeUndefined();
});

test("a damaged owner file is refused, and made again once it is removed", async () => {
  const world = createWorld();
  const wal = await openWal(world);
  await wal.bindTo(1);
  const handle = await world.fileSystem.open(FILE, "read-write");
  await handle.write(Uint8Array.of(2), 8);
  await handle.close();
  await expect(wal.bindTo(2)).rejects.toMatchObject({ code: "RAFT_WAL_DAMAGED" });
  await world.fileSystem.unlink(FILE);
  await wal.bindTo(1);
  await expect(wal.bindTo(2)).rejects.toMatchObject({ code: "RAFT_WAL_WRONG_NODE" });
});

test("a log that cannot record its node ID on a full disk records it at the next start", async () => {
  const world = createWorld();
  const wal = await openWal(world);
  world.fileSystem.faults.add({ kind: "write", fault: { type: "error", code: "ENOSPC" } });
  await wal.bindTo(1);
  expect(await world.fileSystem.stat(FILE)).toBeUndefined();
  const again = await openWal(crash(world));
  await again.bindTo(1);
  await expect(again.bindTo(2)).rejects.toMatchObject({ code: "RAFT_WAL_WRONG_NODE" });
});

test.each([undefined, { index: toLogIndex(9), term: toTerm(2) }])(
  "the hard state keeps its history across a reopen when its `forgotten` field is %o",
  async (forgotten) => {
    const world = createWorld();
    const start = { index: toLogIndex(2), term: toTerm(3) };
    const history = { id: 2 ** 52, founders: 2 ** 32 - 1, start, isCommitted: true };
    const hardState = {
      term: toTerm(3),
      vote: undefined,
      commit: toLogIndex(0),
      forgotten,
      history,
    };
    await (await openWal(world)).append([{ group: 1, hardState }]);
    expect((await reopened(world)).storage(1).initialState().hardState).toEqual(hardState);
  },
);
