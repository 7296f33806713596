/** Commands that are given too little, or that come at a bad time. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  BackupError,
  backup,
  followBackup,
  followRestore,
  memoryStorage,
  promote,
  restore,
} from "@titan/client/backup";
import { expect, onTestFinished, test } from "vitest";
import { contents, Sites } from "./sites.js";

/** The standby has followed `old` and then `feed`, which has one more write. The primary is stopped. */
async function withLateWrite(sites: Sites) {
  const root = mkdtempSync(join(tmpdir(), "titan-promote-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [old, feed] = [join(root, "old"), join(root, "feed")];
  const save = async (location: string, key: string): Promise<void> => {
    await sites.from.put(key, "v");
    const stop = new AbortController();
    await followBackup(sites.from, location, {
      ...{ signal: stop.signal, intervalMs: 100, spoolBytes: 0 },
      onProgress: ({ isRestorable }) => isRestorable && stop.abort(),
    });
  };
  await save(old, "first");
  await save(feed, "second");
  const stop = new AbortController();
  await followRestore(sites.to, feed, {
    signal: stop.signal,
    onProgress: ({ phase }) => phase === "following" && stop.abort(),
  });
  await save(feed, "late");
  await sites.primary.stop("n1");
  return { old, feed };
}

test("a promotion that is given an earlier backup applies the backup that the standby was following", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { old, feed } = await withLateWrite(sites);
  const { warnings } = await promote(sites.to, old);
  expect(await contents(sites.to)).toEqual({ first: "v", second: "v", late: "v" });
  expect(warnings).toEqual([expect.stringContaining(`the rest of ${feed} is applied`)]);
});

test.each(["omitted", "lost", "forced"])(
  "a promotion keeps the standby's point in time, and names the backup that it has not read: %s",
  async (kind) => {
    await using sites = await Sites.start({ shards: 1 });
    const { old, feed } = await withLateWrite(sites);
    if (kind === "lost") rmSync(feed, { recursive: true });
    const location = kind === "omitted" ? undefined : old;
    const { warnings } = await promote(sites.to, location, { force: kind === "forced" });
    expect(await contents(sites.to)).toEqual({ first: "v", second: "v" });
    expect(warnings).toContainEqual(expect.stringContaining(`has followed ${feed}, which`));
    if (kind === "omitted")
      expect(warnings).toContainEqual(expect.stringContaining("are not applied"));
  },
);

test("a standby's restore waits if it starts while the standby and the backup storage are down", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { standby, warnings } = sites;
  await sites.from.put("k", "v");
  sites.follow();
  await sites.saved();
  await standby.stop("n1");
  let failures = 2;
  const storage = memoryStorage({
    objects: sites.objects,
    intercept: async (_operation, _name, run) =>
      failures-- > 0 ? Promise.reject(new BackupError("BACKUP_IO", "HTTP 502")) : run(),
  });
  const stop = new AbortController();
  const following = followRestore(sites.connect(standby, { retry: { maxAttempts: 1 } }), storage, {
    signal: stop.signal,
    onWarning: (message) => warnings.push(message),
    onProgress: ({ phase }) => phase === "following" && stop.abort(),
  });
  await Promise.race([following, sites.primary.until("a warning", () => warnings.length > 0)]);
  await standby.start("n1");
  expect(await following).toBe("stopped");
  expect(warnings).toContainEqual(expect.stringContaining("HTTP 502"));
  expect(await contents(sites.to)).toEqual({ k: "v" });
});

test("a restore point at which the primary was itself only partly restored needs acceptPartial", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { from, to, storage } = sites;
  const progress = `titan-restore-${"0".repeat(16)}`;
  const warning = expect.stringContaining("only a part of the keys");
  const refusal = /only a part of the keys.*--accept-partial/;
  const dryRun = async (acceptPartial?: boolean, source = storage) =>
    (await restore(from, source, { into: "copy", dryRun: true, acceptPartial })).warnings;
  await from.admin.createKeyspace(progress);
  sites.follow();
  await sites.saved();
  const single = memoryStorage();
  await backup(from, single);
  for (const source of [storage, single]) {
    await expect(dryRun(false, source)).rejects.toThrow(refusal);
    expect(await dryRun(true, source)).toContainEqual(warning);
  }
  await expect(promote(to, storage, { force: true })).rejects.toThrow(refusal);
  const { warnings } = await promote(to, storage, { force: true, acceptPartial: true });
  expect(warnings).toContainEqual(warning);
  await from.admin.dropKeyspace(progress);
  await sites.saved();
  expect(await dryRun()).not.toContainEqual(warning);
});
