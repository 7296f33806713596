/** The journal of changed keys, which continuous backups read. */
import { expect, test } from "vitest";
import { AREA, userKeyOf } from "../../src/quorum/replication/store-keys.js";
import { QuorumNodes, text } from "../support/quorum-nodes.js";

const ALL = { w: "all" } as const;

async function start() {
  const world = await QuorumNodes.start();
  const read = async (after: Uint8Array = new Uint8Array(0), maxBytes = 1e6) => {
    const page = await world.node(1).quorum.disk.readJournal(after, maxBytes);
    return { ...page, keys: page.keys.map((key) => text(userKeyOf(key))) };
  };
  const entries = () =>
    world.node(1).quorum.disk.keys({ prefix: Uint8Array.of(AREA.journal) }, 1e6);
  return { world, read, entries };
}

test("the change journal starts at its first read, and keeps a garbage-collected delete across a power cut", async () => {
  const { world, read, entries } = await start();
  await world.node(1).put("old", "1", ALL);
  expect(entries()).toEqual([]);
  const first = await read();
  expect(first).toMatchObject({ lost: true, keys: [] });
  await world.node(1).delete("old", ALL);
  await world.node(1).quorum.store.update(world.storeKey("old"), () => undefined);
  await world.restart(1);
  await world.node(2).put("new", "1", ALL);
  const page = await read(first.position, 1);
  expect(page).toMatchObject({ lost: false, more: true, keys: ["old"] });
  expect(await read(page.position)).toMatchObject({ lost: false, more: false, keys: ["new"] });
});

test("a journal position from another history, or before a missing entry, is reported as lost", async () => {
  const { world, read, entries } = await start();
  const { position } = await read();
  const other = await world.node(2).quorum.disk.readJournal(new Uint8Array(0), 1);
  expect((await read(other.position)).lost).toBe(true);
  await world.node(1).put("a", "1", ALL);
  await world.node(1).put("b", "1", ALL);
  const key = entries()[1]!;
  const { quorum } = world.node(1);
  await quorum.close();
  const engine = await quorum.parts.openEngine(() => {});
  await engine.batch([{ type: "delete", key }], { sync: "always" });
  await engine.close();
  await world.restart(1);
  expect(entries()).toHaveLength(2);
  expect((await read(position)).lost).toBe(true);
});

test("the journal keeps 32 MiB, and reports a gap to a reader that is further behind", async () => {
  const { world, read, entries } = await start();
  const { position } = await read();
  const { store } = world.node(1).quorum;
  const keys = Array.from({ length: 64 }, (_, at) => world.storeKey(`${at}`.padEnd(16_384, "k")));
  let recent = position;
  for (let mebibytes = 1; mebibytes <= 36; mebibytes += 1) {
    const record = { context: new Map([["a", mebibytes]]), siblings: [] };
    recent = (await read()).position;
    await Promise.all(keys.map((key) => store.update(key, () => record)));
  }
  expect(entries().length).toBeLessThanOrEqual(32 * 16 + 1);
  expect((await read(position)).lost).toBe(true);
  expect((await read(recent, Infinity)).keys).toHaveLength(64);
});

test("a journal that overflows unread is removed, and the next read restarts it", async () => {
  const { world, read, entries } = await start();
  const { position } = await read();
  const { store } = world.node(1).quorum;
  const keys = Array.from({ length: 64 }, (_, at) => world.storeKey(`${at}`.padEnd(16_384, "k")));
  for (let mebibytes = 1; mebibytes <= 36; mebibytes += 1) {
    const record = { context: new Map([["a", mebibytes]]), siblings: [] };
    await Promise.all(keys.map((key) => store.update(key, () => record)));
  }
  expect(entries()).toHaveLength(0);
  const again = await read(position);
  await world.node(1).put("new", "1", ALL);
  expect([again.lost, (await read(again.position)).keys]).toEqual([true, ["new"]]);
});
