/** Maintenance brings no expired value back and moves no expiry, even if the clock is set back. */
import { turnOfEventLoop } from "@titan/platform";
import { describe, expect, test } from "vitest";
import { type Bitcask, repair, restore } from "../../src/index.js";
import { Bench, collect, DIRECTORY, text } from "./bench-store.js";

const HOUR = 3_600_000;

const portsOf = ({ fileSystem, clock, machine }: Bench) => ({
  fileSystem,
  clock,
  processes: machine.start(99),
});

/** Each leaves a closed store on the bench that it returns. */
const MAINTENANCE: Record<string, (db: Bitcask, bench: Bench) => Promise<unknown>> = {
  merge: (db) => db.merge({ all: true }).then(() => db.close()),
  async "power loss"(_, bench) {
    bench.clock.advance(1000);
    for (let turn = 0; turn < 30; turn++) await turnOfEventLoop();
    bench.cutPower();
  },
  async conversion(db, bench) {
    const index = db.stats().index === undefined ? "disk" : "memory";
    await db.close();
    await (await bench.open({ index })).close();
  },
  async repair(db, bench) {
    await db.close();
    const name = "0000000001.data";
    bench.fileSystem.flipBit(bench.path(name), (await bench.read(name)).indexOf("DAMAGED"), 0);
    await repair(DIRECTORY, { ports: portsOf(bench) });
  },
  async restore(db, bench) {
    const backup = await collect(db.backup());
    await db.close();
    for (const name of bench.names()) await bench.fileSystem.unlink(bench.path(name));
    await restore(backup, DIRECTORY, { ports: portsOf(bench) });
  },
};

describe.each(["memory", "disk"] as const)("with a %s index", (index) => {
  async function expired(bench: Bench): Promise<Bitcask> {
    const db = await bench.open({ index, autoMerge: false, memtableEntries: 2 });
    await db.put("session", "older, without a TTL");
    await db.put("other", "DAMAGED");
    await db.put("session", "newer", { ttlMs: HOUR });
    await db.put("lease", "1", { ttlMs: 5 * HOUR });
    bench.clock.stall(2 * HOUR);
    expect(db.has("session")).toBe(false);
    return db;
  }

  test.each(Object.entries(MAINTENANCE))("a value stays expired after %s", async (_, maintain) => {
    const bench = new Bench();
    await maintain(await expired(bench), bench);
    bench.clock.restart(0);
    bench.clock.jumpWall(-24 * HOUR);
    await using db = await bench.open();
    expect([text(db.getSync("session")), text(db.getSync("lease"))]).toEqual([undefined, "1"]);
  });

  test.each(Object.entries(MAINTENANCE))("an expiry stays after %s", async (_, maintain) => {
    const bench = new Bench();
    const expiresAtMs = bench.clock.wallMs() + 5 * HOUR;
    await maintain(await expired(bench), bench);
    await using db = await bench.open();
    expect(db.getEntrySync("lease")?.expiresAtMs).toBe(expiresAtMs);
  });
});

test("a correction of the clock that the disk refused is recorded later", async () => {
  const bench = new Bench();
  const first = await bench.open();
  await first.put("key", "1");
  await first.close();
  bench.clock.restart(0);
  bench.clock.jumpWall(100 * HOUR);
  const db = await bench.open();
  await db.put("session", "1", { ttlMs: HOUR });
  bench.fileSystem.maxOpenHandles = 0;
  bench.clock.jumpWall(-100 * HOUR);
  expect(db.has("session")).toBe(true);
  for (let turn = 0; turn < 30; turn++) await turnOfEventLoop();
  bench.fileSystem.maxOpenHandles = Infinity;
  bench.clock.stall(2 * HOUR);
  expect(db.has("session")).toBe(false);
  await db.close();
  await using again = await bench.open();
  expect(again.has("session")).toBe(false);
});
