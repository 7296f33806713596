/**
 * The messages of two-phase commit between a coordinator and the shards of a transaction. Each is
 * declared as its binary layout, from which its type derives.
 *
 * A *part* is one shard's share of the transaction. All shards but one *prepare* their part: they lock
 * its keys and return a *vote* and a *ticket*, the revision that identifies the part. The remaining
 * shard, the *home*, *decides* the *verdict* and applies its own part in the same command. The others
 * then *finish*: they apply or discard their parts, and unlock the keys.
 */

import {
  checked,
  either,
  flag,
  join,
  type Layout,
  list,
  malformed,
  oneOf,
  optional,
  signed,
  sizedBytes,
  struct,
  trailing,
  union,
  unknownForm,
  type ValueOf,
  varint,
} from "../model/layout.js";
import { DURATION, lastFlag, REVISION, STEP_RESULTS, TXN_FIELDS } from "./commands/fields.js";
import { ifTracked, LOG_POSITION, withTracking } from "./tracking.js";

const MAX_ID_BYTES = 32;
const MAX_SHARD = 0xffff;

export const ID = checked(sizedBytes, (id) =>
  id.length > MAX_ID_BYTES ? malformed(`an id of ${id.length} bytes`) : id,
);
const SHARD = checked(varint, (shard) =>
  shard > MAX_SHARD ? malformed(`a shard of number ${shard}`) : shard,
);

export type Branch = "then" | "otherwise";
/** "forgotten" means that the part has been finished, with an outcome that is no longer known. */
export type Verdict = Branch | "abort" | "forgotten";
export const VERDICT = oneOf(["abort", "then", "otherwise", "forgotten"], "an unknown verdict");

/**
 * An amount, possibly negative, that quota checks subtract from the growth caused by `then`. It is the
 * last field of a command, and takes no bytes if absent.
 */
const CREDIT = trailing(
  checked(
    optional(struct({ keys: signed, bytes: signed })),
    (credit) => credit ?? unknownForm("a byte of 0 at the end"),
  ),
);

/** Holds if the shard's keys in `[from, to)` are exactly `entries`. An empty `to` means no end. */
const PART_RANGE = struct({
  from: sizedBytes,
  to: sizedBytes,
  /** In ascending key order. A revision of 0 matches any. */
  entries: list(struct({ key: sizedBytes, revision: varint }), 2),
});
export type PartRange = ValueOf<typeof PART_RANGE>;

/**
 * The conditions and steps of a transaction that concern one shard. `responseBytes` is the limit on
 * the values that the whole transaction reads.
 *
 * `DECIDE` repeats these fields by hand. Add a new one there too: no type error shows that its
 * writer omits a field.
 */
export const PART_FIELDS = { ...TXN_FIELDS, ranges: list(PART_RANGE, 3) };
export type Part = Pick<Prepare, keyof typeof PART_FIELDS | "credit"> & {
  /**
   * In a consistent read, the shard's generation according to the router's map. If absent, it is
   * not checked.
   */
  readonly generation?: number | undefined;
};

const BRANCH_RESULTS = struct({
  /**
   * The size of the results, as counted against `responseBytes`. Above that limit, `results` is
   * empty.
   */
  bytes: varint,
  /**
   * In a vote, a get of a key that the part itself puts has revision 0, as a placeholder for the
   * revision of the `finish` command.
   */
  results: STEP_RESULTS,
});
export type BranchResults = ValueOf<typeof BRANCH_RESULTS>;

/** A part's evaluation on one state of its shard. */
export const VOTE = struct({
  /** The first keys that fail a condition; empty if all conditions hold. */
  failedKeys: list(sizedBytes, 1),
  ifTrue: BRANCH_RESULTS,
  ifFalse: BRANCH_RESULTS,
  revision: REVISION,
  nowMs: varint,
});
export type Vote = ValueOf<typeof VOTE>;

const PREPARE_FIELDS = struct({
  type: "prepare",
  /** Unique to the attempt, so that a repeated command finds the part that it has prepared. */
  id: ID,
  home: SHARD,
  /**
   * Whether the prepare may wait for locks. To avoid deadlocks, it is set only while the attempt
   * neither holds nor requests a lock on a higher shard.
   */
  mayWait: flag,
  /**
   * If set, nothing is locked when a condition fails. It is used if the transaction has no
   * `otherwise` branch on any shard.
   */
  skipIfFalse: flag,
  /** How long recovery should leave the part to its coordinator. */
  patienceMs: DURATION,
  ...PART_FIELDS,
});
/** `keys` is the encoded `WRITTEN_KEYS`, or empty if there are too many keys. */
const TRACKED_KEYS = { keys: sizedBytes };
export const PREPARE = join(
  PREPARE_FIELDS,
  withTracking(struct(TRACKED_KEYS), struct({ credit: CREDIT })),
);
export type Prepare = ValueOf<typeof PREPARE>;

/** The term of the command's log entry. It is present only if the command has `tracking`. */
const TERM = ifTracked(varint);
const VOTED = { ticket: varint, finishedThrough: varint, vote: VOTE, term: TERM };

export const PREPARE_RESULT = union(
  [
    [0, { type: "prepare", status: "voted", ...VOTED }],
    // Nothing was locked, because of another transaction's lock or a backup's gate.
    [1, { type: "prepare", status: "locked" }],
    [2, { type: "prepare", status: "gated" }],
  ],
  () => "an unknown status of a prepare",
);
export type PrepareResult = ValueOf<typeof PREPARE_RESULT>;

const PARTICIPANT = struct({
  shard: SHARD,
  /** The revision at which the part was prepared; 0 if it was skipped. */
  ticket: varint,
  /** The shard has finished all parts of this home up to this ticket, so the home forgets them. */
  finishedThrough: varint,
});
export type Participant = ValueOf<typeof PARTICIPANT>;
export type PartName = Pick<Participant, "shard" | "ticket">;

