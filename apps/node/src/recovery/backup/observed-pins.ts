/**
 * Takes a backup's *pins*, the frozen store views that it reads, without writing to any log. This is
 * the fallback for disks that have no room for a cut's marks. It keeps transactions whole, but the
 * backup may contain a write and miss an earlier one on another shard.
 *
 * All shards are probed twice. If both rounds give the same last cross-shard commits and the second
 * finds nothing prepared, each of those transactions was decided before the second round began, so all
 * its parts are applied. A pin is then accepted only while its shard has that last commit. The start of
 * a split counts as a commit, so no pinned shard has given keys to a shard outside the backup.
 */

import type { ShardPin, ShardToPin } from "@titan/proto";
import { KvError } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import { replicaOf } from "../../routing/shard-access.js";
import { PREPARED_PREFIX } from "../../shard/state/system-keys.js";
import { lastCommitOf } from "../../shard/state/transaction-records.js";
import { type PinJob, pinFailure, pinOn, rankHolders, startOver } from "./pin-calls.js";
import type { ObservedRequest } from "./pin-request.js";
import { type PinSource, type PinSteps, pinShard } from "./shard-pin.js";

const CUT_LOST = "a transaction has committed while the shards' snapshots were taken";

/** @throws KvError `DISK_FULL` if transactions are in progress */
export async function pinObserved(job: PinJob): Promise<ShardPin[]> {
  const shards = job.view.map.shards.map(({ shard }) => shard);
  const round = (): Promise<ShardPin[]> =>
    Promise.all(shards.map((shard) => pinCurrent(job, { shard, probe: true })));
  const commits = (await round()).map(({ lastCommit = 0 }) => lastCommit);
  const busy = (await round()).find(
    ({ shard, hasPrepared, lastCommit }) => hasPrepared !== false || lastCommit !== commits[shard],
  );
  if (busy !== undefined) {
    const message = `the disks are too full for a snapshot, and shard ${busy.shard} has an unfinished transaction`;
    throw new KvError({ code: "DISK_FULL", message });
  }
  const pin = async (shard: number): Promise<ShardPin> => {
    const wanted = { shard, lastCommit: commits[shard], shardCount: shards.length };
    return { ...(await pinCurrent(job, wanted)), unrecorded: true };
  };
  return Promise.all(shards.map(pin));
}

/**
 * Pins one replica of a shard. Any replica will do, because it first catches up with its leader's
 * commits.
 */
async function pinCurrent(job: PinJob, wanted: ShardToPin): Promise<ShardPin> {
  const nodes = rankHolders(job.view, wanted.shard, job.request.avoidNode);
  const scope = { timeoutMs: job.deadline.scope().timeoutMs / (nodes.length + 1) };
  const errors: KvError[] = [];
  for (const node of nodes) {
    try {
      return await pinOn(job, node, wanted, scope);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      errors.push(error);
    }
  }
  throw pinFailure(wanted.shard, errors);
}

export function observedSteps(request: ObservedRequest): PinSteps {
  return {
    canReuse: (pin) => pin.cut === undefined && (pin.lastCommit ?? 0) === request.lastCommit,
    take: (source, scope) => pinShard(source, request, { type: "linearizable" }, scope),
    describe({ lastCommit }) {
      if (lastCommit !== request.lastCommit) throw startOver(CUT_LOST);
      return { lastCommit: lastCommit || undefined };
    },
  };
}

/** Reports the state of a shard, and keeps no snapshot. */
export async function probeShard(
  source: PinSource,
  shard: number,
  scope: RequestScope,
): Promise<ShardPin> {
  const pinned = await replicaOf(source, shard).pin({ type: "linearizable" }, scope);
  using view = pinned.view;
  const [prepared] = view.keysSync({ prefix: PREPARED_PREFIX });
  const state = { lastCommit: lastCommitOf(view), hasPrepared: prepared !== undefined };
  return { shard, node: source.self, revision: 0, pinnedAtMs: 0, keys: 0, ...state };
}
