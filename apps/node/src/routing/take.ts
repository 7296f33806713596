/**
 * Coordinates a take. Within one hash tag it is a single command on one shard.
 *
 * A take over several shards has up to three phases:
 *
 * 1. plan: read the first free keys of all shards, and give each shard its share of the limit. With
 *    a write id, one shard records the plan, and every retry follows the plan recorded first.
 * 2. share: the shards take their shares in parallel. A share is a number of keys, not a list, so a
 *    taker that comes second gets the next keys of that shard.
 * 3. whole: if that gave nothing, the shards that had free keys are asked in turn.
 *
 * Shards remember their answers to a write id, so a retry takes the same path to the same entries.
 * A take that removes keys succeeds only if its answer has every entry that it can have removed.
 *
 * A recorded plan outlives splits: its shares come from what is left of its shards, and the last
 * phase also asks the shards that they have given keys to.
 */

import { takenBytes } from "../model/kv/limits.js";
import { layoutAt, layoutOf, type ShardLayout } from "../model/map/shard-layout.js";
import type { ShardTake, TakeResult, TakeShare } from "../shard/commands/range-commands.js";
import { lockTimeout } from "../shard/replica-errors.js";
import type { ShardRange } from "../shard/shard-replica.js";
import { withUnknownOutcome } from "./attempts.js";
import { type Coordinator, settle } from "./coordinator.js";
import type { MergedEntry } from "./merged-scan.js";
import { awaitShardCount } from "./replan.js";
import { behind } from "./scan-range.js";
import type { ClusterView } from "./shard-routes.js";

interface Plan {
  readonly plan: readonly TakeShare[];
  /** Whether an earlier attempt with the same write id may have followed it. */
  readonly isRepeated: boolean;
  /** The layout by which it was made. */
  readonly layout: ShardLayout;
}

/** The shards that can hold keys of the range. */
interface Reach {
  readonly view: ClusterView;
  readonly layout: ShardLayout;
  readonly shards: readonly number[];
}

/** The shares get this much of the time, so that a partial answer still reaches the caller. */
const SHARE_OF_TIME = 0.8;
const LOCK_POLL_MS = 100;
/** A plan made after a split ends with a share of this shard, whose `maxBytes` is the shard count. */
const COUNT_MARK = 0xffff;

/** @throws KvError `WRONG_SHARD` if it must be run again with a newer layout */
export async function runTake(
  coordinator: Coordinator,
  take: ShardTake,
  reach: Reach,
): Promise<readonly MergedEntry[]> {
  let { layout, shards: candidates } = reach;
  if (candidates.length > 1) {
    const planned = await agreeOnPlan(coordinator, take, reach);
    const entries = await takeShares(coordinator.phase(SHARE_OF_TIME), take, planned);
    if (entries.length > 0) return entries;
    layout = layoutOf(reach.view.map);
    candidates = planned.plan.flatMap(({ shard }) => ownersOf(shard, planned.layout, layout));
  }
  for (const shard of candidates) {
    const entries = entriesOf(await takeFrom(coordinator, shard, take, layout));
    if (entries.length > 0) return entries;
  }
  return [];
}

/** In token order, so that a retry never meets a shard that was not asked before one that was. */
function ownersOf(shard: number, before: ShardLayout, now: ShardLayout): number[] {
  const owners = [shard, ...now.descendantsOf(shard, before.generationOf(shard))];
  return owners.sort((a, b) => now.positionOf(a) - now.positionOf(b));
}

async function agreeOnPlan(coordinator: Coordinator, take: ShardTake, reach: Reach): Promise<Plan> {
  const { view, layout } = reach;
  const { count, foundingCount } = layout;
  let plan = await planTake(coordinator, take, reach);
  while (plan === undefined) {
    if (coordinator.deadline.leftMs < 3 * LOCK_POLL_MS) throw lockTimeout();
    await coordinator.deadline.pause(LOCK_POLL_MS);
    plan = await planTake(coordinator, take, reach);
  }
  if (coordinator.writeId === undefined) return { plan, isRepeated: false, layout };
  if (count > foundingCount) plan = [...plan, { shard: COUNT_MARK, limit: 0, maxBytes: count }];
  const recorder = coordinator.writeId.sequence % foundingCount;
  const record: ShardTake = { ...take, phase: "plan", limit: 0, plan };
  const { plan: recorded, isRepeated } = await takeFrom(coordinator, recorder, record, layout);
  const plannedCount =
    recorded.find(({ shard }) => shard === COUNT_MARK)?.maxBytes ?? foundingCount;
  await awaitShardCount(view, plannedCount, coordinator.deadline);
  // With a single shard there was no plan, only the last phase.
  const shares =
    plannedCount === 1
      ? [{ shard: 0, limit: 0, maxBytes: 0 }]
      : recorded.filter(({ shard }) => shard !== COUNT_MARK);
  return { plan: shares, isRepeated, layout: layoutAt(view.map, plannedCount) };
}

