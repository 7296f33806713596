/** The bodies of the peer calls on snapshots (docs/formats/peer-calls.md). */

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

export const HOLD_CALL: Layout<HoldCall> = struct({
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

export const HOLD_ANSWER: Layout<HoldAnswer> = struct({
  held: list(struct({ shard: varint, revision: varint }), 2),
  isPending: flag,
});

export const KEYS_CALL: Layout<KeysCall> = struct({
  id: sizedBytes,
  keyspace: KEYSPACE,
  keys: list(struct({ shard: varint, key: sizedBytes }), 2),
  maxBytes: varint,
  keysOnly: flag,
});

export const PAGE_CALL: Layout<PageCall> = struct({
  id: sizedBytes,
  shards: list(varint, 1),
  range: RANGE,
  page: struct({ maxKeys: varint, maxBytes: varint, keysOnly: flag }),
});
