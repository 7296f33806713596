/**
 * The stored record of a shard's range of key hashes (*tokens*) and of its splits. A split *seals* the
 * shard against writes, gives the upper half of the range to a *child* shard, and later *trims*
 * (deletes) the keys outside the new range. A shard that never took part in a split has no such record.
 */

import {
  converted,
  decode,
  encode,
  type Layout,
  list,
  malformed,
  optional,
  sizedBytes,
  struct,
  text,
  type ValueOf,
  varint,
  versioned,
} from "../../model/layout.js";
import type { StoreReader } from "../store/shard-store.js";
import { LAYOUT_KEY } from "./system-keys.js";

/** A token or the end of the token space, in hexadecimal. */
export const TOKEN: Layout<bigint> = converted(
  text,
  (hex) => (/^[0-9a-f]{1,17}$/u.test(hex) ? BigInt(`0x${hex}`) : malformed("an invalid token")),
  (token) => token.toString(16),
);

const SEAL = struct({
  child: varint,
  /** The epoch of the map that began the split. */
  epoch: varint,
  /** The child's first token. */
  middle: TOKEN,
  /** The index, revision and time of the seal command. */
  index: varint,
  revision: varint,
  nowMs: varint,
});
export type Seal = ValueOf<typeof SEAL>;

const TRIM = struct({
  /** Records up to this store key have been examined. */
  cursor: sizedBytes,
  /** The number of users' keys that have been removed. */
  removed: varint,
});

const LAYOUT_FIELDS = struct({
  /** The number of the newest child, or 0. */
  generation: varint,
  /** The shard owns the tokens from `start` (inclusive) to `end` (exclusive). */
  start: TOKEN,
  end: TOKEN,
  /** The revision at which the shard was split off; 0 for an initial shard. */
  startRevision: varint,
  /**
   * The total log length of the shard's ancestors. Adding it to log indexes keeps sessions ordered
   * by last use across splits.
   */
  inheritedEntries: varint,
  /** The shard's time when its range last changed. */
  splitAtMs: varint,
  /** The shards that were split off, oldest first, each with the revision at which it starts. */
  children: list(struct({ shard: varint, revision: varint }), 2),
  seal: optional(SEAL),
  /** Present while the store may hold keys outside the range. */
  trim: optional(TRIM),
});
export type ReplicaLayout = ValueOf<typeof LAYOUT_FIELDS>;

const RECORD = versioned<ReplicaLayout>(1, "the shard's layout", LAYOUT_FIELDS);

export const UNTRIMMED = { cursor: new Uint8Array(0), removed: 0 } as const;

export function encodeLayout(layout: ReplicaLayout): Uint8Array {
  return encode(RECORD, layout, 128);
}

/** @throws MalformedBytes; Error for a version of a later release */
export function readLayout(store: Pick<StoreReader, "getSync">): ReplicaLayout | undefined {
  const bytes = store.getSync(LAYOUT_KEY);
  return bytes && decode(RECORD, Uint8Array.from(bytes));
}
