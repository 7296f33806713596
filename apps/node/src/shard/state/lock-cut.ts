/**
 * Shortens the range of a `take` call so that it ends before the first locked key. This lets the call
 * proceed when a lock is *overdue*: its transaction has been prepared for longer than expected.
 */

import type { TextSpan } from "@titan/kv-common";
import { KEYSPACE_PREFIX_BYTES } from "../../model/kv/keyspace.js";
import type { ShardRange } from "../shard-replica.js";
import { spanOf } from "./lock-index.js";
import type { PreparedTable } from "./prepared-table.js";

/** @returns undefined if no lock in the range is overdue, or if the shortened range would be empty */
export function beforeOverdueLock(
  prepared: PreparedTable,
  range: ShardRange,
  nowMs: number,
): ShardRange | undefined {
  const whole = spanOf(range);
  const parts = prepared.overlapping({ keys: new Map(), spans: [whole], writesSpans: true });
  if (!parts.some(({ atMs, patienceMs }) => atMs + patienceMs < nowMs)) return undefined;
  let { from, to } = whole;
  const exclude = (locked: TextSpan): void => {
    if (locked.to <= from || to <= locked.from) return;
    if (range.reverse) from = locked.to;
    else to = locked.from;
  };
  for (const { footprint } of parts) {
    for (const name of footprint.keys.keys()) exclude({ from: name, to: `${name}\0` });
    footprint.spans.forEach(exclude);
  }
  if (from >= to) return undefined;
  return range.reverse
    ? { ...range, from: keyOf(from), afterFrom: false }
    : { ...range, to: keyOf(to) };
}

function keyOf(name: string): Uint8Array {
  return Buffer.from(name.slice(KEYSPACE_PREFIX_BYTES), "latin1");
}
