/** Chooses the nodes that serve a read of a snapshot, and turns to other replicas when one fails. */

import { addTo } from "../../model/collections.js";
import { toKvError } from "../../model/kv/engine-failure.js";
import type { KvError, KvErrorCode } from "../../model/kv/kv-error.js";
import { affects, isSnapshotLost, snapshotLost } from "../../model/kv/snapshot-id.js";
import { holdersOf } from "../../model/map/cluster-map.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import { firstReadMs } from "../../routing/attempts.js";
import type { ClusterView } from "../../routing/shard-routes.js";

/** The shards that each node is asked for. */
export type Plan = ReadonlyMap<number, readonly number[]>;

/** Runs one node's part of an attempt, and attributes any failure to that node. */
export type OnNode = <Result>(
  node: number,
  work: (scope: RequestScope) => Result | Promise<Result>,
) => Promise<Result>;

/** After one of these errors, the same replica may succeed a moment later. */
const TRANSIENT: ReadonlySet<KvErrorCode> = new Set([
  "PEER_UNREACHABLE",
  "TIMED_OUT",
  "NOT_LEADER",
  "NOT_SERVING",
]);
const BROKEN: ReadonlySet<KvErrorCode> = new Set(["STORE_FAILED", "READ_FAILED", "CORRUPT"]);
const PAUSE_MS = 50;
const SYNC_MS = 1_000;

interface FailoverDeps {
  readonly view: ClusterView;
  readonly clock: Timers;
}

type Attempt<Result> = (plan: Plan, onNode: OnNode) => Promise<Result>;

/** Repeats `attempt` with other replicas until it succeeds, or a shard has none left. */
export function withFailover<Result>(
  deps: FailoverDeps,
  shards: readonly number[],
  scope: RequestScope,
  attempt: Attempt<Result>,
): Promise<Result> {
  return failoverOf(deps, shards, scope)(attempt);
}

/** As {@link withFailover}, for a read of several steps. Each avoids the replicas that have failed. */
export function failoverOf(
  { view, clock }: FailoverDeps,
  shards: readonly number[],
  scope: RequestScope,
): <Result>(attempt: Attempt<Result>) => Promise<Result> {
  const deadline = new Deadline(clock, scope);
  const failures = new Map<number, KvError[]>();
  const failureOf = (node: number, shard: number): KvError | undefined =>
    failures.get(node)?.find((error) => affects(error, shard));
  const blamed = new Set<unknown>();
  // Give up on a silent peer quickly, unless all have been tried.
  let maxWaitMs = firstReadMs(view);
  let hasSyncedMap = false;
  const onNode: OnNode = async (node, work) => {
    try {
      return await work(deadline.scope(node === view.nodeNumber ? Infinity : maxWaitMs));
    } catch (error) {
      const known = toKvError(error);
      if (known && (isSnapshotLost(known) || TRANSIENT.has(known.code) || BROKEN.has(known.code))) {
        addTo(failures, node, known);
        blamed.add(error);
      }
      throw error;
    }
  };
  return async (attempt) => {
    for (;;) {
      const plan = planReads(view, shards, (node, shard) => failureOf(node, shard) === undefined);
      if (typeof plan !== "number") {
        try {
          return await attempt(plan, onNode);
        } catch (error) {
          if (!blamed.has(error)) throw error;
          if (deadline.leftMs <= 0) throw deadline.timedOut("no replica served the snapshot");
          continue;
        }
      }
      const errors = holdersIn(view, plan).flatMap((node) => failureOf(node, plan) ?? []);
      const transient = errors.find(({ code }) => TRANSIENT.has(code));
      if (transient === undefined && !hasSyncedMap) {
        hasSyncedMap = true;
        await catchUp(view, deadline.leftMs / 2);
        continue;
      }
      if (transient === undefined) {
        const error = errors.find(({ code }) => BROKEN.has(code)) ?? errors[0];
        throw error ?? snapshotLost(`the cluster has no shard ${plan}`);
      }
      if (!(await deadline.pause(PAUSE_MS))) throw transient;
      maxWaitMs *= 2;
      for (const [node, all] of failures) {
        const lasting = all.filter(({ code }) => !TRANSIENT.has(code));
        failures.set(node, lasting);
      }
    }
  };
}

/** Refreshes the map before a snapshot is reported lost: an old map may lack replicas that have it. */
export async function catchUp(view: ClusterView, timeoutMs: number): Promise<void> {
  await view.syncMap?.({ timeoutMs: Math.min(timeoutMs, SYNC_MS) }).catch(() => undefined);
}

export function holdersIn({ map }: ClusterView, shard: number): readonly number[] {
  const place = map.shards[shard];
  return place === undefined ? [] : holdersOf(place);
}

/**
 * Assigns each shard to a node. It prefers this node, then reachable nodes, and among those the
 * ones already in the plan.
 * @returns the plan, or the number of a shard that no node can serve
 */
function planReads(
  view: ClusterView,
  shards: readonly number[],
  canServe: (node: number, shard: number) => boolean,
): Plan | number {
  const plan = new Map<number, number[]>();
  const rankOf = (node: number): number => {
    if (node === view.nodeNumber) return 0;
    if (!view.peers.isReachable(node)) return 3;
    return plan.has(node) ? 1 : 2;
  };
  for (const shard of shards) {
    const nodes = holdersIn(view, shard).filter((node) => canServe(node, shard));
    const [best] = nodes.sort((a, b) => rankOf(a) - rankOf(b));
    if (best === undefined) return shard;
    addTo(plan, best, shard);
  }
  return plan;
}
