import { sleep } from "@titan/platform";
import { expect, onTestFinished, test, vi } from "vitest";
import { permanent } from "../../../backup/src/model/errors.js";
import {
  BackupError,
  type FollowOptions,
  memoryStorage,
  verifyFeed,
} from "../../src/backup/index.js";
import { Rig } from "./rig.js";

const down = () => Promise.reject(new BackupError("BACKUP_IO", "the target fails"));

async function started(options: FollowOptions = {}, rig = new Rig()) {
  const files = new Map<string, Uint8Array>();
  // The copies of headers are kept apart, so that `files` has only cuts.
  const [cuts, headers] = [memoryStorage({ objects: files }), memoryStorage()];
  const at = (name: string) => (name.startsWith("targets/") ? headers : cuts).at(name);
  const spool = Object.assign(memoryStorage(), { at });
  const follow = () => rig.follow({ spool, ...options });
  const follower = follow();
  await rig.busy(3);
  return { rig, files, follow, follower };
}

/** Writes while the cluster remembers only the last few seconds. */
async function forgetful(rig: Rig, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second += 1) {
    await rig.busy(1);
    rig.floor = Math.max(0, rig.log.length - 8);
  }
}

test.each(["fails", "hangs"])("backup storage that %s causes lag, but no gap", async (kind) => {
  const { rig, files, follower } = await started();
  const { throughMs, sequence } = follower.progress!;
  rig.onStorage = kind === "fails" ? down : () => sleep(rig.clock, 41_000).then(down);
  await forgetful(rig, 40);
  const [during, state] = [rig.nowMs, rig.state()];
  expect(follower.progress).toMatchObject({ throughMs, sequence, lagMs: 40_000 });
  rig.onStorage = undefined;
  await forgetful(rig, 5);
  expect(follower.progress).toMatchObject({ gaps: 0, lagMs: 0, error: undefined });
  // A request that hangs and then fails gives two reasons.
  const warnings = kind === "fails" ? 2 : 3;
  expect([await rig.restored(during), files.size, rig.warnings.length]).toEqual([
    state,
    0,
    warnings,
  ]);
});

test.each(["intact", "damaged", "missing", "outdated"])(
  "stopping a backup follower during a storage outage fails; the next finds a buffered delta %s",
  async (kind) => {
    const { rig, files, follow, follower } = await started();
    rig.onStorage = down;
    await rig.busy(10);
    await Promise.all([follower.stop(), rig.clock.advanceAsync(26_000)]);
    expect(String(follower.error)).toContain("may lack the last writes (the target fails)");
    rig.onStorage = undefined;
    const [name, bytes] = [...files][3]!;
    if (kind === "intact") rig.floor = rig.log.length;
    if (kind === "damaged") files.set(name, bytes.subarray(0, -1));
    if (kind === "missing") files.delete(name);
    if (kind === "outdated") await rig.follow().stop();
    const next = follow();
    await rig.busy(3);
    // The only gap is the time without a follower, whose changes are saved.
    const { bases, pauses } = await verifyFeed(rig.storage);
    expect([bases.length, pauses?.length, next.progress?.gaps]).toEqual([1, 1, 1]);
    expect([await rig.restored("latest"), files.size]).toEqual([rig.state(), 0]);
  },
);

/** A follower has given up during an outage, and has left its spool. */
async function interrupted() {
  const all = await started({ retryForMs: 30_000 });
  all.rig.onStorage = down;
  while (all.follower.error === undefined) await forgetful(all.rig, 1);
  return all;
}

test.each(["fails", "hangs", "only reads"])(
  "restarting a backup follower while the backup storage %s leaves no gap",
  async (kind) => {
    const { rig, files, follow } = await interrupted();
    if (kind === "hangs") rig.onStorage = () => sleep(rig.clock, 21_000).then(down);
    if (kind === "only reads")
      rig.onStorage = async (operation, _, run) => (operation === "create" ? down() : run());
    const next = follow();
    await forgetful(rig, 20);
    const [during, state] = [rig.nowMs, rig.state()];
    rig.onStorage = undefined;
    await forgetful(rig, 6);
    expect(await next.stop()).toMatchObject({ gaps: 0, isRestorable: true });
    expect([await rig.restored(during), files.size]).toEqual([state, 0]);
  },
);

