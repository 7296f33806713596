import { expect, test } from "vitest";
import { backup, followRestore, memoryStorage, restore } from "../../src/backup/index.js";
import { Rig } from "./rig.js";

const REFUSAL = {
  code: "BACKUP_MISMATCH",
  message: expect.stringContaining("below feature level 12") as unknown,
  outcome: "not-applied",
};

test.each([11, undefined])("a cluster of feature level %s is not backed up", async (level) => {
  const rig = new Rig();
  rig.featureLevel = level;
  await expect(backup(rig.client(), memoryStorage())).rejects.toMatchObject(REFUSAL);
  const follower = rig.follow();
  await rig.busy(1);
  expect(follower.error).toMatchObject(REFUSAL);
  expect(rig.names(/./)).toEqual([]);
});

test.each([11, undefined])("a cluster of feature level %s is not restored into", async (level) => {
  const rig = new Rig();
  const follower = rig.follow();
  await rig.busy(3);
  await follower.stop();
  rig.featureLevel = level;
  const methods = new Set<string>();
  rig.onCall = (method) => methods.add(method);
  const keyspaces = ["default"];
  for (const options of [
    { acceptPartial: true },
    { keyspaces, into: "copy" },
    { keyspaces, existing: "keep" as const },
  ])
    await expect(restore(rig.client(), rig.storage, options)).rejects.toMatchObject(REFUSAL);
  await expect(followRestore(rig.client(), rig.storage)).rejects.toMatchObject(REFUSAL);
  // The first one is the empty probe for the permission.
  expect([...methods]).toEqual(["restoreEntries", "getStatus", "getStandby"]);
});
