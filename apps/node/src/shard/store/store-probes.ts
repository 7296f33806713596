/** Answers the probes of a selection (see `selection.ts` in kv-common) on any reader of a store. */

import { Buffer } from "node:buffer";
import { type Probed, probeNames } from "@titan/kv-common";
import { toMapKey } from "../../model/kv/keyspace.js";
import type { KeyRange, StoreChange, StoreProbe, StoreReader } from "./shard-store.js";

/** @returns undefined if the answer would block for long */
export function probeStore(
  store: StoreReader,
  probe: StoreProbe,
  reverse: boolean,
): Probed | undefined {
  return store.probe ? store.probe(probe, reverse) : probeByListing(store, probe, reverse);
}

export function probeByListing(store: StoreReader, probe: StoreProbe, reverse: boolean): Probed {
  const keys = Iterator.from(store.keysSync(rangeOfProbe(probe, reverse)));
  return probeNames(keys.map(toMapKey), probe);
}

export function rangeOfProbe({ head, from, to }: StoreProbe, reverse: boolean): KeyRange {
  return { gte: Buffer.from(head + from, "latin1"), lt: Buffer.from(head + to, "latin1"), reverse };
}

/**
 * Probes `base` as if it had `changes`, by probing the stretches between them.
 * @param changes those within the probe's range, in the direction of the scan
 */
export function probeWithChanges(
  base: StoreReader,
  changes: readonly StoreChange[],
  probe: StoreProbe,
  reverse: boolean,
): Probed | undefined {
  const { head, limit, passes } = probe;
  if (changes.length === 0) return probeStore(base, probe, reverse);
  const tails: string[] = [];
  let { from, to } = probe;
  let count = 0;
  for (const change of [...changes, undefined]) {
    const tail = change && toMapKey(change.key).slice(head.length);
    const before = tail === undefined ? {} : reverse ? { from: `${tail}\0` } : { to: tail };
    const stretch = { head, from, to, ...before, limit: limit - count, passes };
    const stored = probeStore(base, stretch, reverse);
    if (stored === undefined) return undefined;
    count += stored.count;
    tails.push(...stored.tails);
    if (count === limit || tail === undefined) break;
    if (change?.value !== undefined && (++count === limit || !passes)) tails.push(tail);
    if (count === limit) break;
    if (reverse) to = tail;
    else from = `${tail}\0`;
  }
  return { count, tails };
}
