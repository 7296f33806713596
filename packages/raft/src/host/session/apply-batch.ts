/**
 * Picks the commands for the state machine out of committed entries, and works out the outcome of
 * each entry. However the log is split into batches, the outcomes are the same.
 */

import type { Entry } from "../../core/entry.js";
import { unwrap } from "../envelope.js";
import { RaftHostError } from "../errors.js";
import type { ApplyResults, Command } from "../state-machine.js";
import type { KeptAnswer, SessionTable } from "./session-table.js";

/** The outcome of an entry, as reported to its proposer. */
export type EntryOutcome =
  | { readonly isApplied: true; readonly result: Uint8Array | undefined }
  | { readonly isApplied: false; readonly error: RaftHostError };

/**
 * The source of an entry's outcome: it is already known, comes from the state machine, or is the
 * saved result of an earlier attempt at the same request.
 */
type Slot =
  | { readonly kind: "known"; readonly outcome: EntryOutcome }
  | { readonly kind: "command"; readonly at: number; readonly keep: KeptAnswer | undefined }
  | { readonly kind: "again"; readonly answer: KeptAnswer };

export const NO_RESULT: EntryOutcome = { isApplied: true, result: undefined };

export class ApplyBatch {
  /** The commands to pass to the state machine. */
  readonly commands: Command[] = [];
  /** Index of the last command, even if the state machine has that one already. */
  lastCommand: number | undefined;
  readonly #sessions: SessionTable;
  readonly #skipThrough: number;
  readonly #slots: Slot[] = [];

  /** @param skipThrough commands up to here are in the state machine already */
  constructor(sessions: SessionTable, skipThrough: number) {
    this.#sessions = sessions;
    this.#skipThrough = skipThrough;
  }

  /** Adds the next committed entry. @throws RaftHostError `RAFT_HOST_APPLY_FAILED` */
  add(entry: Entry): void {
    const envelope = unwrap(entry.data);
    switch (envelope.kind) {
      case "none":
        this.#slots.push({ kind: "known", outcome: NO_RESULT });
        return;
      case "command":
        this.#addCommand(entry, envelope.command, undefined);
        return;
      case "open-session":
        this.#sessions.open(entry.index);
        this.#slots.push({ kind: "known", outcome: NO_RESULT });
        return;
      case "close-session":
        this.#sessions.close(envelope.client);
        this.#slots.push({ kind: "known", outcome: NO_RESULT });
        return;
      case "session-command": {
        const verdict = this.#sessions.judge(envelope);
        if (verdict.kind === "fresh") this.#addCommand(entry, envelope.command, verdict.answer);
        else if (verdict.kind === "again") this.#slots.push(verdict);
        else this.#slots.push({ kind: "known", outcome: refused(verdict.kind) });
        return;
      }
    }
  }

  /** Takes the results of {@link commands}, and returns an outcome for each entry, in order. */
  finish(results: ApplyResults): EntryOutcome[] {
    for (const slot of this.#slots) {
      if (slot.kind !== "command" || slot.keep === undefined) continue;
      this.#sessions.keep(slot.keep, results[slot.at]);
    }
    return this.#slots.map((slot) => {
      if (slot.kind === "known") return slot.outcome;
      if (slot.kind === "command") return { isApplied: true, result: results[slot.at] };
      const { isKnown, result } = slot.answer;
      return isKnown ? { isApplied: true, result } : refused("answer-lost");
    });
  }

  #addCommand({ index, term }: Entry, data: Uint8Array, keep: KeptAnswer | undefined): void {
    this.lastCommand = index;
    if (index <= this.#skipThrough) {
      // The state machine has applied this command before a restart, and its answer is lost.
      this.#slots.push({ kind: "known", outcome: NO_RESULT });
      return;
    }
    this.#slots.push({ kind: "command", at: this.commands.length, keep });
    this.commands.push({ index, term, data });
  }
}

const REFUSALS = {
  answered: {
    code: "RAFT_HOST_ALREADY_ANSWERED",
    outcome: "unknown",
    message: "the client has already acknowledged the response to this request",
  },
  "no-session": {
    code: "RAFT_HOST_SESSION_EXPIRED",
    // This proposal was not applied, but an earlier one of the same request may have been.
    outcome: "unknown",
    message: "the session was closed, or evicted after being idle",
  },
  "too-many-open": {
    code: "RAFT_HOST_SESSION_FULL",
    outcome: "not-applied",
    message: "the session has too many unacknowledged responses",
  },
  "answer-lost": {
    code: "RAFT_HOST_ANSWER_LOST",
    outcome: "applied",
    message: "the request was already applied; its response is no longer available",
  },
} as const;

function refused(kind: keyof typeof REFUSALS): EntryOutcome {
  return { isApplied: false, error: new RaftHostError(REFUSALS[kind]) };
}
