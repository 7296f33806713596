import { sleep } from "@titan/platform";
import { describe, expect, test, vi } from "vitest";
import { openFeed } from "../../../backup/src/continuous/feed.js";
import { deltaName } from "../../../backup/src/format/feed-names.js";
import { BackupError, inspectFeed, verifyBackup, verifyFeed } from "../../src/backup/index.js";
import { Rig } from "./rig.js";

const iso = (timeMs: number): string => new Date(timeMs).toISOString();
const KEY = "0123456789abcdef0123456789abcdef";
/** Encryption and large frames use the thread pool, which the virtual clock does not wait for. */
const LONG_TIMEOUT = { timeout: 60_000 };

async function started(options: Parameters<Rig["follow"]>[0] = {}) {
  const rig = new Rig();
  rig.put("first", "1");
  const follower = rig.follow(options);
  await rig.busy(3);
  return { rig, follower };
}

function failing(code: BackupError["code"]): never {
  throw new BackupError(code, "the target fails");
}

describe("point-in-time restore", () => {
  test("a restore to any second yields the state at that time, across incremental and full base backups", async () => {
    const { rig, follower } = await started({ baseIntervalMs: 4_000, fullIntervalMs: 10_000 });
    const moments = new Map<number, object>();
    for (let second = 0; second < 16; second += 1) {
      if (second % 5 === 0) rig.put(`k${second % 7}`, undefined);
      await rig.busy(1);
      moments.set(rig.nowMs + 500, rig.state());
    }
    await rig.busy(1);
    await follower.stop();
    for (const [at, state] of moments) expect(await rig.restored(at)).toEqual(state);
    const kinds = (await verifyFeed(rig.storage)).bases.map(({ kind }) => kind);
    expect(kinds.slice(0, 4)).toEqual(["full", "incremental", "incremental", "full"]);
    expect([rig.openSnapshots, rig.clock.timerCount, rig.warnings]).toEqual([0, 0, []]);
  });

  test("deltas are saved during a slow base backup, and become restorable once it finishes", async () => {
    const rig = new Rig();
    rig.onCall = (method) => method === "readPin" && sleep(rig.clock, 10_000);
    const follower = rig.follow();
    await rig.busy(4);
    const [during, state] = [rig.nowMs, rig.state()];
    expect(follower.progress).toMatchObject({ isRestorable: false, throughMs: during });
    await expect(rig.restored(during)).rejects.toThrow("first full backup is unfinished");
    await rig.busy(8);
    expect(await rig.restored(during)).toEqual(state);
  });

  test("a time before the first base backup's snapshot cannot be restored", async () => {
    const rig = new Rig();
    rig.onCall = (method) => method === "pinShards" && sleep(rig.clock, 3_500);
    const startMs = rig.nowMs;
    rig.follow();
    await rig.busy(6);
    const [first] = (await inspectFeed(rig.storage)).intervals;
    expect(Date.parse(first?.from ?? "")).toBeGreaterThanOrEqual(startMs + 3_500);
    await expect(rig.restored(startMs + 2_000)).rejects.toThrow(
      `the earliest time that works is ${first?.from}`,
    );
  });

  test("an idle period is restorable, although no snapshot or delta is made during it", async () => {
    const { rig } = await started();
    const [cuts, deltas] = [rig.cuts, rig.names(/^deltas/)];
    await rig.clock.advanceAsync(20_000);
    expect([rig.cuts, rig.names(/^deltas/)]).toEqual([cuts, deltas]);
    expect(await rig.restored(rig.nowMs)).toEqual(rig.state());
    await expect(rig.restored(rig.nowMs + 1)).rejects.toThrow(
      `the latest time that works is ${iso(rig.nowMs)}`,
    );
  });

  test("a new keyspace is backed up without any write, and is absent from earlier restore points", async () => {
    const { rig } = await started();
    const before = rig.nowMs;
    rig.keyspaces = [...rig.keyspaces, { name: "shop", id: 2, defaultTtlMs: 5 }];
    rig.epoch += 1;
    await rig.clock.advanceAsync(1_000);
    await rig.busy(2);
    const feed = await openFeed(rig.storage);
    const countAt = async (at: number) => (await feed.plan(at)).catalog.keyspaces.length;
    expect(await Promise.all([before, before + 1_000, rig.nowMs].map(countAt))).toEqual([1, 2, 2]);
  });

  test("base backups continue after one of the selected keyspaces is dropped", async () => {
    const rig = new Rig();
    rig.keyspaces = [...rig.keyspaces, { name: "shop", id: 2, defaultTtlMs: 0 }];
    rig.follow({ keyspaces: ["default", "shop"], baseIntervalMs: 3_000 });
    await rig.busy(1);
    rig.keyspaces = rig.keyspaces.slice(0, 1);
    rig.epoch += 1;
    await rig.busy(5);
    expect([(await verifyFeed(rig.storage)).bases.length, rig.warnings]).toEqual([2, []]);
  });

  test("stopping a backup follower saves the last writes", async () => {
    const { rig, follower } = await started();
    rig.put("last", "word");
    expect(await follower.stop()).toMatchObject({ isRestorable: true });
    expect(await rig.restored("latest")).toHaveProperty("last", "word");
  });

  test("a large delta is split into files, and a restore fails if one is missing", async () => {
    const { rig, follower } = await started();
    const large = "x".repeat(3_000_000);
    for (const key of "abcd") rig.put(key, large);
    await follower.stop();
    expect((await rig.restored("latest"))["d"]?.length).toBe(large.length);
    const [part = ""] = rig.names(/^deltas.*\.0$/);
    rig.objects.delete(part);
    await expect(rig.restored("latest")).rejects.toThrow(`${part} is missing`);
  });

  test("an encrypted continuous backup contains no plaintext, and needs its key to be read or continued", async () => {
    const rig = new Rig();
    const follower = rig.follow({ encryptionKey: KEY });
    await vi.waitUntil(
      async () => (await rig.busy(1), follower.progress?.isRestorable),
      LONG_TIMEOUT,
    );
    rig.put("a-secret-key", "a-secret-value");
    await follower.stop();
    expect(await rig.restored("latest", KEY)).toEqual(rig.state());
    expect(Buffer.concat([...rig.objects.values()]).includes("a-secret")).toBe(false);
    await expect(inspectFeed(rig.storage)).rejects.toMatchObject({ code: "BACKUP_KEY" });
    const plain = rig.follow();
    await plain.stop();
    expect(plain.error).toMatchObject({ code: "BACKUP_KEY" });
  });
});