test("a backup follower restarted in a storage outage gives up, and adds no old deltas to a new backup", async () => {
  const { rig, follow } = await interrupted();
  const second = follow();
  await rig.busy(31);
  expect([String(second.error), rig.clock.timerCount]).toEqual([
    "BackupError: the target fails",
    0,
  ]);
  follow();
  await rig.busy(3);
  rig.objects.clear();
  rig.onStorage = undefined;
  await rig.busy(4);
  await verifyFeed(rig.storage);
  expect([await rig.restored("latest"), rig.names(/^deltas/).length < 10]).toEqual([
    rig.state(),
    true,
  ]);
});

test.each(["relative", import.meta.filename])(
  "an unusable state directory is only a warning (%#)",
  async (path) => {
    vi.stubEnv("XDG_STATE_HOME", path);
    onTestFinished(() => void vi.unstubAllEnvs());
    const rig = new Rig();
    Object.assign(rig.storage, { location: "backups/live" });
    const follower = rig.follow();
    await vi.waitUntil(async () => (await rig.busy(1), follower.progress?.isRestorable), 60_000);
    expect(rig.warnings).toEqual([expect.stringContaining("there is no spool")]);
  },
);

test.each([0, 1, 2])(
  "with a node down, stopping a backup follower fails, since any write may have had a W of 1 (W = %i)",
  async (w) => {
    const rig = new Rig();
    rig.keyspaces.push({ name: "carts", id: 2, defaultTtlMs: 0, quorum: { w } });
    const { follower } = await started({}, rig);
    rig.isNodeDown = true;
    await follower.stop();
    expect((follower.error as Error).message).toContain("only copy");
  },
);

test("a backup follower warns when its local spool is full, and keeps the deltas already in it", async () => {
  const { rig, files, follower } = await started({ spoolBytes: 15_000 });
  rig.onStorage = down;
  await rig.busy(3);
  const [during, state] = [rig.nowMs, rig.state()];
  await rig.busy(9);
  expect([files.size, rig.warnings[1]]).toEqual([3, expect.stringContaining("it is full")]);
  rig.onStorage = undefined;
  await rig.busy(6);
  await follower.stop();
  expect([await rig.restored(during), await rig.restored("latest")]).toEqual([state, rig.state()]);
});

test.each([0, 1e6])(
  "a backup follower completes a base backup and keeps up on slow storage (spool of %i bytes)",
  async (spoolBytes) => {
    const rig = new Rig();
    rig.onStorage = (_operation, _name, run) => sleep(rig.clock, 1_200).then(run);
    const { follower } = await started({ spoolBytes }, rig);
    await rig.busy(120);
    expect(follower.progress).toMatchObject({ isRestorable: true, gaps: 0 });
    expect(follower.progress?.lagMs).toBeLessThan(20_000);
  },
);

test("the locally spooled files of an encrypted backup contain no plaintext", async () => {
  const { rig, files, follower } = await started({ encryptionKey: "k".repeat(32) });
  const until = (holds: () => unknown) =>
    vi.waitUntil(async () => (await rig.busy(1), holds()), 60_000);
  await until(() => follower.progress?.isRestorable);
  rig.onStorage = down;
  rig.put("a-secret", "a-secret");
  await until(() => files.size > 2);
  expect(Buffer.concat([...files.values()]).includes("a-secret")).toBe(false);
});

test("stopping a backup follower after a gap takes a base backup, so the last writes are restorable", async () => {
  const { rig, follower } = await started();
  rig.floor = rig.log.push({ key: "unseen", value: "1" });
  expect(await follower.stop()).toMatchObject({ gaps: 1, isRestorable: true });
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test("a permanent failure ends the backup follower", async () => {
  const { rig, follower } = await started();
  rig.onStorage = () => Promise.reject(permanent(new BackupError("BACKUP_IO", "expired")));
  await rig.busy(1);
  expect([String(follower.error), rig.clock.timerCount]).toEqual(["BackupError: expired", 0]);
});

test("a backup follower writes to object storage every ten seconds when idle, and at once after a change", async () => {
  const rig = new Rig();
  Object.assign(rig.storage, { location: "s3://in/memory" });
  await started({}, rig);
  await rig.clock.advanceAsync(20_000);
  let writes = 0;
  rig.onStorage = async (operation, _name, run) => (
    (writes += Number(operation === "write")), run()
  );
  await rig.clock.advanceAsync(60_000);
  expect(writes).toBe(6);
  await rig.busy(1);
  expect(await rig.restored(rig.nowMs)).toEqual(rig.state());
});
