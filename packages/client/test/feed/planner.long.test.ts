import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { openStore } from "../../../backup/src/continuous/feed.js";
import type { CutRecord } from "../../../backup/src/continuous/feed-store.js";
import { deltaName, partName } from "../../../backup/src/format/feed-names.js";
import { permanent } from "../../../backup/src/model/errors.js";
import {
  type BackupClient,
  BackupError,
  inspectFeed,
  restore,
  verifyFeed,
} from "../../src/backup/index.js";
import { Rig } from "./rig.js";

const SEEDS = Number(process.env["TITAN_RUNS"] ?? 1);
const FIRST_SEED = Number(process.env["TITAN_SEED"] ?? 0);
const KINDS = ["removed", "truncated", "corrupted"] as const;
const iso = (timeMs: number): string => new Date(timeMs).toISOString();

type Draw = (below: number) => number;

function drawsOf(seed: number): Draw {
  let count = 0;
  return (below) =>
    createHash("sha256").update(`${seed}/${count++}`).digest().readUInt32BE() % below;
}

function damage(rig: Rig, name: string, kind: (typeof KINDS)[number], draw = drawsOf(0)): void {
  const bytes = rig.objects.get(name) ?? new Uint8Array(1);
  const at = draw(Math.max(1, bytes.length));
  if (kind === "removed") rig.objects.delete(name);
  else if (kind === "truncated") rig.objects.set(name, bytes.subarray(0, at));
  else
    rig.objects.set(
      name,
      bytes.map((byte, place) => byte ^ Number(place === at)),
    );
}

/** Moves the data of every third delta into a part, as the follower does only above 8 MiB. */
async function makeParts(rig: Rig): Promise<void> {
  const store = await openStore(rig.storage, {}, "makeParts()");
  for (const name of rig.names(/^deltas/).filter((_, at) => at % 3 === 0)) {
    const opened = (await store.openObject<CutRecord>(name))!;
    const frames: Buffer[] = [];
    for await (const frame of opened.data()) frames.push(frame);
    if (frames.length === 0) continue;
    const part = partName(opened.record.cut.sequence, opened.record.id, 0);
    rig.objects.set(part, await store.encode(part, {}, frames));
    rig.objects.set(name, await store.encode(name, { ...opened.record, parts: 1 }));
  }
  expect(rig.names(/^deltas.*\.0$/)).not.toEqual([]);
}

/** Two runs with full and incremental bases, and the cluster's state at and between the cuts. */
async function history(draw: Draw) {
  const rig = new Rig();
  rig.keyspaces.push({ name: "carts", id: 2, defaultTtlMs: 0, quorum: { w: 0 } });
  const moments = new Map<number, object>();
  for (const seconds of [6, 2]) {
    rig.floor = rig.log.push({ key: "unseen", value: `${seconds}` });
    const follower = rig.follow({ baseIntervalMs: 2_000 + draw(900), fullIntervalMs: 5_000 });
    await rig.clock.advanceAsync(0);
    for (let second = 0; second < seconds; second += 1) {
      rig.put(`k${draw(7)}`, undefined);
      rig.put(rig.quorumPrefix + draw(2), draw(3) === 0 ? undefined : `${rig.nowMs}`);
      await rig.busy(1);
      moments.set(rig.nowMs + draw(2) * 500, rig.state());
    }
    await rig.clock.advanceAsync(1_000);
    await follower.stop();
    moments.set(rig.nowMs + 500, rig.state());
    await rig.clock.advanceAsync(1_000);
  }
  await rig.clock.advanceAsync(60_000);
  await makeParts(rig);
  return { rig, moments };
}

async function expectRefusal(rig: Rig, at: number, label: string): Promise<void> {
  const calls: string[] = [];
  const call = async (method: string, request: { entries?: unknown[] }) => {
    // A request without entries only asks whether the server can restore.
    if (request.entries?.length !== 0) calls.push(method);
    return { answer: { keyspaces: [], shards: [], nodes: [] } };
  };
  const caller = { context: { clock: rig.clock }, options: { endpoints: [] }, call };
  const client = { shared: { caller } } as unknown as BackupClient;
  await expect(rig.restored(at), label).rejects.toBeInstanceOf(BackupError);
  await expect(restore(client, rig.storage, { at }), label).rejects.toMatchObject({
    name: "BackupError",
    outcome: "not-applied",
  });
  expect(
    calls.filter((method) => !/^(get|list)/.test(method)),
    label,
  ).toEqual([]);
}

