/** Rescues random survivors of random histories, and compares each report with what was saved. */

import assert from "node:assert/strict";
import { type RescueReport, WriteState } from "@titan/proto";
import type { Command } from "@titan/raft";
import { SeededRandom } from "@titan/raft/testing";
import { tokenOf } from "@titan/ring";
import { expect, test } from "vitest";
import { toStoreKey } from "../../src/model/kv/keyspace.js";
import { layoutAt } from "../../src/model/map/shard-layout.js";
import { reconcile } from "../../src/recovery/backup/rescue/reconcile.js";
import { encodeCommand } from "../../src/shard/commands/command-codec.js";
import { replay } from "../../src/shard/rescue/replay.js";
import { type Survivor, settle, survey } from "../../src/shard/rescue/survivor.js";
import { readLayout } from "../../src/shard/state/layout-record.js";
import type { StoreView } from "../../src/shard/store/shard-store.js";
import { put } from "../support/transaction-commands.js";
import { History, type HistoryOptions, type LoggedShard } from "./history.js";

const RUNS = Number(process.env["TITAN_RUNS"] ?? 6);
const FIRST_SEED = Number(process.env["TITAN_SEED"] ?? 1);
const RESCUES_PER_HISTORY = 4;
const PLAIN: HistoryOptions = { steps: 120, trackedFrom: 0, hasSplits: false, hasLongKeys: false };

interface Damage {
  /** By how many steps a survivor's log may end early, and by how many entries its state. */
  readonly lostSteps: number;
  readonly unapplied: number;
  readonly losesShards?: true;
  readonly compacts?: true;
  /** A log may end with entries that a later leader has replaced. */
  readonly diverges?: true;
  /** Nothing is lost, and the pins are up to `lostSteps` apart. */
  readonly isLive?: true;
}

async function survivorOf(shard: LoggedShard, steps: number, damage: Damage, random: SeededRandom) {
  const endStep = steps - random.nextInt(damage.lostSteps + 1);
  const committed: Command[] = shard.log.filter(({ step }) => step < endStep);
  const applied = Math.max(0, committed.length - random.nextInt(damage.unapplied + 1));
  const view = await replay(shard.first, committed.slice(0, applied));
  let entries = committed;
  const next = committed.findIndex((one, at) => at > applied && one.term > committed[at - 1]!.term);
  if (damage.diverges && next > 0) {
    // The old leader has the same commands at the same indexes, after one that never committed.
    const { index, term } = committed[next - 1]!;
    const data = encodeCommand({ body: put(phantomFor(shard), "v"), atMs: 1, writeId: undefined });
    const retried = committed.slice(next).map((one) => ({ ...one, term }));
    entries = [
      ...committed.slice(0, next),
      { index: (index + 1) as Command["index"], term, data },
      ...retried,
    ];
  }
  const first = damage.compacts ? random.nextInt(applied + 1) : 0;
  const log = {
    *commands(through: number) {
      yield* entries
        .slice(first)
        .filter(({ index }) => index <= through)
        .reverse();
      return first === 0;
    },
    termAt: (index: number) => entries.findLast((one) => one.index <= index)?.term ?? 1,
    commitIndex: committed[applied - 1]?.index ?? 0,
    catchUp: async () => {},
  };
  return { view, committedAtPin: log.commitIndex, log };
}

/** A follower of a shard with a majority. Its log grows whenever it is read, and may lag. */
async function followerOf(shard: LoggedShard, steps: number, damage: Damage, random: SeededRandom) {
  const pinnedStep = steps / 2 - random.nextInt(damage.lostSteps + 1);
  const applied = shard.log.filter(({ step }) => step < pinnedStep);
  const committedAtPin = applied.at(-1)?.index ?? 0;
  const log = {
    commitIndex: committedAtPin as number,
    *commands(through: number) {
      log.commitIndex += random.nextInt(4);
      yield* shard.log.filter(({ index }) => index <= Math.min(through, log.commitIndex)).reverse();
      return true;
    },
    termAt: (index: number) => shard.log.findLast((one) => one.index <= index)?.term ?? 1,
    catchUp: async (revision: number) =>
      void (log.commitIndex = Math.max(log.commitIndex, revision)),
  };
  return { view: await replay(shard.first, applied), committedAtPin, log };
}

const phantomFor = ({ log }: LoggedShard): string => `phantom${log.length}`;

async function rescue(history: History, steps: number, damage: Damage, random: SeededRandom) {
  const mapStep = steps - random.nextInt(damage.lostSteps + 1);
  const shardCount = history.addedAt.filter((step) => step <= mapStep).length;
  const survivors = new Map<number, Survivor>();
  for (const [shard, logged] of history.shards.slice(0, shardCount).entries()) {
    const found = await (damage.isLive ? followerOf : survivorOf)(logged, steps, damage, random);
    const hasNarrowed = (readLayout(found.view)?.generation ?? 0) >= shardCount;
    if (hasNarrowed || (damage.losesShards && random.nextInt(4) === 0)) continue;
    survivors.set(shard, { shard, shardCount, ...found });
  }
  const views = new Map<number, StoreView>();
  const map = { shards: history.map.slice(0, shardCount) };
  const report = await reconcile({
    map,
    shardCount,
    shards: [...survivors.keys()],
    survey: (shard, request) => survey(survivors.get(shard)!, request),
    async settle(shard, request) {
      const { view, ...findings } = await settle(survivors.get(shard)!, request);
      views.set(shard, view);
      return findings;
    },
  });
  const layout = layoutAt(map, shardCount);
  const has = (key: string, view = views.get(layout.shardOf(key))) =>
    view?.has(toStoreKey(1, Buffer.from(key))) === true;
  for (const [shard, view] of views) {
    assert(!has(phantomFor(history.shards[shard]!), view), "an uncommitted entry was applied");
  }
  return { report, has };
}

