import { checkPositive } from "@titan/kv-common";

export interface KeydirOptions {
  /**
   * Keep an order over keys, for scans. Without it about 6 bytes per key, a third of the time of
   * inserting a fresh key and half of a deletion's are saved, and `cursor` throws. @default true
   */
  readonly ordered?: boolean;
  /**
   * Most bytes to allocate, 4 MiB or more. A load that would need more throws `BITCASK_INDEX_FULL`;
   * before writes, `Keydir.hasRoomFor` is to be asked. @default Infinity
   */
  readonly maxBytes?: number;
  /**
   * Most old versions kept for open snapshots (each about 50 bytes). Beyond it the oldest snapshots
   * are given up: reading through them throws `BITCASK_SNAPSHOT_GONE`. One snapshot needs no more
   * than there are keys. @default 1_048_576, or two for each key when that is more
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
