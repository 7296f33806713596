/**
 * Defines the commands of two-phase commit, which `transaction-steps.ts` implements, and two more.
 * `gate` makes a shard refuse new prepares for a time, as before a split. `backup-cut` records the
 * state that a backup has chosen; no node sends it any more, but stored logs hold it.
 */

import type { TxnOperation } from "../../model/kv/requests.js";
import { list, struct, varint } from "../../model/layout.js";
import * as messages from "../transaction-types.js";
import { storeCommand } from "./definition.js";
import { decide, finish, prepare, resolve } from "./transaction-steps.js";

const MAX_GATE_MS = 60_000;
/** Other calls wait for these commands, so nothing may refuse or delay them. */
const ALWAYS_ADMITTED = { freesSpace: true, isIdempotent: true, startsTimer: () => false } as const;

const PREPARE = storeCommand<messages.Prepare, messages.PrepareResult>({
  kind: 10,
  freesSpace: false,
  takesLocks: true,
  isIdempotent: true,
  startsTimer: hasTtl,
  body: messages.PREPARE,
  apply: prepare,
  result: messages.PREPARE_RESULT,
});

const DECIDE = storeCommand<messages.Decide, messages.DecideResult>({
  kind: 11,
  freesSpace: false,
  startsTimer: hasTtl,
  body: messages.DECIDE,
  apply: decide,
  result: messages.DECIDE_RESULT,
});

const FINISH = storeCommand<messages.Finish, messages.FinishResult>({
  kind: 12,
  ignoresGeneration: true,
  ...ALWAYS_ADMITTED,
  body: messages.FINISH,
  apply: finish,
  result: messages.FINISH_RESULT,
});

const RESOLVE = storeCommand<messages.Resolve, messages.ResolveResult>({
  kind: 13,
  ignoresGeneration: true,
  ...ALWAYS_ADMITTED,
  body: messages.RESOLVE,
  result: messages.RESOLVE_RESULT,
  apply(shard, { type, parts, tracking }) {
    const { revision, term } = shard.state;
    const verdicts = parts.map((one) => resolve(shard, one));
    return { type, verdicts, position: tracking && { revision, term } };
  },
});

const GATE = storeCommand({
  kind: 14,
  ...ALWAYS_ADMITTED,
  body: messages.GATE,
  result: messages.GATE_RESULT,
  apply({ state }, { type, id, closeMs }) {
    const { transactions, prepared } = state;
    const untilMs = closeMs === 0 ? 0 : state.nowMs() + Math.min(closeMs, MAX_GATE_MS);
    transactions.setGate(id, untilMs);
    const { lastCommit } = transactions;
    return { type, prepared: prepared.size, lastCommit };
  },
});

/** A write-once register for each shard's `lastCommit` in a backup. An empty list only reads it. */
const BACKUP_CUT = storeCommand({
  kind: 15,
  ignoresGeneration: true,
  ...ALWAYS_ADMITTED,
  body: struct({ type: "backup-cut", id: messages.ID, commits: list(varint, 1) }),
  result: struct({ type: "backup-cut", commits: list(varint, 1) }),
  apply: ({ state }, { type, id, commits }) => ({
    type,
    commits: state.transactions.keepCut(id, commits),
  }),
});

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

function hasTtl({ then, otherwise }: messages.Part): boolean {
  const expires = (step: TxnOperation): boolean => step.type === "put" && step.ttlMs > 0;
  return then.some(expires) || otherwise.some(expires);
}