test.each(Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at))(
  "with any file damaged, exactly the times that verification lists are restorable (seed %i)",
  async (seed) => {
    const draw = drawsOf(seed);
    const { rig, moments } = await history(draw);
    const [whole, names] = [new Map(rig.objects), rig.names(/./)];
    const single = names.flatMap((name) => KINDS.map((kind) => [{ name, kind }]));
    const several = Array.from({ length: 15 }, () =>
      [1, 2, 3].flatMap(() => single[draw(single.length)]!),
    );
    let restored = 0;
    for (const faults of [...single, ...several]) {
      rig.objects.clear();
      for (const [name, bytes] of whole) rig.objects.set(name, bytes);
      for (const { name, kind } of faults) damage(rig, name, kind, draw);
      await verifyFeed(rig.storage).catch((error) => expect(error).toBeInstanceOf(BackupError));
      const isLost = faults.some(({ name }) => name === "feed.titan");
      const intervals = isLost ? [] : (await inspectFeed(rig.storage)).intervals;
      for (const [at, state] of moments) {
        const label = `${iso(at)} with ${JSON.stringify(faults)}`;
        if (intervals.some(({ from, to }) => from <= iso(at) && iso(at) <= to)) {
          await expect(rig.restored(at), label).resolves.toEqual(state);
          restored += 1;
        } else await expectRefusal(rig, at, label);
      }
    }
    expect(restored).toBeGreaterThan((single.length * moments.size) / 2);
  },
  120_000,
);

async function started(options: Parameters<Rig["follow"]>[0] = {}) {
  const rig = new Rig();
  rig.put("first", "1");
  const follower = rig.follow(options);
  await rig.busy(6);
  return { rig, follower, data: rig.names(/data/).at(-1) ?? "" };
}

test.each(KINDS)("a restore uses another base backup instead of a %s one", async (kind) => {
  const { rig, follower, data } = await started({ baseIntervalMs: 3_000 });
  await follower.stop();
  damage(rig, data, kind);
  expect(await rig.restored("latest")).toEqual(rig.state());
});

test("a copied backup whose index lists files not yet copied restores its last complete state", async () => {
  const { rig, follower } = await started({ baseIntervalMs: 7_000 });
  const [copy, state] = [new Map(rig.objects), rig.state()];
  await rig.busy(4);
  await follower.stop();
  for (const name of rig.names(/^(bases|deltas)/)) if (!copy.has(name)) rig.objects.delete(name);
  expect(await rig.restored("latest")).toEqual(state);
  expect((await inspectFeed(rig.storage)).damage).toHaveLength(1);
});

test("a repaired backup file is restorable immediately, and is listed again after the next verification", async () => {
  const { rig, follower, data } = await started();
  await follower.stop();
  const bytes = rig.objects.get(data)!;
  damage(rig, data, "corrupted");
  await expect(verifyFeed(rig.storage)).rejects.toThrow("What can be restored: nothing");
  rig.objects.set(data, bytes);
  expect(await rig.restored("latest")).toEqual(rig.state());
  await verifyFeed(rig.storage);
  expect((await inspectFeed(rig.storage)).intervals).toHaveLength(1);
});

test.each(KINDS)("a backup follower replaces a %s base backup when it starts", async (kind) => {
  const { rig, follower, data } = await started();
  await follower.stop();
  damage(rig, data, kind);
  rig.follow();
  await rig.busy(3);
  expect(await rig.restored("latest")).toEqual(rig.state());
  expect(rig.warnings).toEqual([expect.stringContaining("the backup is damaged")]);
});

test("a backup follower takes a new full backup instead of building on a corrupted one", async () => {
  const { rig, data } = await started({ baseIntervalMs: 8_000 });
  damage(rig, data, "corrupted");
  await rig.busy(5);
  expect((await inspectFeed(rig.storage)).bases.map(({ kind }) => kind)).toEqual(["full", "full"]);
});

test.each(["base", "delta"])(
  "a lost %s file is reported as backup lag until it is replaced",
  async (what) => {
    const { rig, follower, data } = await started();
    rig.objects.delete(what === "base" ? data : deltaName(4));
    rig.onCall = (method) => method === "readPin" && Promise.reject(new Error("no node"));
    await rig.busy(60);
    expect(follower.progress?.isRestorable).toBe(false);
    expect(rig.reports.at(-1)?.lagMs).toBeGreaterThan(55_000);
    expect(rig.reports.at(-1)?.needsBase).toBe(true);
    rig.onCall = undefined;
    await rig.busy(20);
    expect(await rig.restored("latest")).toEqual(rig.state());
    expect(rig.reports.at(-1)?.lagMs).toBeLessThan(2_000);
    expect(rig.reports.at(-1)?.needsBase).toBeUndefined();
  },
);

