/** The bodies of the peer call `scanGroup` (docs/formats/peer-calls.md). */

import { flag, type Layout, list, struct, union, varint } from "../model/layout.js";
import { peerCall, sized } from "../peer/peer-call.js";
import { ENTRY, RANGE } from "../shard/commands/fields.js";
import type { ShardRange, TimedEntry } from "../shard/shard-replica.js";

/** Asks one node for a page of several shards together. */
export interface GroupCall {
  /** Each shard's state must have that generation and include the revision `atLeast`. */
  readonly shards: readonly {
    readonly shard: number;
    readonly generation: number;
    readonly atLeast: number;
  }[];
  readonly range: ShardRange;
  readonly maxKeys: number;
  readonly maxBytes: number;
  /** A larger value makes the node decline, since the merge holds one value of every shard. */
  readonly maxValueBytes: number;
  readonly keysOnly: boolean;
  readonly isStale: boolean;
  readonly maxStalenessMs: number;
  /** Whether an earlier page has passed the read barriers at the revisions `atLeast`. */
  readonly isConfirmed: boolean;
}

export type GroupAnswer =
  | {
      readonly type: "page";
      /** The revisions that were read, in the order of the call's shards. */
      readonly revisions: readonly number[];
      readonly isMore: boolean;
      readonly entries: readonly TimedEntry[];
    }
  /** The shards must be asked one by one. `isLarge`: because of the size of a value. */
  | { readonly type: "declined"; readonly isLarge: boolean };

const HEAD_BYTES = 48;
const NUMBER_BYTES = 8;
const ENTRY_BYTES = 32;

const CALL: Layout<GroupCall> = struct({
  shards: list(struct({ shard: varint, generation: varint, atLeast: varint }), 3),
  range: RANGE,
  maxKeys: varint,
  maxBytes: varint,
  maxValueBytes: varint,
  keysOnly: flag,
  isStale: flag,
  maxStalenessMs: varint,
  isConfirmed: flag,
});

/** Coded by hand, since a page has thousands. */
const TIMED_ENTRY: Layout<TimedEntry> = {
  write(writer, entry) {
    writer.sizedBytes(entry.key);
    ENTRY.write(writer, entry);
    if (entry.expiresAtMs !== undefined) writer.varint(entry.nowMs);
  },
  read(reader) {
    const key = reader.sizedBytes();
    const { value, revision, expiresAtMs } = ENTRY.read(reader);
    const nowMs = expiresAtMs === undefined ? 0 : reader.varint();
    return { key, value, revision, expiresAtMs, nowMs };
  },
};

const ANSWER: Layout<GroupAnswer> = union(
  [
    [1, { type: "page", revisions: list(varint, 1), isMore: flag, entries: list(TIMED_ENTRY, 4) }],
    [2, { type: "declined", isLarge: flag }],
  ],
  (type) => `unknown answer type ${type}`,
);

const GROUP_CALL = sized(
  CALL,
  ({ range, shards }) =>
    HEAD_BYTES + NUMBER_BYTES * shards.length + range.from.length + range.to.length,
);

export const GROUP_ANSWER = sized(ANSWER, (answer) => {
  if (answer.type !== "page") return HEAD_BYTES;
  let bytes = HEAD_BYTES + NUMBER_BYTES * answer.revisions.length;
  for (const { key, value } of answer.entries) bytes += ENTRY_BYTES + key.length + value.length;
  return bytes;
});

export const SCAN_GROUP = peerCall(21, "scanGroup", "plain", GROUP_CALL, GROUP_ANSWER);
