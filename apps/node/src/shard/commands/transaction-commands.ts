/** The commands of cross-shard transactions, and those that let a backup find a cut between them. */

import { type ByteReader, type ByteWriter, MalformedBytes } from "@titan/platform";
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
import { readLastFlag, readList, readRevision, readStepResult, writeStepResult } from "./fields.js";
import {
  readCredit,
  readId,
  readKeys,
  readPart,
  readShard,
  readVerdict,
  readVote,
  writeCredit,
  writeKeys,
  writeList,
  writePart,
  writeVerdict,
  writeVote,
} from "./part-fields.js";
import { decide, finish, prepare, resolve } from "./transaction-steps.js";

const PREPARE_STATUSES = ["voted", "locked", "gated"] as const;
const MAX_GATE_MS = 60_000;
/** These commands end waits, so nothing may refuse or delay them. */
const ALWAYS_ADMITTED = { freesSpace: true, isIdempotent: true, startsTimer: () => false } as const;

const PREPARE: StoreCommand<Prepare, PrepareResult> = {
  kind: 10,
  freesSpace: false,
  takesLocks: true,
  isIdempotent: true,
  startsTimer: hasTtl,
  writeBody(writer, body) {
    writer.sizedBytes(body.id);
    writer.varint(body.home);
    writer.flag(body.mayWait);
    writer.flag(body.skipIfFalse);
    writer.varint(Math.ceil(body.patienceMs));
    writePart(writer, body);
    writeCredit(writer, body);
  },
  readBody: (reader) => ({
    type: "prepare",
    id: readId(reader),
    home: readShard(reader),
    mayWait: reader.flag(),
    skipIfFalse: reader.flag(),
    patienceMs: reader.varint(),
    ...readPart(reader),
    ...readCredit(reader),
  }),
  apply: prepare,
  writeResult(writer, result) {
    writer.u8(PREPARE_STATUSES.indexOf(result.status));
    if (result.status !== "voted") return;
    writer.varint(result.ticket);
    writer.varint(result.finishedThrough);
    writeVote(writer, result.vote);
  },
  readResult(reader) {
    const type = "prepare";
    const status = PREPARE_STATUSES[reader.u8()];
    if (status === undefined) throw new MalformedBytes("an unknown status of a prepare");
    if (status !== "voted") return { type, status };
    const ticket = reader.varint();
    return { type, status, ticket, finishedThrough: reader.varint(), vote: readVote(reader) };
  },
};

const DECIDE: StoreCommand<Decide, DecideResult> = {
  kind: 11,
  freesSpace: false,
  startsTimer: hasTtl,
  writeBody(writer, body) {
    writer.sizedBytes(body.id);
    writeList(writer, body.participants, (_, { shard, ticket, finishedThrough }) => {
      writer.varint(shard);
      writer.varint(ticket);
      writer.varint(finishedThrough);
    });
    writer.flag(body.others.hold);
    writer.varint(body.others.bytesIfTrue);
    writer.varint(body.others.bytesIfFalse);
    writer.sizedBytes(body.memo);
    writePart(writer, body);
    writeCredit(writer, body);
  },
  readBody: (reader) => ({
    type: "decide",
    id: readId(reader),
    participants: readList(reader, 3, () => ({
      shard: readShard(reader),
      ticket: reader.varint(),
      finishedThrough: reader.varint(),
    })),
    others: { hold: reader.flag(), bytesIfTrue: reader.varint(), bytesIfFalse: reader.varint() },
    memo: reader.sizedBytes(),
    ...readPart(reader),
    ...readCredit(reader),
  }),
  apply: decide,
  writeResult(writer, result) {
    writer.flag(result.status === "committed");
    if (result.status !== "committed") return;
    writer.sizedBytes(result.id);
    writer.flag(result.succeeded);
    writeKeys(writer, result.failedKeys);
    writeList(writer, result.results, writeStepResult);
    writer.varint(result.revision);
    writer.varint(result.nowMs);
    writer.sizedBytes(result.memo);
  },
  readResult(reader) {
    if (!reader.flag()) return { type: "decide", status: "aborted" };
    return {
      type: "decide",
      status: "committed",
      id: readId(reader),
      succeeded: reader.flag(),
      failedKeys: readKeys(reader),
      results: readList(reader, 1, readStepResult),
      revision: readRevision(reader),
      nowMs: reader.varint(),
      memo: reader.sizedBytes(),
    };
  },
};

