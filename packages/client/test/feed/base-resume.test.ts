import { expect, test } from "vitest";
import { BackupError, verifyFeed } from "../../src/backup/index.js";
import { Rig } from "./rig.js";

/** A follower whose first base fails at every read, after its keys were pinned. */
async function interrupted() {
  const rig = new Rig();
  rig.put("first", "1");
  rig.onCall = (method) => {
    if (method === "readPin") throw new BackupError("BACKUP_IO", "the target fails");
  };
  const follower = rig.follow();
  await rig.busy(1);
  const [data = ""] = rig.names(/^bases.*data/);
  expect(data).toMatch(/-full\//);
  return { rig, follower, data };
}

test("a base backup resumes after a failure of the backup storage", async () => {
  const { rig, data } = await interrupted();
  rig.onCall = undefined;
  await rig.busy(6);
  expect(rig.names(/^bases/)).toEqual([data, data.replace("data.titan", "manifest.json")]);
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test.each([
  ["without a gap", false, ["full"]],
  ["as the parent of the base after a gap", true, ["full", "incremental"]],
])("a new backup follower resumes an interrupted base backup, %s", async (_name, hasGap, kinds) => {
  const { rig, follower, data } = await interrupted();
  await follower.stop();
  rig.onCall = undefined;
  await rig.busy(2);
  if (hasGap) rig.floor = rig.log.length;
  rig.follow();
  await rig.busy(12);
  expect(rig.names(/-full\/data/)).toEqual([data]);
  expect((await verifyFeed(rig.storage)).bases.map(({ kind }) => kind)).toEqual(kinds);
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test("a base backup restarts if the cluster was rolled back since the backup began", async () => {
  const { rig, follower, data } = await interrupted();
  await follower.stop();
  rig.onCall = undefined;
  rig.era += 1;
  rig.follow();
  await rig.busy(12);
  expect(rig.objects.has(data)).toBe(false);
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test("a base backup that makes no progress is abandoned and its data is deleted", async () => {
  const { rig, data } = await interrupted();
  await rig.busy(10);
  expect(rig.objects.has(data)).toBe(false);
});

test("a second backup follower fails without touching the first one's base backup", async () => {
  const rig = new Rig();
  let proceed = (): void => {};
  const paused = new Promise<void>((resolve) => (proceed = resolve));
  let reads = 0;
  rig.onCall = (method) => method === "readPin" && ++reads && paused;
  rig.follow();
  await rig.busy(2);
  const second = rig.follow();
  await rig.busy(10);
  expect([second.error, reads]).toMatchObject([{ code: "BACKUP_NOT_EMPTY" }, 1]);
  proceed();
  await rig.busy(3);
  expect(await rig.restored("latest")).toEqual(rig.state());
});
