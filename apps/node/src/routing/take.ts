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
 * A plan outlives splits: the shards that now own the tokens of a planned one take its place. They
 * are asked in token order, so a retry never asks a new shard before one that has answered already.
 *
 * A *take* returns the first *free* keys of a range. It either removes them or puts them on *hold*,
 * which makes them unavailable to other takes for a time.
 */

import { toMapKey } from "../model/kv/keyspace.js";
import { heldBytes } from "../model/kv/limits.js";
import { layoutAt, layoutOf, type ShardLayout } from "../model/map/shard-layout.js";
import type { ShardTake, TakeResult, TakeShare } from "../shard/commands/range-commands.js";
import { lockTimeout } from "../shard/replica-errors.js";
import { withUnknownOutcome } from "./attempts.js";
import { type Coordinator, settle } from "./coordinator.js";
import type { MergedEntry } from "./merged-scan.js";
import { refusalByShards } from "./named-ids.js";
import { awaitShardCount, type ReplanDeps, replanning } from "./replan.js";
import { planTake } from "./take-plan.js";

interface Plan {
  readonly plan: readonly TakeShare[];
  /** Whether an earlier attempt with the same write ID may have followed this plan. */
  readonly isRepeated: boolean;
  /** The shard layout for which the plan was made. */
  readonly layout: ShardLayout;
}

/** The shards that can hold keys of the range. */
interface Reach extends ReplanDeps {
  readonly layout: ShardLayout;
  readonly shards: readonly number[];
}

/**
 * The share phase gets this fraction of the time, so that a partial answer can still reach the
 * caller.
 */
const SHARE_OF_TIME = 0.8;
const LOCK_POLL_MS = 100;
/**
 * A pseudo shard number. A plan made after a split ends with a share for it, whose `maxBytes` holds
 * the shard count.
 */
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
    const entries = await takeShares(coordinator.phase(SHARE_OF_TIME), take, planned, reach);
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

function ownersOf(shard: number, before: ShardLayout, now: ShardLayout): number[] {
  const owners = [shard, ...now.descendantsOf(shard, before.generationOf(shard))];
  return owners.sort((a, b) => now.positionOf(a) - now.positionOf(b));
}

async function agreeOnPlan(coordinator: Coordinator, take: ShardTake, reach: Reach): Promise<Plan> {
  const { view, layout, shards } = reach;
  const { count, foundingCount } = layout;
  let plan = await planTake(coordinator, take, layout, shards);
  while (plan === undefined) {
    if (coordinator.deadline.leftMs < 3 * LOCK_POLL_MS) throw lockTimeout();
    await coordinator.deadline.pause(LOCK_POLL_MS);
    plan = await planTake(coordinator, take, layout, shards);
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

async function takeShares(
  coordinator: Coordinator,
  take: ShardTake,
  { plan, isRepeated, layout }: Plan,
  deps: ReplanDeps,
) {
  // Collect the entries by key, since after a split both halves repeat the entries that were taken
  // before it.
  const shares = plan
    .filter(({ limit }) => limit > 0)
    .map((share) => ({ ...share, taken: new Map<string, MergedEntry>() }));
  const shards = shares.map(({ shard }) => shard);
  const refusal =
    take.holdMs === 0 ? refusalByShards(deps.view, shards, coordinator.writeId) : undefined;
  if (refusal !== undefined) throw isRepeated ? withUnknownOutcome(refusal) : refusal;
  const { failures } = await settle(
    shares.map(({ shard, limit, maxBytes, taken }) =>
      takeShare(
        coordinator,
        { ...take, phase: "share", limit, maxBytes },
        { shard, layout, taken },
        deps,
      ),
    ),
  );
  const entries = shares.flatMap(({ taken }) => [...taken.values()]);
  const [failure] = failures;
  if (entries.length === 0 && failure !== undefined)
    throw isRepeated ? withUnknownOutcome(failure) : failure;
  // A partial answer must not hide removed entries. Holds expire on their own.
  const doubtful = failures.find((one) => isRepeated || coordinator.mayStillApply(one));
  if (take.holdMs === 0 && doubtful !== undefined) throw withUnknownOutcome(doubtful);
  const direction = take.range.reverse ? -1 : 1;
  return entries.sort((a, b) => Buffer.compare(a.key, b.key) * direction);
}

/**
 * If the planned shard has split, its share is divided among the new owners of its tokens.
 * `taken` keeps the entries of one owner even if the next fails.
 */
function takeShare(
  coordinator: Coordinator,
  share: ShardTake,
  planned: {
    readonly shard: number;
    readonly layout: ShardLayout;
    readonly taken: Map<string, MergedEntry>;
  },
  deps: ReplanDeps,
): Promise<void> {
  const { taken } = planned;
  const run = async (layout: ShardLayout): Promise<void> => {
    const owners = ownersOf(planned.shard, planned.layout, layout);
    const parts =
      owners.length === 1
        ? [{ shard: planned.shard, limit: share.limit }]
        : await planTake(coordinator, restOf(share, taken), layout, owners);
    for (const shard of owners) {
      const rest = restOf(share, taken);
      // Ask even a shard whose limit is 0, since it may have an earlier answer to repeat.
      const limit = Math.min(rest.limit, parts?.find((one) => one.shard === shard)?.limit ?? 0);
      for (const entry of entriesOf(await takeFrom(coordinator, shard, { ...rest, limit }, layout)))
        taken.set(toMapKey(entry.key), entry);
    }
  };
  return replanning(deps, coordinator.deadline.scope(), run);
}

function restOf(share: ShardTake, taken: ReadonlyMap<string, MergedEntry>): ShardTake {
  let { maxBytes } = share;
  for (const entry of taken.values()) maxBytes -= heldBytes(entry);
  return {
    ...share,
    limit: Math.max(0, share.limit - taken.size),
    maxBytes: Math.max(0, maxBytes),
  };
}

/** Proposes a take, and repeats it while it uses up its work limit on expired keys alone. */
async function takeFrom(
  coordinator: Coordinator,
  shard: number,
  take: ShardTake,
  layout: ShardLayout,
) {
  while (coordinator.deadline.leftMs > 0) {
    const result = await coordinator.propose(shard, take, layout.generationOf(shard));
    if (!result.isUnfinished) return result;
  }
  throw coordinator.deadline.timedOut(`nothing was taken from shard ${shard}`);
}

function entriesOf({ entries, nowMs }: TakeResult): MergedEntry[] {
  return entries.map((entry) => ({ ...entry, nowMs }));
}
