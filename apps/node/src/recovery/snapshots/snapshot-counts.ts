/**
 * Counts a range of a snapshot in steps. In a step, the nodes work in parallel, and each goes through
 * its shards until it has done a bounded amount of work. The cursor has all the state of the count.
 */

import { isWithin } from "@titan/kv-common";
import { MalformedBytes } from "@titan/platform";
import type { SnapshotCount, SnapshotCountRequest } from "@titan/proto";
import { traced } from "../../model/call-trace.js";
import { invalidField, type KvError } from "../../model/kv/kv-error.js";
import {
  decode,
  encode,
  list,
  signed,
  sizedBytes,
  struct,
  type ValueOf,
  varint,
} from "../../model/layout.js";
import { checkScope, Deadline, type RequestScope } from "../../model/request-scope.js";
import { sleep, type Timers } from "../../model/waiting.js";
import { peerCall } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import { RANGE } from "../../shard/commands/fields.js";
import { COUNT_POSITION, COUNT_START, CountStep } from "../../shard/cut/cut-count.js";
import type { CutView } from "../../shard/cut/cut-view.js";
import type { ShardRange } from "../../shard/shard-replica.js";
import { withFailover } from "./failover.js";
import type { SnapshotLeases } from "./snapshot-leases.js";

const UNFINISHED = list(struct({ shard: varint, position: COUNT_POSITION }), 3);
/**
 * The format of both a node's answer and the client's cursor. `count` covers one step in an answer,
 * and all steps so far in a cursor.
 */
const PROGRESS = struct({ count: signed, unfinished: UNFINISHED });
type Progress = ValueOf<typeof PROGRESS>;

const COUNT_CALL = struct({
  id: sizedBytes,
  range: RANGE,
  maxWork: varint,
  unfinished: UNFINISHED,
});
const COUNT_SNAPSHOT = peerCall(49, "countSnapshot", "monitored", COUNT_CALL, PROGRESS);

const NOTHING = new Uint8Array(0);
/**
 * The minimum work per step, so that a count with a low limit still gets past empty shards and
 * expired keys.
 */
const MIN_WORK = 16_384;

export interface CountRequest extends SnapshotCountRequest {
  readonly id: Uint8Array;
  readonly range: ShardRange;
  /** About how many keys each node counts in this step. */
  readonly maxWork: number;
}

/** Registers the handler of the peer call. It must be called once, before the transport starts. */
export function serveCounts(
  peers: Pick<PeerCalls, "serve">,
  leases: SnapshotLeases,
  clock: Timers,
): void {
  peers.serve(COUNT_SNAPSHOT, async ({ id, range, maxWork, unfinished }, scope) => {
    const deadline = new Deadline(clock, scope);
    const pause = (): Promise<void> => sleep(clock, 0).then(() => checkScope(deadline.scope()));
    const step = new CountStep(range, maxWork, pause);
    const views = leases.views(
      id,
      unfinished.map(({ shard }) => shard),
    );
    const left: Progress["unfinished"][number][] = [];
    for (const [at, { shard, position }] of unfinished.entries()) {
      const next = step.isFull
        ? position
        : await traced(scope, "store.read", shard, (views[at] as CutView).count(step, position));
      if (next !== undefined) left.push({ shard, position: next });
    }
    return { count: step.count, unfinished: left };
  });
}

/**
 * Does the next step of a count.
 * @param shards those that can have keys of the range
 */
export async function countShards(
  deps: { readonly view: ClusterView; readonly clock: Timers },
  request: CountRequest,
  shards: readonly number[],
  scope: RequestScope,
): Promise<SnapshotCount> {
  const { id, range } = request;
  const limit = request.limit || Infinity;
  const before = progressOf(request, shards);
  const maxWork = Math.min(request.maxWork, Math.max(MIN_WORK, limit - before.count));
  const wanted = before.unfinished.map(({ shard }) => shard);
  const parts = await withFailover(deps, wanted, scope, (plan, onNode) => {
    const countOn = ([node, held]: readonly [number, readonly number[]]): Promise<Progress> => {
      const unfinished = before.unfinished.filter(({ shard }) => held.includes(shard));
      const call = { id, range, maxWork, unfinished };
      return onNode(node, (left) => deps.view.peers.call(node, COUNT_SNAPSHOT, call, left));
    };
    return Promise.all([...plan].map(countOn));
  });
  const count = parts.reduce((sum, part) => sum + part.count, before.count);
  const unfinished = parts.flatMap((part) => part.unfinished);
  if (!Number.isSafeInteger(count)) throw foreignCursor();
  if (count < limit && unfinished.length > 0)
    return { keys: 0, cursor: encode(PROGRESS, { count, unfinished }) };
  if (count < 0) throw foreignCursor();
  return { keys: Math.min(count, limit), cursor: NOTHING };
}

/** @throws KvError `FIELD_INVALID` */
function progressOf({ cursor, range }: CountRequest, shards: readonly number[]): Progress {
  if (cursor.length === 0)
    return { count: 0, unfinished: shards.map((shard) => ({ shard, position: COUNT_START })) };
  try {
    const progress = decode(PROGRESS, cursor);
    const unseen = new Set(shards);
    const isValid = progress.unfinished.every(
      ({ shard, position }) =>
        unseen.delete(shard) && (position.type !== "keys" || isWithin(range, position.after)),
    );
    if (isValid) return progress;
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
  }
  throw foreignCursor();
}

function foreignCursor(): KvError {
  return invalidField("count.cursor", "was not issued for this count");
}
