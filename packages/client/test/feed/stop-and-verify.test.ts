import { tmpdir } from "node:os";
import { join } from "node:path";
import { sleep } from "@titan/platform";
import { expect, test } from "vitest";
import { BackupError, inspectFeed, memoryStorage, verifyFeed } from "../../src/backup/index.js";
import { Rig } from "./rig.js";

test.each([
  ["verification", verifyFeed, /data\.titan/],
  ["list", inspectFeed, /^index\/./],
])("a %s does not report files deleted by retention as damaged", async (_, read, slow) => {
  const rig = new Rig();
  const follower = rig.follow({ keep: 1, fullIntervalMs: 5_000 });
  await rig.busy(3);
  let delay: Promise<void> | undefined;
  const storage = memoryStorage({
    objects: rig.objects,
    intercept: async (_operation, name, run) => {
      if (slow.test(name)) await (delay ??= rig.busy(20));
      return run();
    },
  });
  const { damage, intervals } = await read(storage);
  expect(delay).toBeDefined();
  expect([damage, intervals.length, rig.names(/^damage/)]).toEqual([undefined, 1, []]);
  await follower.stop();
});

test("stopping a backup follower waits for the running verification, and replaces a damaged base backup", async () => {
  const rig = new Rig();
  const first = rig.follow();
  await rig.busy(3);
  await first.stop();
  const base = rig.names(/data\.titan/)[0]!;
  rig.objects.get(base)!.subarray(-8).fill(7);
  const slow = sleep(rig.clock, 3_000);
  const follower = rig.follow({
    onProgress: () => {
      rig.onStorage = async (_operation, name, run) => (name === base ? slow.then(run) : run());
    },
  });
  await rig.busy(1);
  await Promise.all([follower.stop(), rig.clock.advanceAsync(10_000)]);
  expect([follower.error, await rig.restored("latest")]).toEqual([undefined, rig.state()]);
});

test("stopping a backup follower fails if feed.titan has just been deleted", async () => {
  const rig = new Rig();
  const follower = rig.follow();
  await rig.busy(3);
  rig.objects.delete("feed.titan");
  await follower.stop();
  expect(follower.error).toMatchObject({ code: "BACKUP_MISMATCH" });
});

test("stopping a backup follower that has no spool succeeds despite a short storage outage", async () => {
  const rig = new Rig();
  const follower = rig.follow({ spoolBytes: 0 });
  await rig.busy(3);
  const endMs = rig.nowMs + 6_000;
  rig.onStorage = async (_operation, _name, run) =>
    rig.nowMs < endMs ? Promise.reject(new BackupError("BACKUP_IO", "down")) : run();
  await rig.busy(2);
  await Promise.all([follower.stop(), rig.clock.advanceAsync(15_000)]);
  expect([follower.error, await rig.restored("latest")]).toEqual([undefined, rig.state()]);
});

test("a spool directory inside the backup directory is refused", async () => {
  const rig = new Rig();
  const location = join(tmpdir(), "titan-spool-in-target");
  Object.assign(rig.storage, { location });
  const follower = rig.follow({ spool: join(location, "spool") });
  await follower.stop();
  expect(String(follower.error)).toContain("outside the backup");
});

async function stoppedBackup() {
  const rig = new Rig();
  const first = rig.follow();
  await rig.busy(3);
  await first.stop();
  return { rig, base: rig.names(/data\.titan/)[0]! };
}

test("a backup follower stopped before its first verification ends warns that the base backup is unchecked", async () => {
  const { rig, base } = await stoppedBackup();
  const slow = sleep(rig.clock, 20_000);
  rig.onStorage = async (_operation, name, run) => (name === base ? slow.then(run) : run());
  const follower = rig.follow();
  await rig.busy(1);
  await Promise.all([follower.stop(), rig.clock.advanceAsync(20_000)]);
  expect([follower.error, ...rig.warnings]).toEqual([
    undefined,
    expect.stringContaining("is unchecked"),
  ]);
});

test("a backup follower repeats its first verification of the base backup after an I/O error", async () => {
  const { rig, base } = await stoppedBackup();
  rig.objects.get(base)!.subarray(-8).fill(7);
  rig.onStorage = async (_operation, name, run) =>
    name === base ? Promise.reject(new BackupError("BACKUP_IO", "down")) : run();
  const follower = rig.follow();
  await rig.busy(2);
  rig.onStorage = undefined;
  await Promise.all([follower.stop(), rig.clock.advanceAsync(10_000)]);
  expect([follower.error, await rig.restored("latest")]).toEqual([undefined, rig.state()]);
});

test("stopping a backup follower fails if it cannot access the index to check for missing files", async () => {
  const rig = new Rig();
  const follower = rig.follow();
  await rig.busy(3);
  rig.onStorage = async (_operation, name, run) =>
    name.startsWith("index/") ? Promise.reject(new BackupError("BACKUP_IO", "down")) : run();
  await follower.stop();
  expect(follower.error).toMatchObject({ code: "BACKUP_IO" });
});
