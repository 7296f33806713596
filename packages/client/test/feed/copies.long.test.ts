/** A cluster that runs on copies of another's disks is given the original's continuous backup. */
import { expect, test } from "vitest";
import { permanent } from "../../../backup/src/model/errors.js";
import { BackupError } from "../../src/backup/index.js";
import { checkBackups } from "../../src/doctor/backup-checks.js";
import type { ClusterStatus } from "../../src/features/admin/cluster-status.js";
import { Rig } from "./rig.js";

async function followed() {
  const rig = new Rig();
  const follower = rig.follow();
  await rig.busy(3);
  await rig.clock.advanceAsync(2_000);
  return { rig, follower };
}

/** A copy that has just started. It shares the original's clock and storage. */
function copyOf(rig: Rig, address = rig.address): Rig {
  const { clock, objects, storage, nowMs } = rig;
  const copy = Object.assign(new Rig(), { clock, objects, storage, address, startedMs: nowMs });
  copy.log.push(...rig.log);
  copy.put("staging", "1");
  return copy;
}

test.each([
  ["busy", "staging:7420"],
  ["busy", "primary:7420"],
  ["idle", "staging:7420"],
  ["idle", "primary:7420"],
])("a clone cannot write to the running backup of a %s cluster, from %s", async (kind, address) => {
  const { rig, follower } = await followed();
  const copy = copyOf(rig, address);
  const pass = (seconds: number) =>
    kind === "busy" ? rig.busy(seconds) : rig.clock.advanceAsync(seconds * 1_000);
  await pass(1);
  const stray = copy.follow();
  await pass(5);
  expect(stray.error).toMatchObject({ code: "BACKUP_NOT_EMPTY" });
  expect([follower.error, rig.warnings]).toEqual([undefined, []]);
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test.each(["staging:7420", "primary:7420"])(
  "a cluster's clone at %s cannot continue the backup while the original's backup follower is down",
  async (address) => {
    const { rig, follower } = await followed();
    const copy = copyOf(rig, address);
    await rig.busy(8);
    await follower.stop();
    const before = new Map(rig.objects);
    const stray = copy.follow();
    await rig.busy(1);
    expect(stray.error).toMatchObject({
      code: "BACKUP_MISMATCH",
      message: expect.stringContaining("has run beside this one"),
    });
    expect(rig.objects).toEqual(before);
  },
);

test("a continuous backup has no gap after the cluster moves to another address", async () => {
  const { rig, follower } = await followed();
  await follower.stop();
  const moved = copyOf(rig, "elsewhere:7420");
  const next = moved.follow();
  await moved.busy(3);
  expect(next.progress).toMatchObject({ gaps: 0, isRestorable: true });
  expect(moved.warnings).toEqual([expect.stringContaining("is now at elsewhere:7420")]);
  expect(await rig.restored("latest")).toEqual(moved.state());
});

test("an outdated node list is not mistaken for a cloned or moved cluster", async () => {
  const { rig, follower } = await followed();
  await follower.stop();
  Object.assign(rig, { address: "former:7420", startedMs: rig.nowMs, epoch: 2, mapLag: 1 });
  rig.reachable.add("primary:7420");
  const next = rig.follow();
  await rig.busy(2);
  Object.assign(rig, { address: "primary:7420", mapLag: 0 });
  await rig.busy(8);
  expect([next.error, next.progress?.gaps]).toEqual([undefined, 0]);
  expect(rig.warnings.join()).not.toContain("is now at");
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test.each(["primary:7420", "elsewhere:7420"])(
  "a backup continues after a gap when the cluster restarts from older disks at %s",
  async (address) => {
    const { rig, follower } = await followed();
    const older = copyOf(rig, address);
    await rig.busy(8);
    await follower.stop();
    older.startedMs = rig.nowMs;
    await rig.clock.advanceAsync(60_000);
    const next = older.follow();
    await older.busy(3);
    expect(next.progress).toMatchObject({ gaps: 1, isRestorable: true });
    expect(await rig.restored("latest")).toEqual(older.state());
  },
);

/** The original and its follower are down, and a copy is taken for a move. */
async function displaced() {
  const { rig, follower } = await followed();
  await follower.stop();
  const copy = copyOf(rig, "staging:7420");
  const stray = copy.follow();
  await copy.busy(10);
  Object.assign(rig, { startedMs: rig.nowMs, era: 2 });
  return { rig, copy, stray };
}

test("a backup follower warns but continues while the cluster's former address responds", async () => {
  const { copy, stray } = await displaced();
  copy.reachable.add("primary:7420");
  await copy.busy(9);
  expect(copy.warnings.filter((one) => one.includes("again at primary:7420"))).toHaveLength(1);
  const status = { backups: { continuous: copy.reports.slice(-1) } } as unknown as ClusterStatus;
  expect(JSON.stringify(checkBackups(status))).toMatch(/behind, and an earlier copy .* again at/);
  await stray.stop();
  const again = copy.follow();
  await copy.busy(9);
  expect([stray.error, again.error]).toEqual([undefined, undefined]);
  expect(await copy.restored("latest")).toEqual(copy.state());
  copy.reachable.clear();
  await copy.busy(9);
  expect(copy.reports.at(-1)?.problem).toBeUndefined();
});

test("after a cluster has moved, its abandoned old machine does not write to the continuous backup", async () => {
  const { rig, copy, stray } = await displaced();
  rig.put("written before the move", "1");
  const old = rig.follow();
  await copy.busy(5);
  rig.put("expired", undefined);
  await copy.busy(10);
  expect([stray.error, old.error, stray.progress?.gaps]).toEqual([undefined, undefined, 0]);
  expect(rig.reports.at(-1)?.problem).toContain("the copy of this cluster at staging:7420");
  await old.stop();
  expect(old.error).toMatchObject({ code: "BACKUP_MISMATCH" });
  expect(await copy.restored("latest")).toEqual(copy.state());
});

test("the original cluster regains its continuous backup after an isolated clone has taken it over", async () => {
  const { rig, copy, stray } = await displaced();
  rig.reachable.add("staging:7420");
  await copy.busy(8);
  await rig.clock.advanceAsync(500);
  const follower = rig.follow();
  await rig.busy(8);
  expect(String(stray.error)).toContain("running again at primary:7420");
  expect([follower.error, follower.progress?.isRestorable]).toEqual([undefined, true]);
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test("a week after a cluster moved, its backup continues even if the old address responds", async () => {
  const { rig, copy, stray } = await displaced();
  await stray.stop();
  await rig.clock.advanceAsync(7 * 24 * 3_600_000);
  copy.reachable.add("primary:7420");
  const next = copy.follow();
  await copy.busy(6);
  expect([next.error, next.progress?.isRestorable]).toEqual([undefined, true]);
});

test("a backup follower refused because another is running reports no failure to the cluster", async () => {
  const { rig } = await followed();
  const second = rig.follow();
  await rig.busy(10);
  expect(second.error).toMatchObject({ code: "BACKUP_NOT_EMPTY" });
  expect(rig.reports.filter(({ failed }) => failed)).toEqual([]);
});

test("a backup follower that fails to start does not overwrite a running follower's report", async () => {
  const { rig } = await followed();
  const second = rig.follow({ prefix: "other/" });
  await rig.busy(1);
  expect(second.error).toMatchObject({ code: "BACKUP_MISMATCH" });
  expect(rig.reports.filter(({ failed }) => failed)).toEqual([]);
});

test.each([true, false])(
  "a backup follower's failed start is reported once, if the cluster knows its target: %s",
  async (isKnown) => {
    const { rig, follower } = await followed();
    await follower.stop();
    await rig.clock.advanceAsync(46_000);
    if (!isKnown) rig.reports.length = 0;
    rig.onStorage = () => Promise.reject(permanent(new BackupError("BACKUP_IO", "wrong secret")));
    for (let start = 0; start < 2; start += 1) {
      const next = rig.follow();
      await rig.busy(1);
      expect(next.error).toMatchObject({ code: "BACKUP_IO" });
    }
    const problems = rig.reports.flatMap(({ failed, problem }) => (failed ? [problem] : []));
    expect(problems).toEqual(isKnown ? [expect.stringContaining("wrong secret")] : []);
  },
);
