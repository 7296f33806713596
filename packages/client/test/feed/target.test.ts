import { expect, test } from "vitest";
import { denial, io, permanent } from "../../../backup/src/model/errors.js";
import { S3Error } from "../../../backup/src/storage/s3-client.js";
import { RequestFailure } from "../../../backup/src/storage/s3-http.js";
import {
  BackupError,
  inspectFeed,
  memoryStorage,
  verifyBackup,
  verifyFeed,
} from "../../src/backup/index.js";
import { WrongCluster } from "../../src/routing/cluster-identity.js";
import { Rig } from "./rig.js";

async function started(options: Parameters<Rig["follow"]>[0] = {}) {
  const rig = new Rig();
  const follower = rig.follow(options);
  await rig.busy(3);
  return { rig, follower, data: rig.names(/data/)[0] ?? "" };
}

test.each([0, -1])("a backup follower fails if feed.titan is truncated at %i", async (end) => {
  const { rig, follower } = await started();
  rig.objects.set("feed.titan", rig.objects.get("feed.titan")!.subarray(0, end));
  await rig.busy(11);
  expect(String(follower.error)).toContain("feed.titan has changed");
});

test("a backup follower replaces a base backup that moved to cold storage, and no longer lists it", async () => {
  const { rig, data } = await started({ baseIntervalMs: 5_000 });
  const [archivedAt, failure] = [rig.nowMs, new RequestFailure("cold", "InvalidObjectState")];
  const error = permanent(new S3Error(`cannot read ${rig.storage.at(data).location}`, failure));
  rig.onStorage = async (operation, name, run) =>
    operation === "open" && name === data ? Promise.reject(error) : run();
  await rig.busy(5);
  expect(await rig.restored("latest")).toEqual(rig.state());
  const { intervals } = await inspectFeed(rig.storage);
  expect(Date.parse(intervals[0]!.from)).toBeGreaterThan(archivedAt);
});

test("a backup follower fails if it is denied read access to the previous base backup", async () => {
  const { rig, follower, data } = await started({ baseIntervalMs: 5_000 });
  const denied = permanent(new BackupError("BACKUP_IO", "access denied"));
  rig.onStorage = async (operation, name, run) =>
    operation === "open" && name === data ? Promise.reject(denied) : run();
  await rig.busy(5);
  expect(follower.error).toBe(denied);
});

test.skipIf(process.platform === "win32")(
  "a backup follower retries while its directory denies access, and fails after five minutes",
  async () => {
    const { rig, follower } = await started();
    const denied = Object.assign(new Error("permission denied"), { code: "EACCES" });
    rig.onStorage = () => io("write", () => Promise.reject(denied));
    const deny = rig.onStorage;
    await rig.busy(4);
    const [during, state] = [rig.nowMs, rig.state()];
    rig.onStorage = undefined;
    await rig.busy(4);
    expect([follower.error, await rig.restored(during)]).toEqual([undefined, state]);
    rig.onStorage = deny;
    await rig.clock.advanceAsync(299_000);
    expect(follower.error).toBeUndefined();
    await rig.clock.advanceAsync(5_000);
    expect(String(follower.error)).toContain("permission denied");
    expect(rig.reports.at(-1)).toMatchObject({
      failed: true,
      problem: expect.stringContaining("denied"),
    });
    const next = rig.follow();
    await rig.busy(1);
    expect(String(next.error)).toContain("permission denied");
  },
);

test("the backup follower of a copied backup does not touch the spool of the original backup", async () => {
  const spool = memoryStorage();
  const { rig, follower } = await started({ spool });
  const copy = new Rig();
  Object.assign(copy.storage, { location: "memory:copy" });
  for (const [name, bytes] of rig.objects) copy.objects.set(name, bytes);
  rig.onStorage = () => Promise.reject(new BackupError("BACKUP_IO", "the target fails"));
  await rig.busy(3);
  const [during, state] = [rig.nowMs, rig.state()];
  copy.log.push(...rig.log);
  await copy.clock.advanceAsync(during - copy.nowMs);
  copy.follow({ spool });
  await copy.busy(3);
  rig.onStorage = undefined;
  await rig.busy(4);
  await follower.stop();
  expect(rig.warnings.join()).not.toContain("dropped");
  expect(await rig.restored(during)).toEqual(state);
});