describe("gaps", () => {
  test("a restarted backup follower leaves no gap if the cluster's change history covers its downtime", async () => {
    const { rig, follower } = await started();
    await follower.stop();
    await rig.busy(5);
    rig.follow();
    await rig.busy(2);
    const { intervals, bases } = await inspectFeed(rig.storage);
    expect([intervals.length, bases.length]).toEqual([1, 1]);
    expect(await rig.restored(rig.nowMs)).toEqual(rig.state());
  });

  test("a change history overflow leaves a reported gap, which a new base backup ends", async () => {
    const { rig, follower } = await started();
    await rig.clock.advanceAsync(3_500);
    await follower.stop();
    const [stoppedMs, before] = [rig.nowMs, rig.state()];
    await rig.busy(5);
    rig.floor = rig.log.length;
    const second = rig.follow();
    await rig.busy(2);
    const { intervals, bases } = await verifyFeed(rig.storage);
    expect(bases.map(({ kind }) => kind)).toEqual(["full", "incremental"]);
    await expect(rig.restored(stoppedMs + 2_000)).rejects.toThrow(
      `the nearest times that work are ${iso(stoppedMs)} and ${intervals[1]?.from}`,
    );
    expect(await rig.restored(stoppedMs)).toEqual(before);
    expect(await rig.restored(rig.nowMs)).toEqual(rig.state());
    expect(second.progress).toMatchObject({ gaps: 1, isRestorable: true });
    expect(rig.warnings).toEqual([expect.stringContaining("no longer remember")]);
    const feed = await openFeed(rig.storage);
    expect(await feed.next((await feed.plan(stoppedMs)).cut)).toEqual({ type: "gap" });
  });

  test("a full backup interrupted by a gap is not restorable, but an incremental one builds on it", async () => {
    const rig = new Rig();
    rig.onCall = (method) => method === "pinShards" && sleep(rig.clock, 3_000);
    rig.follow();
    await rig.busy(1);
    rig.floor = rig.log.push({ key: "unseen", value: "1" });
    await rig.busy(12);
    const { intervals, bases } = await verifyFeed(rig.storage);
    expect(bases.map(({ kind }) => kind)).toEqual(["full", "incremental"]);
    expect(intervals.map(({ from }) => from)).toEqual([bases[1]?.time]);
    expect(await rig.restored(rig.nowMs)).toEqual(rig.state());
  });

  test("a cluster that was rolled back gets a new full backup", async () => {
    const { rig } = await started();
    rig.log.length = 1;
    rig.epoch += 1;
    await rig.busy(3);
    expect((await inspectFeed(rig.storage)).bases.map(({ kind }) => kind)).toEqual([
      "full",
      "full",
    ]);
    expect(await rig.restored("latest")).toEqual(rig.state());
  });

  test.each(["reaches", "has overflowed"])(
    "a rolled-back cluster that has caught up gets a full backup too, if the history %s",
    async (history) => {
      const { rig, follower } = await started();
      await follower.stop();
      const { length } = rig.log;
      rig.log.length = 0;
      while (rig.log.length <= length) rig.put(`other${rig.log.length}`, "1");
      rig.era += 1;
      if (history !== "reaches") rig.floor = rig.log.length;
      rig.follow();
      await rig.busy(3);
      const { bases, intervals } = await inspectFeed(rig.storage);
      expect([bases.map(({ kind }) => kind), intervals.length]).toEqual([["full", "full"], 2]);
      expect(await rig.restored("latest")).toEqual(rig.state());
    },
  );

  test("a small backward clock jump is tolerated, and a large one starts a new restorable interval", async () => {
    const { rig } = await started();
    rig.clock.jumpWall(-2_000);
    await rig.busy(4);
    expect((await inspectFeed(rig.storage)).intervals).toHaveLength(1);
    rig.clock.jumpWall(-3_600_000);
    await rig.busy(3);
    expect((await inspectFeed(rig.storage)).intervals).toHaveLength(2);
    expect(await rig.restored(rig.nowMs)).toEqual(rig.state());
  });
});