async function takeShares(coordinator: Coordinator, take: ShardTake, planned: Plan) {
  const { plan, isRepeated } = planned;
  // Only a plan that is not recorded can be made again.
  const layout = coordinator.writeId === undefined ? planned.layout : undefined;
  const { answers, failures } = await settle(
    plan
      .filter(({ limit }) => limit > 0)
      .map(({ shard, limit, maxBytes }) =>
        takeFrom(coordinator, shard, { ...take, phase: "share", limit, maxBytes }, layout),
      ),
  );
  const entries = answers.flatMap(entriesOf);
  const [failure] = failures;
  if (entries.length === 0 && failure !== undefined)
    throw isRepeated ? withUnknownOutcome(failure) : failure;
  // A partial answer must not hide removed entries. Holds expire on their own.
  const doubtful = failures.find((one) => isRepeated || coordinator.mayStillApply(one));
  if (take.holdMs === 0 && doubtful !== undefined) throw withUnknownOutcome(doubtful);
  const direction = take.range.reverse ? -1 : 1;
  return entries.sort((a, b) => Buffer.compare(a.key, b.key) * direction);
}

/** Proposes again only if a command reached its bound on expired keys alone. */
async function takeFrom(
  coordinator: Coordinator,
  shard: number,
  take: ShardTake,
  layout: ShardLayout | undefined,
) {
  while (coordinator.deadline.leftMs > 0) {
    const result = await coordinator.propose(shard, take, layout?.generationOf(shard));
    if (!result.isUnfinished) return result;
  }
  throw coordinator.deadline.timedOut(`nothing was taken from shard ${shard}`);
}

function entriesOf({ entries, nowMs }: TakeResult): MergedEntry[] {
  return entries.map((entry) => ({ ...entry, nowMs }));
}

/** A shard with its free entries that were read but not planned yet, and its share so far. */
interface Source {
  readonly shard: number;
  entries: { readonly key: Uint8Array; readonly bytes: number; readonly isLock: boolean }[];
  unread: ShardRange | undefined;
  limit: number;
  bytes: number;
}

/** Twice a shard's even share is read at once, which avoids most second reads. */
const READ_AHEAD = 2;
/** Each read may return a value of the largest size. */
const PARALLEL_READS = 16;

/**
 * Works out how many of the first free keys of a range each shard has. It only reads.
 * @returns every shard that has a free key, in the order of the keys that are left on them;
 *   undefined if an overdue transaction has locked what comes first
 */
async function planTake(
  coordinator: Coordinator,
  { range, limit, maxBytes, stopsAtLock = false }: ShardTake,
  { layout, shards }: Reach,
): Promise<readonly TakeShare[] | undefined> {
  const partOf = (all: number): number => Math.ceil((READ_AHEAD * all) / shards.length);
  const page = { maxKeys: partOf(limit), maxBytes: partOf(maxBytes), keysOnly: false };
  const fill = async (source: Source): Promise<Source> => {
    if (source.entries.length > 0 || source.unread === undefined) return source;
    const size = { ...page, freeOnly: true, stopsAtLock };
    const { shard, unread } = source;
    const read = await coordinator.read(shard, layout.generationOf(shard), unread, size);
    const last = read.entries.at(-1);
    // Views would keep the values in memory, of which only the sizes are needed.
    source.entries = read.entries.map((one) => ({
      key: Buffer.from(one.key),
      bytes: takenBytes(one),
      isLock: one.revision === 0,
    }));
    source.unread =
      read.isMore && last !== undefined ? behind(range, Buffer.from(last.key)) : undefined;
    return source;
  };
  const sources: Source[] = [];
  for (let at = 0; at < shards.length; at += PARALLEL_READS) {
    const reads = shards
      .slice(at, at + PARALLEL_READS)
      .map((shard) => fill({ shard, entries: [], unread: range, limit: 0, bytes: 0 }));
    sources.push(...(await Promise.all(reads)).filter(({ entries }) => entries.length > 0));
    coordinator.deadline.memory?.reuse?.();
  }
  const byNextKey = ({ entries: [a] }: Source, { entries: [b] }: Source): number => {
    if (a === undefined || b === undefined) return Number(!a) - Number(!b);
    return Buffer.compare(a.key, b.key) * (range.reverse ? -1 : 1);
  };
  let count = 0;
  let roomBytes = maxBytes;
  while (count < limit) {
    const [source] = sources.sort(byNextKey);
    const entry = source?.entries[0];
    // If the very first entry is too large, no shard gets a share, and its shard is asked first.
    if (source === undefined || entry === undefined || entry.bytes > roomBytes) break;
    // Behind a lock, it is not known which key comes next.
    if (entry.isLock && count === 0) return undefined;
    if (entry.isLock) break;
    source.entries.shift();
    source.limit += 1;
    source.bytes += entry.bytes;
    roomBytes -= entry.bytes;
    count += 1;
    if (count < limit) await fill(source);
  }
  // Under contention a shard gives other entries than were read, so the spare room is shared out.
  const spareBytes = Math.floor(roomBytes / Math.max(1, count));
  return sources.sort(byNextKey).map((source) => ({
    shard: source.shard,
    limit: source.limit,
    maxBytes: source.bytes + source.limit * spareBytes,
  }));
}
