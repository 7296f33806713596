/** The bodies of the peer call `scanGroup` (docs/formats/peer-calls.md). */

import { flag, type Layout, list, struct, union, type ValueOf, varint } from "../model/layout.js";
import { peerCall, sized } from "../peer/peer-call.js";
import { ENTRY, RANGE } from "../shard/commands/fields.js";
import type { TimedEntry } from "../shard/shard-replica.js";

const HEAD_BYTES = 48;
const NUMBER_BYTES = 8;
const ENTRY_BYTES = 32;

/** Asks one node for a page of several shards together. */
const CALL = struct({
  /** Each shard's state must have that generation and include the revision `atLeast`. */
  shards: list(struct({ shard: varint, generation: varint, atLeast: varint }), 3),
  range: RANGE,
  maxKeys: varint,
  maxBytes: varint,
  /** A larger value makes the node decline, since the merge holds one value of every shard. */
  maxValueBytes: varint,
  keysOnly: flag,
  isStale: flag,
  maxStalenessMs: varint,
  /** Whether an earlier page has passed the read barriers at the revisions `atLeast`. */
  isConfirmed: flag,
});
export type GroupCall = ValueOf<typeof CALL>;

/** This layout is written out for speed, since a page has thousands of entries. */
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

const ANSWER = union(
  [
    // `revisions` are those that were read, in the order of the call's shards.
    [1, { type: "page", revisions: list(varint, 1), isMore: flag, entries: list(TIMED_ENTRY, 4) }],
    // The caller must scan the shards one by one. `isLarge` says that a large value was the reason.
    [2, { type: "declined", isLarge: flag }],
  ],
  (type) => `unknown answer type ${type}`,
);
export type GroupAnswer = ValueOf<typeof ANSWER>;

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