describe("damage", () => {
  const DAMAGE: Record<string, (rig: Rig, name: string, bytes: Uint8Array) => unknown> = {
    missing: (rig, name) => rig.objects.delete(name),
    truncated: (rig, name, bytes) => rig.objects.set(name, bytes.subarray(0, -1)),
    flipped: (rig, name, bytes) =>
      rig.objects.set(
        name,
        bytes.map((byte, at) => byte ^ Number(at === bytes.length - 40)),
      ),
    replaced: (rig, name) => rig.objects.set(name, rig.objects.get(deltaName(4)) as Uint8Array),
  };

  test.each(Object.keys(DAMAGE))(
    "a restore past a %s delta fails and names the last restorable time",
    async (kind) => {
      const { rig, follower } = await started();
      const [goodMs, state] = [rig.nowMs, rig.state()];
      const name = deltaName((follower.progress?.sequence ?? 0) + 1);
      await rig.busy(9);
      await follower.stop();
      DAMAGE[kind]?.(rig, name, rig.objects.get(name) as Uint8Array);
      const message = new RegExp(`${name}.*before the damage is ${iso(goodMs)}`);
      await expect(verifyFeed(rig.storage)).rejects.toThrow(message);
      for (const at of [goodMs + 1_000, goodMs + 5_000, "latest"] as const) {
        await expect(rig.restored(at)).rejects.toThrow(message);
      }
      expect(await rig.restored(goodMs)).toEqual(state);
    },
  );

  test("a reader that tails a continuous backup treats a missing delta file as a gap, not as the end", async () => {
    const { rig } = await started();
    rig.objects.delete(deltaName(4));
    expect(await (await openFeed(rig.storage)).next(3)).toEqual({ type: "gap" });
  });

  test("a damaged last delta fails a restore, and a new backup follower makes the backup restorable again", async () => {
    const { rig, follower } = await started();
    const name = deltaName((await follower.stop())?.sequence ?? 0);
    rig.objects.set(name, new Uint8Array(3));
    await expect(rig.restored("latest")).rejects.toThrow(name);
    rig.follow();
    await rig.busy(2);
    expect(await rig.restored("latest")).toEqual(rig.state());
  });

  test("a function for ordinary backups fails with an explanation when given a continuous backup", async () => {
    const { rig } = await started();
    await expect(verifyBackup(rig.storage)).rejects.toThrow("is a continuous backup");
  });
});

