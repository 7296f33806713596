/** Maintenance brings no expired value back and moves no expiry, even if the clock is set back. */
import { yieldToEventLoop } from "@titan/platform";
import { describe, expect, test } from "vitest";
import { type Bitcask, repair, restore } from "../../src/index.js";
import { collect, DIRECTORY, StoreFixture, text } from "./store-fixture.js";

const HOUR = 3_600_000;

const portsOf = ({ fileSystem, clock, machine }: StoreFixture) => ({
  fileSystem,
  clock,
  processes: machine.start(99),
});

/** Each leaves a closed store in the fixture that it returns. */
const MAINTENANCE: Record<string, (db: Bitcask, fixture: StoreFixture) => Promise<unknown>> = {
  merge: (db) => db.merge({ all: true }).then(() => db.close()),
  async "power loss"(_, fixture) {
    fixture.clock.advance(1000);
    for (let turn = 0; turn < 30; turn++) await yieldToEventLoop();
    fixture.cutPower();
  },
  async conversion(db, fixture) {
    const index = db.stats().index === undefined ? "disk" : "memory";
    await db.close();
    await (await fixture.open({ index })).close();
  },
  async repair(db, fixture) {
    await db.close();
    const name = "0000000001.data";
    fixture.fileSystem.flipBit(
      fixture.path(name),
      (await fixture.read(name)).indexOf("DAMAGED"),
      0,
    );
    await repair(DIRECTORY, { acceptLoss: true, ports: portsOf(fixture) });
  },
  async restore(db, fixture) {
    const backup = await collect(db.backup());
    await db.close();
    for (const name of fixture.names()) await fixture.fileSystem.unlink(fixture.path(name));
    await restore(backup, DIRECTORY, { ports: portsOf(fixture) });
  },
};

describe.each(["memory", "disk"] as const)("with a %s index", (index) => {
  async function expired(fixture: StoreFixture): Promise<Bitcask> {
    const db = await fixture.open({ index, autoMerge: false, memtableEntries: 2 });
    await db.put("session", "older, without a TTL");
    await db.put("other", "DAMAGED");
    await db.put("session", "newer", { ttlMs: HOUR });
    await db.put("lease", "1", { ttlMs: 5 * HOUR });
    fixture.clock.stall(2 * HOUR);
    expect(db.has("session")).toBe(false);
    return db;
  }

  test.each(Object.entries(MAINTENANCE))("a value stays expired after %s", async (_, maintain) => {
    const fixture = new StoreFixture();
    await maintain(await expired(fixture), fixture);
    fixture.clock.restart(0);
    fixture.clock.jumpWall(-24 * HOUR);
    await using db = await fixture.open();
    expect([text(db.getSync("session")), text(db.getSync("lease"))]).toEqual([undefined, "1"]);
  });

  test.each(Object.entries(MAINTENANCE))(
    "a key's expiry time is unchanged after %s",
    async (_, maintain) => {
      const fixture = new StoreFixture();
      const expiresAtMs = fixture.clock.wallMs() + 5 * HOUR;
      await maintain(await expired(fixture), fixture);
      await using db = await fixture.open();
      expect(db.getEntrySync("lease")?.expiresAtMs).toBe(expiresAtMs);
    },
  );
});

test("a clock correction that could not be written to disk is recorded later", async () => {
  const fixture = new StoreFixture();
  const first = await fixture.open();
  await first.put("key", "1");
  await first.close();
  fixture.clock.restart(0);
  fixture.clock.jumpWall(100 * HOUR);
  const db = await fixture.open();
  await db.put("session", "1", { ttlMs: HOUR });
  fixture.fileSystem.maxOpenHandles = 0;
  fixture.clock.jumpWall(-100 * HOUR);
  expect(db.has("session")).toBe(true);
  for (let turn = 0; turn < 30; turn++) await yieldToEventLoop();
  fixture.fileSystem.maxOpenHandles = Infinity;
  fixture.clock.stall(2 * HOUR);
  expect(db.has("session")).toBe(false);
  await db.close();
  await using again = await fixture.open();
  expect(again.has("session")).toBe(false);
});
