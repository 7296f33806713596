/** A follower's directory is unmounted, replaced, or shared between users. */
import {
  chownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import {
  type FollowOptions,
  type FollowProgress,
  followBackup,
  restore,
  verifyFeed,
} from "@titan/client/backup";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";

vi.setConfig({ testTimeout: 180_000 });

const NOBODY = 65_534;
const UNMOUNTED = {
  code: "BACKUP_MISMATCH",
  message: expect.stringContaining("check that its volume is mounted"),
};
const namesIn = (path: string) => readdirSync(path, { recursive: true, encoding: "utf8" });

class Host {
  readonly warnings: string[] = [];
  readonly client: TitanClient;
  readonly directory: string;
  readonly feed: string;

  constructor(client: TitanClient, directory: string) {
    this.client = client;
    this.directory = directory;
    this.feed = join(directory, "mount", "feed");
    for (const name of ["volume", "empty"]) mkdirSync(join(directory, name));
    this.mount("volume");
  }

  mount(name: "volume" | "empty"): void {
    symlinkSync(name, join(this.directory, "next"));
    renameSync(join(this.directory, "next"), join(this.directory, "mount"));
  }

  /** Resolves once the follower has a base. */
  async follow(options: FollowOptions = {}) {
    const stopping = new AbortController();
    let [rounds, isRestorable] = [0, false];
    let atNextRound: (() => void) | undefined;
    const ended = followBackup(this.client, this.feed, {
      intervalMs: 100,
      spool: join(this.directory, "spool"),
      signal: stopping.signal,
      onProgress: (progress) => {
        [rounds, isRestorable] = [rounds + 1, progress.isRestorable];
        atNextRound?.();
        atNextRound = undefined;
      },
      onWarning: (message) => this.warnings.push(message),
      ...options,
    }).catch((error: unknown) => error);
    await vi.waitUntil(() => isRestorable, 60_000);
    return {
      ended,
      stop: () => (stopping.abort(), ended),
      betweenCuts: (step: () => void) =>
        new Promise((resolve) => (atNextRound = () => resolve(step()))),
      put: async (key: string) => {
        await this.client.put(key, "1");
        const goal = rounds + 3;
        await vi.waitUntil(() => rounds >= goal, 60_000);
      },
    };
  }
}

function withHost(steps: (host: Host) => Promise<void>): Promise<void> {
  return withTemporaryDirectory("titan-target", async (directory) => {
    await using cluster = await TestCluster.start({ nodes: 1, shards: 1, waitTimeoutMs: 120_000 });
    const endpoints = [cluster.endpoint("n1")];
    await using client = new TitanClient({ endpoints, timeoutMs: 60_000 });
    await steps(new Host(client, directory));
  });
}

test("a continuous backup writes nothing to the mount point of an unmounted volume, and loses no change", () =>
  withHost(async (host) => {
    const follower = await host.follow();
    await follower.put("before");
    await follower.betweenCuts(() => host.mount("empty"));
    await follower.put("meanwhile");
    host.mount("volume");
    expect(await follower.stop()).toMatchObject({ gaps: 0, isRestorable: true });
    expect(namesIn(join(host.directory, "empty"))).toEqual([]);
    expect((await verifyFeed(host.feed)).bases).toHaveLength(1);
    await restore(host.client, host.feed, { keyspaces: ["default"], into: "copy" });
    expect(await host.client.keyspace("copy").get("meanwhile")).toBe("1");
  }));

test("a continuous backup refuses to start before its volume is mounted, and continues afterwards", () =>
  withHost(async (host) => {
    const { id } = (await (await host.follow()).stop()) as FollowProgress;
    // Only the spool remembers the backup now.
    await host.client.alter.forgetBackups();
    host.mount("empty");
    const spool = join(host.directory, "spool");
    await expect(followBackup(host.client, host.feed, { spool })).rejects.toMatchObject(UNMOUNTED);
    expect(namesIn(join(host.directory, "empty"))).toEqual([]);
    host.mount("volume");
    expect(await (await host.follow()).stop()).toMatchObject({ id, isRestorable: true });
  }));

test("the cluster remembers a backup for a follower with a new spool, until it is forgotten", () =>
  withHost(async (host) => {
    const follower = await host.follow();
    const reported = async () => (await host.client.status()).cluster?.backups?.continuous[0]?.id;
    const id = await vi.waitUntil(reported, 60_000);
    await follower.stop();
    host.mount("empty");
    const spool = join(host.directory, "new-spool");
    for (const _restart of [1, 2])
      await expect(followBackup(host.client, host.feed, { spool })).rejects.toMatchObject(
        UNMOUNTED,
      );
    expect(namesIn(join(host.directory, "empty"))).toEqual([]);
    await host.client.alter.forgetBackups(host.feed);
    const second = (await (await host.follow({ spool })).stop()) as FollowProgress;
    expect([second.isRestorable, second.id === id]).toEqual([true, false]);
  }));

test.runIf(process.geteuid?.() === 0)(
  "files that root adds to a backup get the backup's owner",
  () =>
    withHost(async (host) => {
      await (await host.follow()).stop();
      for (const name of namesIn(host.feed)) chownSync(join(host.feed, name), NOBODY, NOBODY);
      const data = namesIn(host.feed).find((name) => name.endsWith("data.titan")) ?? "";
      writeFileSync(join(host.feed, data), readFileSync(join(host.feed, data)).fill(0, 100));
      await expect(verifyFeed(host.feed)).rejects.toThrow("What can be restored");
      await (await host.follow()).stop();
      expect(namesIn(host.feed)).toContain("damage");
      const owners = namesIn(host.feed).map((name) => statSync(join(host.feed, name)).uid);
      expect(new Set(owners)).toEqual(new Set([NOBODY]));
    }),
);