test("changes made while no delta was saved leave a gap, but need no new base backup", async () => {
  const { rig, follower } = await started();
  const ends: string[] = [];
  const states: object[] = [];
  for (let outage = 0; outage < 2; outage += 1) {
    ends.push((await inspectFeed(rig.storage)).intervals.at(-1)?.to ?? "");
    states.push(await rig.restored("latest"));
    rig.onCall = () => Promise.reject(new Error("no node"));
    await rig.busy(10);
    rig.onCall = undefined;
    await rig.busy(5);
  }
  const { intervals, bases, pauses = [] } = await verifyFeed(rig.storage);
  expect([intervals.length, pauses.map(({ from }) => from)]).toEqual([3, ends]);
  expect([bases.length, follower.progress?.gaps]).toEqual([1, 2]);
  for (const [at, { from, to }] of pauses.entries()) {
    expect([intervals[at]?.to, intervals[at + 1]?.from]).toEqual([from, to]);
    expect(await rig.restored(Date.parse(from))).toEqual(states[at]);
    for (const inside of [Date.parse(from) + 1, Date.parse(to) - 1])
      await expect(rig.restored(inside)).rejects.toThrow(`that work are ${from} and ${to}`);
    expect(await rig.restored(Date.parse(to))).not.toEqual(states[at]);
  }
});

test("a backup follower works without delete permission, but fails if writing a base backup is denied", async () => {
  const rig = new Rig();
  const denied = permanent(new BackupError("BACKUP_IO", "access denied"));
  rig.onStorage = async (operation, _, run) =>
    operation === "delete" ? Promise.reject(denied) : run();
  const follower = rig.follow({ baseIntervalMs: 3_000 });
  await rig.busy(8);
  expect([await rig.restored("latest"), rig.warnings]).toEqual([rig.state(), []]);
  rig.onStorage = async (_, name, run) =>
    name.endsWith(".pending") ? Promise.reject(denied) : run();
  await rig.busy(8);
  expect(follower.error).toBe(denied);
});

test.each([
  ["nothing changed", 1],
  ["a keyspace was dropped", 2],
])(
  "a backup follower's downtime in which %s leaves %i restorable intervals",
  async (what, count) => {
    const rig = new Rig();
    rig.keyspaces.push({ name: "shop", id: 2, defaultTtlMs: 0 });
    const follower = rig.follow();
    await rig.busy(3);
    await follower.stop();
    await rig.clock.advanceAsync(20_000);
    if (what !== "nothing changed") rig.keyspaces = rig.keyspaces.slice(0, 1);
    await rig.follow().stop();
    expect((await verifyFeed(rig.storage)).intervals).toHaveLength(count);
  },
);

test.each([
  ["the follower is frozen", 4, 1],
  ["the cluster is unavailable", 4, 0],
  ["the cluster is unavailable", 9, 1],
  ["the cluster restarts", 9, 0],
  ["the cluster restarts", 20, 1],
])("if %s for %i s, the continuous backup has %i gaps", async (what, seconds, gaps) => {
  const { rig, follower } = await started();
  await rig.busy(2);
  rig.put("order", "1");
  if (what === "the follower is frozen") rig.clock.stall(seconds * 1_000);
  else {
    const back = new Promise<void>((resolve) => rig.clock.schedule(seconds * 1_000, resolve));
    rig.onCall = () => back;
    if (what === "the cluster restarts") rig.startedMs = rig.nowMs + seconds * 1_000;
    await rig.clock.advanceAsync(seconds * 1_000);
  }
  await rig.busy(3);
  const { intervals } = await verifyFeed(rig.storage);
  expect([follower.progress?.gaps, intervals.length - 1]).toEqual([gaps, gaps]);
});

test("suspending a backup follower between two retries leaves a gap in the restorable times", async () => {
  const { rig, follower } = await started();
  await rig.busy(2);
  rig.onCall = () => Promise.reject(new Error("the node is down"));
  await rig.clock.advanceAsync(1_000);
  rig.onCall = undefined;
  rig.startedMs = rig.nowMs;
  rig.put("order", "1");
  rig.clock.stall(4_000);
  await rig.busy(3);
  expect(follower.progress?.gaps).toBe(1);
});

test("a late delta counts as a gap if the nodes finished restarting long before it", async () => {
  const { rig, follower } = await started();
  await rig.busy(2);
  rig.put("order", "1");
  const back = new Promise<void>((resolve) => rig.clock.schedule(9_000, resolve));
  rig.onCall = () => back;
  rig.startedMs = rig.nowMs + 1_000;
  await rig.busy(12);
  expect(follower.progress?.gaps).toBe(1);
});
