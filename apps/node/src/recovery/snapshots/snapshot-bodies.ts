/** The peer calls on snapshots, and their bodies (docs/formats/peer-calls.md). */

import {
  flag,
  list,
  sizedBytes,
  struct,
  text,
  union,
  type ValueOf,
  varint,
} from "../../model/layout.js";
import { BYTES, counted, EMPTY_BODY, peerCall } from "../../peer/peer-call.js";
import { GROUP_ANSWER } from "../../routing/group-bodies.js";
import { decodeReadEntries, encodeReadEntries } from "../../routing/peer-bodies.js";
import { KEYSPACE, RANGE } from "../../shard/commands/fields.js";
import { SHARD_CUT } from "../../shard/cut/cut-types.js";

const SNAPSHOT_LEASE_CALL = struct({
  id: sizedBytes,
  /** The client whose snapshot limit the lease counts against. */
  owner: text,
  forBackup: flag,
  /** The node's shards of a new cut, or the snapshot whose cut is shared. */
  source: union(
    [
      [1, { type: "cut", id: text, shards: list(SHARD_CUT, 3) }],
      [2, { type: "snapshot", id: sizedBytes }],
    ],
    (type) => `unknown snapshot source ${type}`,
  ),
});
export type SnapshotLeaseCall = ValueOf<typeof SNAPSHOT_LEASE_CALL>;

const SNAPSHOT_LEASE_ANSWER = struct({
  held: list(struct({ shard: varint, revision: varint }), 2),
  /** Whether more shards may be held soon. */
  isPending: flag,
});
export type SnapshotLeaseAnswer = ValueOf<typeof SNAPSHOT_LEASE_ANSWER>;

/**
 * A request to read keys. The response has the format of the peer call `read`, with the entries of
 * the first keys.
 */
const KEYS_CALL = struct({
  id: sizedBytes,
  keyspace: KEYSPACE,
  keys: list(struct({ shard: varint, key: sizedBytes }), 2),
  maxBytes: varint,
  keysOnly: flag,
});
export type KeysCall = ValueOf<typeof KEYS_CALL>;

/**
 * A request to scan. The response has the format of the peer call `scanGroup`, with one page across
 * all requested shards.
 */
const PAGE_CALL = struct({
  id: sizedBytes,
  shards: list(varint, 1),
  range: RANGE,
  page: struct({ maxKeys: varint, maxBytes: varint, keysOnly: flag }),
});
export type PageCall = ValueOf<typeof PAGE_CALL>;

const ENTRIES = counted({ encode: encodeReadEntries, decode: decodeReadEntries });

export const LEASE_SNAPSHOT = peerCall(
  50,
  "holdSnapshot",
  "plain",
  SNAPSHOT_LEASE_CALL,
  SNAPSHOT_LEASE_ANSWER,
);
export const RENEW_SNAPSHOT = peerCall(51, "renewSnapshot", "plain", BYTES, EMPTY_BODY);
export const RELEASE_SNAPSHOT = peerCall(52, "releaseSnapshot", "plain", BYTES, EMPTY_BODY);
export const READ_SNAPSHOT = peerCall(53, "readSnapshot", "monitored", KEYS_CALL, ENTRIES);
export const SCAN_SNAPSHOT = peerCall(54, "scanSnapshot", "monitored", PAGE_CALL, GROUP_ANSWER);
