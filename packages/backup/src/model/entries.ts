/** An entry of a backup has one value or, in a quorum keyspace, a list of siblings. */

import type { KeyValue } from "@titan/proto";

/** The bytes of the key and of all its values. */
export function sizeOf({ key, value, versions }: KeyValue): number {
  const siblings = versions?.siblings.reduce((sum, one) => sum + one.value.length, 0);
  return key.length + (siblings ?? value.length);
}

/** Whether the values are in this backup and not in its base. Siblings always are. */
export function hasValues({ revision, versions }: KeyValue, sinceRevision: number): boolean {
  return revision > sinceRevision || versions !== undefined;
}

/** The entry to restore `ageMs` after the backup; undefined if all its values have expired. */
export function aged(entry: KeyValue, ageMs: number): KeyValue | undefined {
  const { key, value, ttlMs, versions } = entry;
  // A value that had expired but was not yet removed is saved with a TTL of one millisecond.
  const isLive = (leftMs: number | undefined) =>
    leftMs === undefined || leftMs > Math.max(1, ageMs);
  if (!isLive(ttlMs)) return undefined;
  if (versions === undefined) return { key, value, revision: 0, ttlMs: ttlMs && ttlMs - ageMs };
  const siblings = versions.siblings
    .filter((one) => isLive(one.ttlMs))
    .map((one) => ({ ...one, ttlMs: one.ttlMs && one.ttlMs - ageMs }));
  const count = siblings.length;
  return count === 0 ? undefined : { ...entry, versions: { count, siblings } };
}
