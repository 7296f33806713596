/** The commands of cross-shard transactions, and those that let a backup find a cut between them. */

import {
  checked,
  either,
  flag,
  list,
  malformed,
  oneOf,
  optional,
  signed,
  sizedBytes,
  struct,
  trailing,
  union,
  varint,
} from "../../model/layout.js";
import type {
  Decide,
  DecideResult,
  Finish,
  FinishResult,
  Gate,
  GateResult,
  Part,
  Prepare,
  PrepareResult,
  Resolve,
  Verdict,
} from "../transaction-types.js";
import type { StoreCommand } from "./definition.js";
import { DURATION, lastFlag, REVISION, STEP_RESULTS } from "./fields.js";
import { KEYS, PART_FIELDS, VOTE } from "./part-fields.js";
import { decide, finish, prepare, resolve } from "./transaction-steps.js";

const MAX_ID_BYTES = 32;
const MAX_SHARD = 0xffff;
const MAX_GATE_MS = 60_000;
/** These commands end waits, so nothing may refuse or delay them. */
const ALWAYS_ADMITTED = { freesSpace: true, isIdempotent: true, startsTimer: () => false } as const;

const ID = checked(sizedBytes, (id) =>
  id.length > MAX_ID_BYTES ? malformed(`an id of ${id.length} bytes`) : id,
);
const SHARD = checked(varint, (shard) =>
  shard > MAX_SHARD ? malformed(`a shard of number ${shard}`) : shard,
);
const VERDICT = oneOf(["abort", "then", "otherwise", "forgotten"], "an unknown verdict");
/** It ends a command, and takes no byte if there is none. */
const CREDIT = trailing(
  checked(
    optional(struct({ keys: signed, bytes: signed })),
    (credit) => credit ?? malformed("a byte of 0 at the end"),
  ),
);

const PREPARE: StoreCommand<Prepare, PrepareResult> = {
  kind: 10,
  freesSpace: false,
  takesLocks: true,
  isIdempotent: true,
  startsTimer: hasTtl,
  body: struct({
    type: "prepare",
    id: ID,
    home: SHARD,
    mayWait: flag,
    skipIfFalse: flag,
    patienceMs: DURATION,
    ...PART_FIELDS,
    credit: CREDIT,
  }),
  apply: prepare,
  result: union(
    [
      [
        0,
        { type: "prepare", status: "voted", ticket: varint, finishedThrough: varint, vote: VOTE },
      ],
      [1, { type: "prepare", status: "locked" }],
      [2, { type: "prepare", status: "gated" }],
    ],
    () => "an unknown status of a prepare",
  ),
};

const DECIDE: StoreCommand<Decide, DecideResult> = {
  kind: 11,
  freesSpace: false,
  startsTimer: hasTtl,
  body: struct({
    type: "decide",
    id: ID,
    participants: list(struct({ shard: SHARD, ticket: varint, finishedThrough: varint }), 3),
    others: struct({ hold: flag, bytesIfTrue: varint, bytesIfFalse: varint }),
    memo: sizedBytes,
    ...PART_FIELDS,
    credit: CREDIT,
  }),
  apply: decide,
  result: either(
    { type: "decide", status: "aborted" },
    {
      type: "decide",
      status: "committed",
      id: ID,
      succeeded: flag,
      failedKeys: KEYS,
      results: STEP_RESULTS,
      revision: REVISION,
      nowMs: varint,
      memo: sizedBytes,
    },
  ),
};

const FINISH: StoreCommand<Finish, FinishResult> = {
  kind: 12,
  ...ALWAYS_ADMITTED,
  body: struct({
    type: "finish",
    parts: list(struct({ ticket: varint, verdict: VERDICT }), 2),
    isRecorded: lastFlag(),
  }),
  apply: finish,
  result: struct({ type: "finish", applied: varint, revision: REVISION }),
};

const RESOLVE: StoreCommand<
  Resolve,
  { readonly type: "resolve"; readonly verdicts: readonly Verdict[] }
> = {
  kind: 13,
  ...ALWAYS_ADMITTED,
  body: struct({ type: "resolve", parts: list(struct({ shard: SHARD, ticket: varint }), 2) }),
  apply: (shard, { type, parts }) => ({ type, verdicts: parts.map((one) => resolve(shard, one)) }),
  result: struct({ type: "resolve", verdicts: list(VERDICT, 1) }),
};

const GATE: StoreCommand<Gate, GateResult> = {
  kind: 14,
  ...ALWAYS_ADMITTED,
  body: struct({ type: "gate", id: ID, closeMs: DURATION }),
  apply({ state }, { type, id, closeMs }) {
    const { transactions, prepared } = state;
    const untilMs = closeMs === 0 ? 0 : state.nowMs() + Math.min(closeMs, MAX_GATE_MS);
    transactions.setGate(id, untilMs);
    const { lastCommit } = transactions;
    return { type, prepared: prepared.size, lastCommit };
  },
  result: struct({ type: "gate", prepared: varint, lastCommit: varint }),
};

type Cut = { readonly type: "backup-cut"; readonly commits: readonly number[] };

/** A write-once register for each shard's `lastCommit` in a backup. An empty list only reads it. */
const BACKUP_CUT: StoreCommand<Cut & { readonly id: Uint8Array }, Cut> = {
  kind: 15,
  ...ALWAYS_ADMITTED,
  body: struct({ type: "backup-cut", id: ID, commits: list(varint, 1) }),
  apply: ({ state }, { type, id, commits }) => ({
    type,
    commits: state.transactions.keepCut(id, commits),
  }),
  result: struct({ type: "backup-cut", commits: list(varint, 1) }),
};

export const TRANSACTION_COMMANDS = {
  prepare: PREPARE,
  decide: DECIDE,
  finish: FINISH,
  resolve: RESOLVE,
  gate: GATE,
  "backup-cut": BACKUP_CUT,
};

/** Whether a decide or finish has committed nothing, so that its write id stays unused. */
export function isAbortedResult(bytes: Uint8Array): boolean {
  return (bytes[0] === DECIDE.kind || bytes[0] === FINISH.kind) && bytes[1] === 0;
}

function hasTtl({ then, otherwise }: Part): boolean {
  return [...then, ...otherwise].some((step) => step.type === "put" && step.ttlMs > 0);
}
