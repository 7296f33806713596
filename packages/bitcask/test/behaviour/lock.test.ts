import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { Bitcask } from "../../src/index.js";
import { DIRECTORY, StoreFixture } from "./store-fixture.js";

test("opening a locked store fails with an error that names the lock holder, and changes nothing", async () => {
  const fixture = new StoreFixture();
  const first = await fixture.open();
  const second = fixture.open();
  await expect(second).rejects.toMatchObject({ code: "BITCASK_LOCKED" });
  await expect(second).rejects.toThrow(/process 100 on test-host/);
  await first.put("a", "1");
  await first.close();
  const third = await fixture.open();
  expect(third.has("a")).toBe(true);
  await third.close();
  expect(fixture.names().filter((name) => name.startsWith("lock"))).toEqual([]);
});

test("a second open in the same process is refused as well", async () => {
  const fixture = new StoreFixture();
  const processes = fixture.machine.start(7);
  const { fileSystem, clock } = fixture;
  const ports = { fileSystem, clock, processes };
  const first = await Bitcask.open(DIRECTORY, { ports });
  await expect(Bitcask.open(DIRECTORY, { ports })).rejects.toThrow(/this process/);
  await first.close();
});

test("the lock of a dead process is taken over, and the report says so", async () => {
  const fixture = new StoreFixture();
  await fixture.open();
  fixture.kill();
  const db = await fixture.open();
  expect(db.stats().open.staleLockTakenOver).toBe(true);
  await db.close();
});

test("when many openers race to take over a dead process's lock, exactly one succeeds", async () => {
  for (let round = 0; round < 20; round++) {
    const fixture = new StoreFixture();
    await fixture.open();
    fixture.kill();
    const opens = await Promise.allSettled(Array.from({ length: 8 }, () => fixture.open()));
    const won = opens.filter(({ status }) => status === "fulfilled");
    expect(won.length).toBe(1);
    for (const open of opens) {
      if (open.status === "rejected") expect(open.reason).toMatchObject({ code: "BITCASK_LOCKED" });
    }
  }
});

test("a lock held on another machine is not taken over, and the error says what to do", async () => {
  const fixture = new StoreFixture();
  await fixture.open();
  fixture.kill();
  const path = fixture.path("lock");
  const [holder] = Buffer.from(fixture.fileSystem.contents(path)).toString().split("\n") as [
    string,
  ];
  const elsewhere = JSON.stringify({ ...(JSON.parse(holder) as object), host: "elsewhere" });
  const checksum = crc32(elsewhere).toString(16).padStart(8, "0");
  await fixture.write("lock", Buffer.from(`${elsewhere}\n${checksum}\n`));
  await expect(fixture.open()).rejects.toThrow(/elsewhere.*remove the file/s);
});

test("a lock file without an owner is not taken over", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open();
  await db.close();
  await fixture.write("lock", Buffer.from("?"));
  await expect(fixture.open()).rejects.toMatchObject({
    code: "BITCASK_LOCKED",
    file: fixture.path("lock"),
  });
});

test("a lock holder that cannot be looked up is probed, and respected unless it is certainly dead", async () => {
  const fixture = new StoreFixture();
  await fixture.open();
  const { fileSystem, clock } = fixture;
  const asked: string[] = [];
  const open = (answer: "alive" | "dead" | "unknown") => {
    const self = { pid: 8, host: "test-host", startToken: "of another namespace" };
    const answers = async (_holder: unknown, path: string) => {
      asked.push(path);
      return answer;
    };
    const processes = { self: () => self, isAlive: () => "unknown" as const, answers };
    return Bitcask.open(DIRECTORY, { ports: { fileSystem, clock, processes } });
  };
  await expect(open("alive")).rejects.toThrow(/close the store there first/);
  await expect(open("unknown")).rejects.toThrow(/another container.*remove the file/s);
  const db = await open("dead");
  expect(db.stats().open.staleLockTakenOver).toBe(true);
  expect(new Set(asked).size).toBe(1);
  expect(asked[0]).toMatch(/lock\.[0-9a-f]{16}\.socket$/);
  await db.close();
});

test("the lock holder can be detected while it has the store open", async () => {
  const fixture = new StoreFixture();
  const shown: string[] = [];
  const { fileSystem, clock } = fixture;
  const processes = {
    ...fixture.machine.start(7),
    announce: async (path: string) => {
      shown.push(path);
      return () => void shown.pop();
    },
  };
  const db = await Bitcask.open(DIRECTORY, { ports: { fileSystem, clock, processes } });
  expect(shown.length).toBe(1);
  await db.close();
  expect(shown.length).toBe(0);
});
