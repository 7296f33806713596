import { checkPositive } from "@titan/kv-common";

export interface KeydirOptions {
  /**
   * Whether to keep the keys in order, for scans. Turning it off saves about 6 bytes per key, a
   * third of an insert's time and half of a deletion's, but `cursor` then throws. @default true
   */
  readonly ordered?: boolean;
  /**
   * The most bytes to allocate, at least 4 MiB. A load that needs more throws `BITCASK_INDEX_FULL`.
   * Writers must check `Keydir.hasRoomFor` first. @default Infinity
   */
  readonly maxBytes?: number;
  /**
   * The most old versions to keep for open snapshots, at about 50 bytes each. Beyond that, the
   * oldest snapshots are evicted, and reading them throws `BITCASK_SNAPSHOT_GONE`. One snapshot
   * needs at most one version per key. @default 1_048_576, or two for each key if that is more
   */
  readonly maxVersions?: number;
  /** Most snapshots open at once, those of cursors included. @default 4096 */
  readonly maxSnapshots?: number;
}

const LEAST_VERSIONS = 1_048_576;
const VERSIONS_PER_KEY = 2;

export interface ResolvedKeydirOptions extends Omit<Required<KeydirOptions>, "maxVersions"> {
  /** @param keys the keys in the tables, including deleted ones that a snapshot sees */
  readonly maxVersions: (keys: number) => number;
}

const DEFAULTS = {
  ordered: true,
  maxBytes: Number.POSITIVE_INFINITY,
  maxSnapshots: 4096,
};
const MIN_BYTES = 4 * 1024 * 1024;

/** @throws RangeError on a value out of range */
export function resolveKeydirOptions(options: KeydirOptions): ResolvedKeydirOptions {
  const resolved = { ...DEFAULTS, ...options };
  const { maxVersions } = options;
  if (!(resolved.maxBytes >= MIN_BYTES)) {
    throw new RangeError(`maxBytes must be at least ${MIN_BYTES}, not ${resolved.maxBytes}`);
  }
  checkPositive(maxVersions, "maxVersions");
  checkPositive(resolved.maxSnapshots, "maxSnapshots");
  return {
    ...resolved,
    maxVersions: (keys) => maxVersions ?? Math.max(LEAST_VERSIONS, VERSIONS_PER_KEY * keys),
  };
}
