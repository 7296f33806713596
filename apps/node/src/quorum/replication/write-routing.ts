/**
 * Takes a write to a holder that can assign its dot. A write is sent to only one, since a second dot
 * could revive it after a delete. To avoid a slow holder, it goes to the first that answers a probe.
 */

import { KvError } from "../../model/kv/kv-error.js";
import {
  converted,
  decodeStart,
  encode,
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
import { isStaleEpoch } from "./epochs.js";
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
const WRITE_RESULT = struct({ existed: flag, record: RECORD });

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
    const method = request.admittedAt === undefined ? "quorumWrite" : "quorumRestore";
    const holder = await chooseHolder(parts, placement.of(request.storeKey).holders, deadline);
    const body = encode(WRITE_REQUEST, request);
    const response = await epochs.call(holder, method, epoch, body, deadline.limits());
    return decodeStart(WRITE_RESULT, response);
  });
}

export function serveWrites(parts: QuorumParts): void {
  for (const method of ["quorumWrite", "quorumRestore"] as const) {
    parts.epochs.serve(
      method,
      async (_from, body, scope, epoch) => {
        const sent = decodeStart(WRITE_REQUEST, body);
        const request = method === "quorumWrite" ? sent : { ...sent, admittedAt: epoch };
        const result = await writeQuorum(parts, request, new Deadline(parts.clock, scope));
        checkRecordSize(result.record, "unknown");
        return encode(WRITE_RESULT, result);
      },
      (body) => [decodeStart(WRITE_REQUEST, body).storeKey],
    );
  }
}

/** If no holder is writable, any is chosen: it may have recovered, and otherwise reports why not. */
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
