/** A cluster that runs on copies of another's disks is given the original's continuous backup. */
import { expect, test } from "vitest";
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
])("a copy adds nothing beside the follower of a %s cluster, at %s", async (kind, address) => {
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

test.each([
  ["staging:7420", "with writes that this one lacks"],
  ["primary:7420", "has run beside this one"],
])("a copy at %s is refused while the original's follower is down", async (address, evidence) => {
  const { rig, follower } = await followed();
  const copy = copyOf(rig, address);
  await rig.busy(8);
  await follower.stop();
  const before = new Map(rig.objects);
  const stray = copy.follow();
  await rig.busy(1);
  expect(stray.error).toMatchObject({
    code: "BACKUP_MISMATCH",
    message: expect.stringContaining(evidence),
  });
  expect(rig.objects).toEqual(before);
});

test("a cluster that has moved continues without a gap", async () => {
  const { rig, follower } = await followed();
  await follower.stop();
  const moved = copyOf(rig, "elsewhere:7420");
  const next = moved.follow();
  await moved.busy(3);
  expect(next.progress).toMatchObject({ gaps: 0, isRestorable: true });
  expect(moved.warnings).toEqual([expect.stringContaining("is now at elsewhere:7420")]);
  expect(await rig.restored("latest")).toEqual(moved.state());
});

test("a cluster that is restarted from older disks at its addresses continues after a gap", async () => {
  const { rig, follower } = await followed();
  const older = copyOf(rig);
  await rig.busy(8);
  await follower.stop();
  older.startedMs = rig.nowMs;
  await rig.clock.advanceAsync(60_000);
  const next = older.follow();
  await older.busy(3);
  expect(next.progress).toMatchObject({ gaps: 1, isRestorable: true });
  expect(await rig.restored("latest")).toEqual(older.state());
});