/**
 * The fields of a `decide` command. Without participants, it is a whole transaction on one shard.
 */
const PARTICIPANTS = list(PARTICIPANT, 3);
/** `terms` are those of the participants' votes, in their order. */
const DECIDE_TRACKING = struct({ ...TRACKED_KEYS, terms: list(varint, 1) });
const DECIDE_END = withTracking(DECIDE_TRACKING, struct({ credit: CREDIT }));

export interface Decide
  extends Pick<Prepare, keyof typeof PART_FIELDS>,
    ValueOf<typeof DECIDE_END> {
  readonly type: "decide";
  readonly id: Uint8Array;
  readonly participants: readonly ValueOf<typeof PARTICIPANT>[];
  /** The other shards' votes: whether all their conditions hold, and the sums of their `bytes`. */
  readonly others: {
    readonly hold: boolean;
    readonly bytesIfTrue: number;
    readonly bytesIfFalse: number;
  };
  /** Returned in the result, so that a retry with the write id learns the other shards' results. */
  readonly memo: Uint8Array;
}

/** Coded by hand, since every commit has one, and every replica reads it. */
export const DECIDE: Layout<Decide> = {
  write(writer, body) {
    ID.write(writer, body.id);
    PARTICIPANTS.write(writer, body.participants);
    writer.flag(body.others.hold);
    writer.varint(body.others.bytesIfTrue);
    writer.varint(body.others.bytesIfFalse);
    writer.sizedBytes(body.memo);
    writer.varint(body.keyspace);
    writer.varint(body.responseBytes);
    PART_FIELDS.compares.write(writer, body.compares);
    PART_FIELDS.then.write(writer, body.then);
    PART_FIELDS.otherwise.write(writer, body.otherwise);
    PART_FIELDS.ranges.write(writer, body.ranges);
    DECIDE_END.write(writer, { tracking: body.tracking, credit: body.credit });
  },
  read: (reader) => ({
    type: "decide",
    id: ID.read(reader),
    participants: PARTICIPANTS.read(reader),
    others: { hold: reader.flag(), bytesIfTrue: reader.varint(), bytesIfFalse: reader.varint() },
    memo: reader.sizedBytes(),
    keyspace: PART_FIELDS.keyspace.read(reader),
    responseBytes: reader.varint(),
    compares: PART_FIELDS.compares.read(reader),
    then: PART_FIELDS.then.read(reader),
    otherwise: PART_FIELDS.otherwise.read(reader),
    ranges: PART_FIELDS.ranges.read(reader),
    ...DECIDE_END.read(reader),
  }),
};

export const DECIDE_RESULT = either(
  // Recovery has aborted a part, so this attempt can never commit. Its write id is still unused.
  { type: "decide", status: "aborted" },
  {
    type: "decide",
    status: "committed",
    /** The attempt that committed. With a write id, it may be an earlier one. */
    id: ID,
    succeeded: flag,
    failedKeys: list(sizedBytes, 1),
    results: STEP_RESULTS,
    revision: REVISION,
    nowMs: varint,
    memo: sizedBytes,
    term: TERM,
  },
);
export type DecideResult = ValueOf<typeof DECIDE_RESULT>;

/** Asks a home for the verdicts on parts, and aborts those that it has not committed. */
export const RESOLVE = struct({
  type: "resolve",
  parts: list(struct({ shard: SHARD, ticket: varint }), 2),
  /** Asks for `position`. */
  tracking: ifTracked(struct({})),
});
export type Resolve = ValueOf<typeof RESOLVE>;

export const RESOLVE_RESULT = struct({
  type: "resolve",
  verdicts: list(VERDICT, 1),
  /** The log position of this command, which comes after the decisions that it reports. */
  position: ifTracked(LOG_POSITION),
});
export type ResolveResult = ValueOf<typeof RESOLVE_RESULT>;

/** Applies or discards prepared parts and unlocks their keys. Unknown tickets are ignored. */
export const FINISH = join(
  struct({ type: "finish", parts: list(struct({ ticket: varint, verdict: VERDICT }), 2) }),
  withTracking(
    /** For each part, an entry of its home at or after the decision; revision 0 if none is known. */
    list(LOG_POSITION, 2),
    struct({
      /**
       * Makes the shard remember this command's revision, for a repeated finish of the part.
       */
      isRecorded: lastFlag(),
    }),
  ),
);
export type Finish = ValueOf<typeof FINISH>;

/** A retried finish always runs. Its write ID only makes it return the first result that committed. */
export const FINISH_RESULT = struct({
  type: "finish",
  /** The number of parts that this command committed, or 1 for a part with a recorded revision. */
  applied: varint,
  revision: REVISION,
});
export type FinishResult = ValueOf<typeof FINISH_RESULT>;

/** Makes a shard refuse prepares for `closeMs` during a backup. 0 ends the refusal with this `id`. */
export const GATE = struct({ type: "gate", id: ID, closeMs: DURATION });

export const GATE_RESULT = struct({
  type: "gate",
  /** The number of parts that are still prepared. */
  prepared: varint,
  /** The revision at which a cross-shard transaction last wrote to this shard; 0 for never. */
  lastCommit: varint,
});

export interface PreparedSummary {
  readonly ticket: number;
  readonly home: number;
  readonly ageMs: number;
  readonly patienceMs: number;
}

export interface LockStats {
  readonly prepared: number;
  /** The calls that wait for a lock at this replica. */
  readonly waiting: number;
  /** Since the replica was opened: the calls that had to wait, and those that gave up. */
  readonly waits: number;
  readonly waitTimeouts: number;
}
