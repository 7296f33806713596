/**
 * Repeats the work that a shard has refused because it has split. A request fails with `WRONG_SHARD`
 * only once this node's map has the split, so each repetition plans with more shards than the last.
 */

import { KvError } from "../model/kv/kv-error.js";
import { layoutOf, type ShardLayout } from "../model/map/shard-layout.js";
import { Deadline, type RequestScope } from "../model/request-scope.js";
import { isWrongShard } from "../shard/replica-errors.js";
import { type RoutingDeps, withUnknownOutcome } from "./attempts.js";

export type ReplanDeps = Pick<RoutingDeps, "view" | "clock">;

const MAP_POLL_MS = 20;

/**
 * Runs `work` with the newest shard layout, and again after each split. If any attempt may have
 * been applied, an error has the outcome "unknown".
 */
export async function replanning<Result>(
  { view, clock }: ReplanDeps,
  scope: RequestScope,
  work: (layout: ShardLayout, scope: RequestScope) => Promise<Result>,
): Promise<Result> {
  const startedMs = clock.monotonicMs();
  let mayBeApplied = false;
  for (let left = scope; ; left = new Deadline(clock, scope, startedMs).scope()) {
    try {
      return await work(layoutOf(view.map), left);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (!isWrongShard(error)) throw mayBeApplied ? withUnknownOutcome(error) : error;
      mayBeApplied ||= error.outcome === "unknown";
    }
  }
}

/** The result of the work on one shard. `done` has settled. */
export interface ShardWork<Answer> {
  readonly shard: number;
  readonly done: Promise<Answer>;
}

/** @returns undefined if there is nothing to do on this shard */
type Work<Answer> = (
  shard: number,
  layout: ShardLayout,
  scope: RequestScope,
) => Promise<Answer> | undefined;

/**
 * Runs `work` on the given shards in parallel. If a shard has split, `work` runs again on the
 * shards that now own its keys. It never rejects.
 */
export function onShards<Answer>(
  { view, clock }: ReplanDeps,
  { layout, shards }: { readonly layout: ShardLayout; readonly shards: Iterable<number> },
  scope: RequestScope,
  work: Work<Answer>,
): Promise<ShardWork<Answer>[]> {
  const deadline = new Deadline(clock, scope);
  const run = async (
    shard: number,
    planned: ShardLayout,
    mayBeApplied: boolean,
  ): Promise<ShardWork<Answer>[]> => {
    const done = work(shard, planned, planned === layout ? scope : deadline.scope())?.catch(
      (error: unknown) => {
        throw mayBeApplied && error instanceof KvError ? withUnknownOutcome(error) : error;
      },
    );
    if (done === undefined) return [];
    try {
      await done;
    } catch (error) {
      if (!isWrongShard(error)) return [{ shard, done }];
      const newer = layoutOf(view.map);
      const owners = [shard, ...newer.descendantsOf(shard, planned.generationOf(shard))];
      const isUnknown = error.outcome === "unknown";
      return (await Promise.all(owners.map((owner) => run(owner, newer, isUnknown)))).flat();
    }
    return [{ shard, done }];
  };
  return Promise.all([...shards].map((shard) => run(shard, layout, false))).then((all) =>
    all.flat(),
  );
}

/**
 * Waits until this node's map has at least `count` shards, the number that an earlier call with the
 * same write ID has used.
 * @throws KvError with an unknown outcome
 */
export async function awaitShardCount(
  view: ReplanDeps["view"],
  count: number,
  deadline: Deadline,
): Promise<void> {
  while (view.map.shards.length < count) {
    if (await deadline.pause(MAP_POLL_MS)) continue;
    throw withUnknownOutcome(deadline.timedOut("this node did not receive the newest cluster map"));
  }
}
