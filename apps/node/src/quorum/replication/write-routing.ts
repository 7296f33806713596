/**
 * Routes a quorum write to one of the key's replicas (*holders*), which coordinates it and assigns its
 * version. Only one holder is asked, because a second version of the same write could revive the value
 * after a delete. This node coordinates if it is a writable holder. Otherwise, the first writable
 * holder to answer a probe does, which avoids slow nodes.
 */

import { KvError } from "../../model/kv/kv-error.js";
import {
  converted,
  flag,
  type Layout,
  list,
  optional,
  sizedBytes,
  struct,
  varint,
} from "../../model/layout.js";
import type { QuorumLevel } from "../../model/map/cluster-map.js";
import { Deadline } from "../../model/request-scope.js";
import { lenient } from "../../peer/peer-call.js";
import { fencedCall, isStaleEpoch } from "./epochs.js";
import type { QuorumParts } from "./quorum-parts.js";
import { type QuorumWrite, type WriteResult, writeQuorum } from "./quorum-writes.js";
import { RECORD, VALUE, VECTOR } from "./record-codec.js";
import { checkRecordSize } from "./replica-calls.js";
import { acrossEpochs, Tally } from "./tally.js";

const NAMED_LEVELS = ["quorum", "all"] as const;
const LEVEL = converted<number, QuorumLevel>(
  varint,
  (code) => NAMED_LEVELS[code] ?? code - 1,
  (level) => (typeof level === "number" ? level + 1 : NAMED_LEVELS.indexOf(level)),
);
export const WRITE_REQUEST: Layout<QuorumWrite> = struct({
  storeKey: sizedBytes,
  levels: struct({ r: LEVEL, w: LEVEL, sloppy: flag }),
  seen: optional(VECTOR),
  values: list(VALUE, 4),
});
const WRITE_RESULT = lenient(struct({ existed: flag, record: RECORD }));
const QUORUM_WRITE = fencedCall(63, "quorumWrite", lenient(WRITE_REQUEST), WRITE_RESULT);
const QUORUM_RESTORE = fencedCall(65, "quorumRestore", lenient(WRITE_REQUEST), WRITE_RESULT);

export function routeWrite(
  parts: QuorumParts,
  request: QuorumWrite,
  deadline: Deadline,
): Promise<WriteResult> {
  const { epochs, local, placement, self } = parts;
  if (placement.of(request.storeKey).holders.includes(self) && local.isWritable) {
    return writeQuorum(parts, request, deadline);
  }
  return acrossEpochs(deadline, async () => {
    const epoch = request.admittedAt ?? epochs.current;
    const method = request.admittedAt === undefined ? QUORUM_WRITE : QUORUM_RESTORE;
    const holder = await chooseHolder(parts, placement.of(request.storeKey).holders, deadline);
    return await epochs.call(holder, method, epoch, request, deadline.scope());
  });
}

export function serveWrites(parts: QuorumParts): void {
  for (const method of [QUORUM_WRITE, QUORUM_RESTORE]) {
    parts.epochs.serve(
      method,
      async (sent, scope, epoch) => {
        const request = method === QUORUM_WRITE ? sent : { ...sent, admittedAt: epoch };
        const result = await writeQuorum(parts, request, new Deadline(parts.clock, scope));
        checkRecordSize(result.record, "unknown");
        return result;
      },
      ({ storeKey }) => [storeKey],
    );
  }
}

/**
 * Returns the first holder that reports being writable. If none does, it returns any that responded:
 * that holder may have recovered, and otherwise fails the write with the specific error.
 */
async function chooseHolder(
  { calls, clock, epochs, peers }: QuorumParts,
  holders: readonly number[],
  deadline: Deadline,
): Promise<number> {
  const asked = holders.filter((node) => calls.isReachable(node));
  const tally = new Tally([{ nodes: holders, count: 1 }], asked, clock, deadline.leftMs);
  const writable: number[] = [];
  const others: number[] = [];
  for (const node of asked) {
    peers.probe(node, epochs.current).then(
      (isWritable) => {
        (isWritable ? writable : others).push(node);
        if (isWritable) tally.succeed(node);
        else tally.fail(node, undefined);
      },
      (error: unknown) => tally.fail(node, error),
    );
  }
  await tally.done.catch((error: unknown) => {
    const hasTimedOut = error instanceof KvError && error.code === "TIMED_OUT";
    if (others.length === 0 || hasTimedOut || isStaleEpoch(error)) throw error;
  });
  return (writable[0] ?? others[0]) as number;
}
