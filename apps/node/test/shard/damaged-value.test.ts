/** One bad byte in a value costs that value, and not the replica. */
import type { RaftGroup } from "@titan/raft";
import { expect, test } from "vitest";
import { ReadBarrier } from "../../src/shard/read-barrier.js";
import { MachineFixture } from "../support/shard-machine.js";

const VALUE = "the value of a";
const a = { keyspace: 1, key: Buffer.from("a") };

async function filled(ttlMs: number): Promise<MachineFixture> {
  const fixture = await MachineFixture.open();
  await fixture.put("other", "1", { ttlMs: 9_000 });
  await fixture.put("a", "older", { ttlMs: 50 });
  await fixture.machine.sync();
  await fixture.put("a", VALUE, { ttlMs });
  await fixture.machine.sync();
  return fixture;
}

function damage({ fileSystem }: MachineFixture): void {
  const path = fileSystem.paths().find((one) => one.endsWith(".data")) ?? "";
  fileSystem.flipBit(path, Buffer.from(fileSystem.contents(path)).indexOf(VALUE), 0);
}

test.each([
  { type: "put", ttlMs: 0, atMs: 0 },
  { type: "put", ttlMs: 100, atMs: 0 },
  { type: "delete", ttlMs: 0, atMs: 0 },
  { type: "delete", ttlMs: 100, atMs: 99 },
  { type: "delete", ttlMs: 100, atMs: 100 },
  { type: "expire", ttlMs: 100, atMs: 100 },
] as const)(
  "$type at $atMs treats a damaged value with a TTL of $ttlMs ms like an intact one",
  async ({ type, ttlMs, atMs }) => {
    const [sound, damaged] = [await filled(ttlMs), await filled(ttlMs)];
    damage(damaged);
    const commands = [
      { body: { type, ...a, value: Buffer.from("new"), ttlMs: 0 }, atMs, writeId: undefined },
      { body: { type: "expire" }, atMs, writeId: undefined },
    ] as const;
    expect(await damaged.runAll(commands)).toEqual(await sound.runAll(commands));
    expect(damaged.records()).toEqual(sound.records());
    expect(damaged.machine.ownRecords).toBe(sound.machine.ownRecords);
  },
);

test("a shard that was closed with a damaged value reopens, and does not serve the key's older value", async () => {
  const first = await filled(0);
  damage(first);
  await first.machine.close();
  const second = await first.reopen();
  expect(second.machine.loss).toBeUndefined();
  expect(() => second.records()).toThrow(expect.objectContaining({ code: "BITCASK_CORRUPT" }));
  await second.put("a", "anew");
  const records = second.records();
  await second.machine.close();
  expect((await second.reopen()).records()).toEqual(records);
});

test("a replica whose damaged value was overwritten gives snapshots that others can use", async () => {
  const source = await filled(0);
  damage(source);
  await source.put("a", "anew");
  const { index, bytes } = await source.snapshot();
  const target = await MachineFixture.open();
  await target.restore(index, bytes);
  expect(target.records()).toEqual(source.records());
  expect(source.fileSystem.paths().filter((path) => path.includes("checkpoint"))).toEqual([]);
});

test.each(["CORRUPT", "NOT_SERVING"])(
  "a wait for a log index fails with %s as soon as the replica cannot reach it",
  async (code) => {
    const fixture = await filled(0);
    const group = { expectCommits: () => undefined } as unknown as RaftGroup;
    const barrier = new ReadBarrier(group, fixture.machine, fixture.clock);
    const later = { type: "stale", maxStalenessMs: 0, atLeast: 100 } as const;
    // The clock stands still, so only the replica can end this wait.
    const waiting = barrier.pass(later, { timeoutMs: 600_000 }).catch((error) => error);
    damage(fixture);
    const body = { type: "increment", ...a, delta: 1, ttlMs: 0 } as const;
    if (code === "CORRUPT") await fixture.runAll([{ body, atMs: 0, writeId: undefined }]);
    else await fixture.machine.close();
    expect(await waiting).toMatchObject({ code });
  },
);