/** @returns the number of partial transactions */
function check(history: History, report: RescueReport, has: (key: string) => boolean): number {
  const listed = new Set<string>();
  for (const { key: bytes, state } of report.transactions.flatMap(({ keys }) => keys)) {
    const key = Buffer.from(bytes).toString();
    listed.add(key);
    if (state === WriteState.UNSPECIFIED) continue;
    assert.equal(state === WriteState.APPLIED, has(key), `the state of ${key.slice(0, 9)}`);
  }
  const isInRange = (key: string) =>
    report.ranges.some(
      ({ startToken, endToken }) =>
        tokenOf(key) >= BigInt(`0x${startToken}`) && tokenOf(key) < BigInt(`0x${endToken}`),
    );
  let partial = 0;
  for (const { keys, after, isCommitted } of history.transactions) {
    const name = keys[0]!.slice(0, 9);
    const saved = keys.filter((key) => has(key));
    assert(isCommitted || saved.length === 0, `${name} was saved, but has not committed`);
    if (verdictOf(report) === "proved" && saved.length > 0) {
      assert(after?.keys.every((key) => has(key)) ?? true, `${name} has read a lost write`);
    }
    if (saved.length === 0 || saved.length === keys.length) continue;
    partial += 1;
    if (report.unproved !== "") continue;
    const isReported =
      report.ranges.length === 0
        ? keys.every((key) => listed.has(key))
        : keys.some((key) => listed.has(key) || isInRange(key));
    assert(isReported, `${name} is partial, and not reported`);
  }
  return partial;
}

function verdictOf({ unproved, transactions, ranges }: RescueReport) {
  if (unproved !== "") return "unproved";
  return ranges.length > 0 ? "ranges" : transactions.length > 0 ? "keys" : "proved";
}

async function outcomes(options: Partial<HistoryOptions>, damage: Damage) {
  const seen = new Set<string>();
  for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed += 1) {
    const random = new SeededRandom(seed);
    const history = new History(random, { ...PLAIN, ...options });
    try {
      await history.run();
      for (let round = 0; round < RESCUES_PER_HISTORY; round += 1) {
        const { report, has } = await rescue(history, PLAIN.steps, damage, random);
        seen.add(verdictOf(report));
        if (check(history, report, has) > 0) seen.add("partial");
      }
    } catch (cause) {
      throw new Error(`TITAN_SEED=${seed} fails`, { cause });
    }
  }
  return [...seen].sort();
}

test("complete logs prove consistency, however little of them was applied", async () => {
  expect(await outcomes({}, { lostSteps: 0, unapplied: 30 })).toEqual(["proved"]);
});

test("consistency is proven for a healthy cluster under load, however far apart its shard snapshots are", async () => {
  expect(await outcomes({}, { lostSteps: 40, unapplied: 0, isLive: true })).toEqual(["proved"]);
});

test("a repeated prepare does not let the deciding shard forget a transaction that is still prepared", () => {
  const [shard] = new History(new SeededRandom(1), PLAIN).shards as [LoggedShard];
  const vote = (key: string) => {
    const flags = { home: 1, mayWait: true, skipIfFalse: true, patienceMs: 1 };
    const part = { keyspace: 1, responseBytes: 1, compares: [], ranges: [], otherwise: [] };
    const own = { id: Buffer.from(key), then: [put(key, "v")], tracking: { keys: Buffer.of() } };
    const result = shard.run({ type: "prepare", ...flags, ...part, ...own }, 0, 0);
    assert(result?.status === "voted");
    return result;
  };
  const [first, second] = [vote("a"), vote("b")];
  const parts = [{ ticket: first.ticket, verdict: "then" }] as const;
  shard.run({ type: "finish", parts, tracking: undefined }, 0, 0);
  const repeated = vote("b");
  expect(repeated.ticket).toBe(second.ticket);
  expect(repeated.finishedThrough).toBeLessThan(first.ticket);
});

test("with uncompacted logs, every partial transaction is listed with its keys", async () => {
  const seen = await outcomes({}, { lostSteps: 40, unapplied: 5 });
  expect(seen).toEqual(["keys", "partial", "proved"]);
});

const LAGS = { lostSteps: 30, unapplied: 15 };
test.each<[string, Partial<HistoryOptions>, Damage]>([
  ["diverged logs", {}, { ...LAGS, diverges: true }],
  ["compacted logs", {}, { ...LAGS, compacts: true }],
  ["lost shards", {}, { ...LAGS, losesShards: true }],
  ["splits", { hasSplits: true }, { ...LAGS, lostSteps: 60 }],
  ["long lists of keys", { hasLongKeys: true }, LAGS],
  ["an upgrade", { trackedFrom: 70 }, { ...LAGS, lostSteps: 60 }],
  [
    "everything at once",
    { trackedFrom: 20, hasSplits: true, hasLongKeys: true },
    { ...LAGS, lostSteps: 70, diverges: true, compacts: true, losesShards: true },
  ],
])("no partial transaction goes unreported with %s", async (_, options, damage) => {
  expect(await outcomes(options, damage)).toContain("partial");
});

test("transactions after an upgrade allow consistency to be proven for untracked ones from before it", async () => {
  const complete = { lostSteps: 0, unapplied: 0 };
  expect(await outcomes({ trackedFrom: Infinity }, complete)).toContain("unproved");
  expect(await outcomes({ trackedFrom: 30 }, complete)).toContain("proved");
});