test("verifying a parent directory of backups fails and names the newest backup in it", async () => {
  const { rig, follower } = await started();
  await follower.stop();
  rig.objects.delete("feed.titan");
  const series = memoryStorage();
  const [older, newer, unfinished] = [1, 2, 3].map((day) => `titan-2026010${day}T030000000Z`);
  for (const name of [older, newer, unfinished])
    await series.write(`${name}/data.titan`, Buffer.alloc(1));
  await series.write(`${unfinished}.partial`, Buffer.alloc(0));
  for (const verify of [verifyBackup, verifyFeed]) {
    await expect(verify(rig.storage)).rejects.toThrow("has lost its file feed.titan");
    await expect(verify(series)).rejects.toThrow(`the newest is ${series.at(`${newer}`).location}`);
  }
});

test.each([0, 1_000_000])(
  "a backup follower restarted with a lower keep frees space in full storage (spool of %i bytes)",
  async (spoolBytes) => {
    const { rig, follower, data } = await started({ fullIntervalMs: 2_000 });
    await rig.busy(8);
    await follower.stop();
    const full = new BackupError("BACKUP_DISK_FULL", "no space");
    rig.onStorage = async (operation, _, run) =>
      ["create", "write"].includes(operation) && rig.objects.has(data)
        ? Promise.reject(full)
        : run();
    const next = rig.follow({ keep: 1, baseIntervalMs: 2_000, spoolBytes });
    await rig.busy(20);
    await next.stop();
    expect([next.error, rig.objects.has(data)]).toEqual([undefined, false]);
    expect(await rig.restored("latest")).toEqual(rig.state());
  },
);

test("a brief access denial fails neither a base backup nor the backup follower's shutdown", async () => {
  const { rig, follower } = await started({ baseIntervalMs: 4_000 });
  const denied = denial(new BackupError("BACKUP_IO", "access denied"));
  rig.onStorage = async (_, name, run) =>
    name.startsWith("bases/") ? Promise.reject(denied) : run();
  await rig.busy(4);
  expect(rig.warnings).toContain("a base backup failed: access denied");
  rig.onStorage = () => Promise.reject(denied);
  const stopping = follower.stop();
  await rig.clock.advanceAsync(4_000);
  rig.onStorage = undefined;
  await rig.clock.advanceAsync(15_000);
  expect([follower.error, await stopping]).toMatchObject([undefined, { isRestorable: true }]);
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test("a backup follower logs and reports the current cause of its failures until it recovers", async () => {
  const { rig } = await started();
  let attempt = 0;
  for (const reason of ["no node", "no leader"]) {
    rig.onCall = (method) =>
      method === "takeCut" && Promise.reject(new Error(`${reason} in attempt ${(attempt += 1)}`));
    await rig.busy(12);
    expect(rig.reports.at(-1)?.problem).toContain(reason);
  }
  expect(rig.warnings).toEqual(["no node", "no leader"].map((one) => expect.stringContaining(one)));
  rig.onCall = undefined;
  await rig.busy(6);
  expect(rig.reports.at(-1)?.problem).toBeUndefined();
});

test("a backup follower warns if another cluster answers at its endpoints, and fails if that persists", async () => {
  const { rig, follower } = await started();
  const other = new WrongCluster("old", "new", "").toClientError({ outcome: "not-applied" });
  const meet = async (seconds: number): Promise<void> => {
    rig.onCall = () => Promise.reject(other);
    await rig.busy(seconds);
    rig.onCall = undefined;
    await rig.busy(3);
  };
  await meet(3);
  expect([follower.error, rig.warnings[0]]).toEqual([
    undefined,
    expect.stringContaining("another cluster, new"),
  ]);
  await meet(20);
  expect(follower.error).toMatchObject({ code: "BACKUP_MISMATCH" });
});

test("a backup follower restarted against a recreated cluster reports the mismatch to that cluster", async () => {
  const spool = memoryStorage();
  const { rig, follower } = await started({ spool });
  await follower.stop();
  rig.clusterId = "cluster-2";
  rig.reports.length = 0;
  await rig.follow({ spool }).stop();
  const problem = expect.stringContaining("is the backup of cluster cluster-1");
  expect(rig.reports.at(-1)).toMatchObject({ failed: true, problem });
});

test("a backup follower takes a new base backup if its directory is replaced by an older copy", async () => {
  const { rig, follower } = await started();
  const copy = new Map(rig.objects);
  await rig.busy(3);
  rig.objects.clear();
  for (const [name, bytes] of copy) rig.objects.set(name, bytes);
  await rig.busy(1);
  expect(follower.progress?.isRestorable).toBe(false);
  await rig.busy(2);
  expect(await rig.restored("latest")).toEqual(rig.state());
});
