/**
 * Computes *footprints*: the keys and ranges that a command or read uses, and whether it writes them.
 * They are compared with the locks of prepared transactions.
 */

import type { TxnOperation } from "../../model/kv/requests.js";
import type { ShardRange } from "../shard-replica.js";
import { type Footprint, joinSpans, lockName, spanOf } from "../state/lock-index.js";
import type { Part } from "../transaction-types.js";
import type { CommandBody } from "./command-codec.js";

/** @returns undefined for a command that no lock delays */
export function footprintOf(body: CommandBody): Footprint | undefined {
  if ("key" in body) return keysFootprint(body.keyspace, [body.key], true);
  if ("compares" in body) return partFootprint(body);
  if ("range" in body) return rangeFootprint(body.range, true);
  if (!("operations" in body)) return undefined;
  const keys = body.operations.map(({ key }) => key);
  return keysFootprint(body.keyspace, keys, true);
}

export function keysFootprint(
  keyspace: number,
  given: readonly Uint8Array[],
  isWritten: boolean,
): Footprint {
  const keys = new Map<string, boolean>();
  for (const key of given) keys.set(lockName(keyspace, key), isWritten);
  return { keys, spans: [], writesSpans: false };
}

export function rangeFootprint(range: ShardRange, writesSpans: boolean): Footprint {
  return { keys: new Map(), spans: [spanOf(range)], writesSpans };
}

/**
 * Returns the footprint of one shard's part of a transaction. The writes of both branches count,
 * since it is not yet known which will run.
 */
export function partFootprint(part: Omit<Part, "ranges"> & Partial<Part>): Footprint {
  const { keyspace, ranges = [] } = part;
  const keys = new Map<string, boolean>();
  for (const { key } of part.compares) keys.set(lockName(keyspace, key), false);
  const addStep = ({ type, key }: TxnOperation): void => {
    const name = lockName(keyspace, key);
    keys.set(name, type !== "get" || keys.get(name) === true);
  };
  part.then.forEach(addStep);
  part.otherwise.forEach(addStep);
  const spans = ranges.map(({ from, to }) =>
    spanOf({ keyspace, from, to, afterFrom: false, reverse: false }),
  );
  return { keys, spans: spans.length === 0 ? spans : joinSpans(spans), writesSpans: false };
}