describe("faults", () => {
  test.each(["busy", "idle"])(
    "a second backup follower stops when the cluster is %s",
    async (kind) => {
      const { rig, follower } = await started();
      await rig.clock.advanceAsync(300);
      const second = rig.follow();
      await (kind === "busy" ? rig.busy(4) : rig.clock.advanceAsync(4_000));
      expect(second.error).toMatchObject({ message: expect.stringContaining("another follower") });
      await rig.busy(2);
      expect(follower.error).toBeUndefined();
      expect((await verifyFeed(rig.storage)).intervals).toHaveLength(1);
      expect(await rig.restored("latest")).toEqual(rig.state());
    },
  );

  test("if two backup followers start at the same time, only one keeps running", async () => {
    const rig = new Rig();
    const followers = [rig.follow(), rig.follow()];
    await rig.busy(8);
    expect(followers.filter(({ error }) => error === undefined)).toHaveLength(1);
    expect(await rig.restored("latest")).toEqual(rig.state());
  });

  test("a backup follower rejects a different cluster, changed options, or a directory with other contents", async () => {
    const { rig, follower } = await started();
    const refusal = async (options = {}) => {
      const before = new Map(rig.objects);
      const refused = rig.follow(options);
      await rig.clock.advanceAsync(0);
      expect(rig.objects).toEqual(before);
      return String(refused.error);
    };
    expect(await refusal({ prefix: "a" })).toContain("another prefix");
    expect(await refusal({ access: false })).toContain("has users and roles");
    expect(await refusal({ keep: 0 })).toContain("RangeError");
    expect(await refusal({ intervalMs: Number.NaN })).toContain("RangeError");
    rig.clusterId = "cluster-2";
    expect(await refusal()).toContain("is the backup of cluster cluster-1");
    await rig.busy(1);
    expect(follower.error).toMatchObject({ code: "BACKUP_MISMATCH" });
    rig.objects.delete("feed.titan");
    expect(await refusal()).toContain("is not empty");
    rig.objects.clear();
    expect(await refusal({ keyspaces: ["typo"] })).toContain('has no keyspace "typo"');
  });

  test("writes to full backup storage are retried with one warning, and no data is lost", async () => {
    const { rig, follower } = await started();
    rig.onStorage = async (operation, _, run) =>
      operation === "create" ? failing("BACKUP_DISK_FULL") : run();
    await rig.busy(10);
    expect(follower.progress?.lagMs).toBeGreaterThan(7_000);
    expect(follower.progress?.error).toBe("the target fails");
    rig.onStorage = undefined;
    await rig.busy(4);
    await follower.stop();
    expect(rig.warnings).toEqual([
      expect.stringContaining("retrying"),
      "cuts are being saved again",
    ]);
    expect([await rig.restored("latest"), rig.openSnapshots]).toEqual([rig.state(), 0]);
  });

  test("a backup follower continues without a gap after a write that reported failure but succeeded", async () => {
    const { rig, follower } = await started();
    rig.onStorage = async (operation, _, run) => {
      const result = await run();
      return operation === "create" ? failing("BACKUP_IO") : result;
    };
    await rig.busy(3);
    rig.onStorage = undefined;
    await rig.busy(3);
    await follower.stop();
    expect([follower.error, follower.progress?.gaps]).toEqual([undefined, 0]);
    expect(await rig.restored("latest")).toEqual(rig.state());
  });

  test("a backup follower stops when its backup has been deleted", async () => {
    const { rig, follower } = await started();
    rig.objects.clear();
    await rig.busy(10);
    expect(String(follower.error)).toContain("feed.titan has disappeared");
  });

  test("stopping a backup follower fails if it cannot save the last writes", async () => {
    const { rig, follower } = await started();
    rig.onCall = (method) => method === "takeCut" && failing("BACKUP_IO");
    await follower.stop();
    expect(String(follower.error)).toContain("may lack the last writes (the target fails)");
  });

  test("backup lag is still reported across restarts if the base backup never finishes", async () => {
    const rig = new Rig();
    rig.onCall = (method) => method === "pinShards" && failing("BACKUP_IO");
    for (let run = 0; run < 3; run += 1) {
      const follower = rig.follow();
      await rig.busy(4);
      await follower.stop();
    }
    expect(rig.reports.map(({ lagMs }) => lagMs)).toEqual([2_500, 6_500, 10_500]);
  });

  test("a backup follower stops retrying after retryForMs", async () => {
    const { rig, follower } = await started({ retryForMs: 10_000 });
    rig.onCall = () => Promise.reject(new Error("no node"));
    await rig.busy(9);
    expect(follower.error).toBeUndefined();
    await rig.busy(4);
    expect([String(follower.error), rig.clock.timerCount]).toEqual(["Error: no node", 0]);
  });

  test("a base backup that runs out of disk space is deleted and retried", async () => {
    const rig = new Rig();
    rig.put("first", "1");
    rig.onCall = (method) => method === "readPin" && failing("BACKUP_DISK_FULL");
    rig.follow();
    await rig.busy(2);
    expect(rig.names(/^bases/)).toEqual([]);
    rig.onCall = undefined;
    await rig.busy(6);
    expect(await rig.restored("latest")).toEqual(rig.state());
  });
});

