/** The peer calls on snapshots, and their bodies (docs/formats/peer-calls.md). */

import {
  flag,
  type Layout,
  list,
  sizedBytes,
  struct,
  text,
  union,
  varint,
} from "../../model/layout.js";
import { BYTES, counted, EMPTY_BODY, peerCall } from "../../peer/peer-call.js";
import { GROUP_ANSWER } from "../../routing/group-bodies.js";
import { decodeReadEntries, encodeReadEntries } from "../../routing/peer-bodies.js";
import { KEYSPACE, RANGE } from "../../shard/commands/fields.js";
import { SHARD_CUT, type ShardCut } from "../../shard/cut/cut-types.js";
import type { PageSize, ShardRange } from "../../shard/shard-replica.js";

export interface HoldCall {
  readonly id: Uint8Array;
  /** The client whose limit it counts against. */
  readonly owner: string;
  readonly forBackup: boolean;
  /** The node's shards of a new cut, or the snapshot whose cut is shared. */
  readonly source:
    | { readonly type: "cut"; readonly id: string; readonly shards: readonly ShardCut[] }
    | { readonly type: "snapshot"; readonly id: Uint8Array };
}

export interface HoldAnswer {
  readonly held: readonly { readonly shard: number; readonly revision: number }[];
  /** Whether more shards may be held soon. */
  readonly isPending: boolean;
}

/** It is answered like the call `read`, with the entries of the first keys. */
export interface KeysCall {
  readonly id: Uint8Array;
  readonly keyspace: number;
  readonly keys: readonly { readonly shard: number; readonly key: Uint8Array }[];
  readonly maxBytes: number;
  readonly keysOnly: boolean;
}

/** It is answered like the call `scanGroup`, with one page of all its shards. */
export interface PageCall {
  readonly id: Uint8Array;
  readonly shards: readonly number[];
  readonly range: ShardRange;
  readonly page: Pick<PageSize, "maxKeys" | "maxBytes" | "keysOnly">;
}

const HOLD_CALL: Layout<HoldCall> = struct({
  id: sizedBytes,
  owner: text,
  forBackup: flag,
  source: union(
    [
      [1, { type: "cut", id: text, shards: list(SHARD_CUT, 3) }],
      [2, { type: "snapshot", id: sizedBytes }],
    ],
    (type) => `unknown snapshot source ${type}`,
  ),
});

const HOLD_ANSWER: Layout<HoldAnswer> = struct({
  held: list(struct({ shard: varint, revision: varint }), 2),
  isPending: flag,
});

const KEYS_CALL: Layout<KeysCall> = struct({
  id: sizedBytes,
  keyspace: KEYSPACE,
  keys: list(struct({ shard: varint, key: sizedBytes }), 2),
  maxBytes: varint,
  keysOnly: flag,
});

const PAGE_CALL: Layout<PageCall> = struct({
  id: sizedBytes,
  shards: list(varint, 1),
  range: RANGE,
  page: struct({ maxKeys: varint, maxBytes: varint, keysOnly: flag }),
});

const ENTRIES = counted({ encode: encodeReadEntries, decode: decodeReadEntries });

export const HOLD_SNAPSHOT = peerCall(50, "holdSnapshot", "plain", HOLD_CALL, HOLD_ANSWER);
export const RENEW_SNAPSHOT = peerCall(51, "renewSnapshot", "plain", BYTES, EMPTY_BODY);
export const RELEASE_SNAPSHOT = peerCall(52, "releaseSnapshot", "plain", BYTES, EMPTY_BODY);
export const READ_SNAPSHOT = peerCall(53, "readSnapshot", "plain", KEYS_CALL, ENTRIES);
export const SCAN_SNAPSHOT = peerCall(54, "scanSnapshot", "plain", PAGE_CALL, GROUP_ANSWER);