const FINISH: StoreCommand<Finish, FinishResult> = {
  kind: 12,
  ...ALWAYS_ADMITTED,
  writeBody(writer, { parts, isRecorded }) {
    writeList(writer, parts, (_, { ticket, verdict }) => {
      writer.varint(ticket);
      writeVerdict(writer, verdict);
    });
    if (isRecorded === true) writer.flag(true);
  },
  readBody: (reader) => ({
    type: "finish",
    parts: readList(reader, 2, () => ({ ticket: reader.varint(), verdict: readVerdict(reader) })),
    ...(readLastFlag(reader) && { isRecorded: true }),
  }),
  apply: finish,
  writeResult(writer, { applied, revision }) {
    writer.varint(applied);
    writer.varint(revision);
  },
  readResult: (reader) => ({
    type: "finish",
    applied: reader.varint(),
    revision: readRevision(reader),
  }),
};

const RESOLVE: StoreCommand<
  Resolve,
  { readonly type: "resolve"; readonly verdicts: readonly Verdict[] }
> = {
  kind: 13,
  ...ALWAYS_ADMITTED,
  writeBody: (writer, { parts }) =>
    writeList(writer, parts, (_, { shard, ticket }) => {
      writer.varint(shard);
      writer.varint(ticket);
    }),
  readBody: (reader) => ({
    type: "resolve",
    parts: readList(reader, 2, () => ({ shard: readShard(reader), ticket: reader.varint() })),
  }),
  apply: (shard, { type, parts }) => ({ type, verdicts: parts.map((one) => resolve(shard, one)) }),
  writeResult: (writer, { verdicts }) => writeList(writer, verdicts, writeVerdict),
  readResult: (reader) => ({ type: "resolve", verdicts: readList(reader, 1, readVerdict) }),
};

const GATE: StoreCommand<Gate, GateResult> = {
  kind: 14,
  ...ALWAYS_ADMITTED,
  writeBody(writer, { id, closeMs }) {
    writer.sizedBytes(id);
    writer.varint(Math.ceil(closeMs));
  },
  readBody: (reader) => ({ type: "gate", id: readId(reader), closeMs: reader.varint() }),
  apply({ state }, { type, id, closeMs }) {
    const { transactions, prepared } = state;
    const untilMs = closeMs === 0 ? 0 : state.nowMs() + Math.min(closeMs, MAX_GATE_MS);
    transactions.setGate(id, untilMs);
    const { lastCommit } = transactions;
    return { type, prepared: prepared.size, lastCommit };
  },
  writeResult(writer, result) {
    writer.varint(result.prepared);
    writer.varint(result.lastCommit);
  },
  readResult: (reader) => ({
    type: "gate",
    prepared: reader.varint(),
    lastCommit: reader.varint(),
  }),
};

type Cut = { readonly type: "backup-cut"; readonly commits: readonly number[] };

/** A write-once register for each shard's `lastCommit` in a backup. An empty list only reads it. */
const BACKUP_CUT: StoreCommand<Cut & { readonly id: Uint8Array }, Cut> = {
  kind: 15,
  ...ALWAYS_ADMITTED,
  writeBody(writer, body) {
    writer.sizedBytes(body.id);
    writeCut(writer, body);
  },
  readBody: (reader) => ({ id: readId(reader), ...readCut(reader) }),
  apply: ({ state }, { type, id, commits }) => ({
    type,
    commits: state.transactions.keepCut(id, commits),
  }),
  writeResult: writeCut,
  readResult: readCut,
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

function writeCut(writer: ByteWriter, { commits }: Cut): void {
  writeList(writer, commits, (_, revision) => writer.varint(revision));
}

function readCut(reader: ByteReader): Cut {
  return { type: "backup-cut", commits: readList(reader, 1, () => reader.varint()) };
}