describe("retention", () => {
  const EVERY = { baseIntervalMs: 3_000, fullIntervalMs: 6_000 };

  test.each([1, 2])(
    "with keep %i, the listed times stay restorable and a tailing reader keeps up",
    async (keep) => {
      const { rig, follower } = await started({ ...EVERY, keep });
      const feed = await openFeed(rig.storage);
      let { cut } = await feed.plan("latest");
      for (let round = 0; round < 12; round += 1) {
        await rig.busy(2);
        let step = await feed.next(cut);
        for (; step.type === "delta"; step = await feed.next(cut)) ({ cut } = step.delta);
        expect(step.type).toBe("end");
      }
      await follower.stop();
      const { bases, intervals } = await verifyFeed(rig.storage);
      expect([keep, keep + 1]).toContain(bases.filter(({ kind }) => kind === "full").length);
      expect(rig.names(/^bases.*manifest/)).toHaveLength(bases.length);
      const oldest = await feed.plan(Date.parse(intervals[0]?.from ?? ""));
      expect(rig.names(/^deltas/)[0]).toBe(deltaName(oldest.base.from));
      expect(await rig.restored(oldest.cut.timeMs)).toEqual(rig.state(oldest.cut.revisions[0]));
      expect(await feed.next(2)).toEqual({ type: "gap" });
    },
  );

  test("retention keeps the older full backup if the newer one is damaged", async () => {
    const { rig } = await started({ ...EVERY, keep: 1 });
    await rig.busy(6);
    expect(rig.names(/-full\/data/)).toHaveLength(2);
    const [oldest, newest = ""] = rig.names(/-full\/data/);
    rig.objects.set(newest, new Uint8Array(100));
    await rig.busy(4);
    expect(rig.warnings).toContainEqual(expect.stringContaining("the backup is damaged"));
    expect(rig.names(/-full\/data/)).toEqual([oldest, newest, expect.any(String)]);
  });

  test("without the keep option, retention deletes only base backups that a crash left unfinished", async () => {
    const { rig, follower } = await started(EVERY);
    await follower.stop();
    rig.objects.set("bases/000000000003-abcd-full/data.titan", new Uint8Array(9));
    rig.objects.set("bases/000000000004-abcd-full.pending", new Uint8Array(0));
    rig.follow(EVERY);
    await rig.busy(15);
    expect(rig.names(/abcd/)).toEqual([]);
    expect(rig.names(/^deltas/)[0]).toBe(deltaName(1));
  });
});
