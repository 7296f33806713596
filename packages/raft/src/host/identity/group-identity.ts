/**
 * Prevents the logs of separately bootstrapped groups from being mixed. Their terms and indexes
 * coincide, so Raft's log matching would join them without an error.
 *
 * A *founding* is one bootstrap of a group, its *founders* are the initial members, and a *history*
 * is the log that descends from it. A *lineage* lists where each term of a log begins.
 *
 * A group's first leader generates a random ID for the first entry of its term. The ID is stored in
 * the same write as that entry, is dropped if another first leader overwrites the entry, and is
 * final once the entry is committed. So the members of one founding never have two committed IDs.
 * Every message carries the sender's ID, and `relation.ts` compares it with the receiver's.
 *
 * A stored log may have entries but no ID. A leader with such a log adopts a committed ID from a
 * member, or generates one for a new empty entry once all members have reported that they have none.
 *
 * Two copies of one founding can also *fork*, that is, commit different entries. `term-starts.ts`
 * and `fork.ts` detect this.
 */

import { crc32 } from "node:zlib";
import { NO_BYTES } from "../../core/entry.js";
import { isRaftError } from "../../core/errors.js";
import { INDEX_ZERO, type LogIndex, type NodeId, TERM_ZERO, toLogIndex } from "../../core/ids.js";
import { type ConfigState, isMember } from "../../core/membership.js";
import type { PeerMessage } from "../../core/message.js";
import type { History, TermStart } from "../../core/storage.js";
import { RaftHostError } from "../errors.js";
import {
  type HistoryMessage,
  type HostMessage,
  isHistoryMessage,
  type StatedHistory,
  type WireMessage,
  withLineage,
} from "../wire/host-message.js";
import type { CheckedGroup } from "./checked-group.js";
import { Conflict } from "./conflict.js";
import { compareLineages, type Fork, findFork } from "./fork.js";
import { compareHistories, haveOtherFounders } from "./relation.js";
import { TermStarts } from "./term-starts.js";

export const NO_HISTORY: History = {
  id: 0,
  founders: 0,
  start: { index: INDEX_ZERO, term: TERM_ZERO },
  isCommitted: false,
};

/** The index of a group's first entry. Index 1 is the initial snapshot. */
const FIRST_ENTRY = toLogIndex(2);

/** The round number of history queries that are not part of a `Conflict`. */
const NO_ROUND = 0;

/**
 * These rare messages list all terms of the log, because the recipient must be able to check them
 * at once.
 */
const WITH_ALL_TERMS: ReadonlySet<WireMessage["type"]> = new Set([
  "pre-vote-request",
  "vote-request",
  "snapshot-request",
  "history-request",
  "history-response",
  "history-claim",
] as const);

export class GroupIdentity {
  /** This member's history. It is replaced, never changed. */
  own: History;
  /** The running calls of `RaftGroup.verifyHistory`. */
  readonly checks = new Set<{ readonly peer: NodeId; hasMatched: boolean }>();
  readonly #group: CheckedGroup;
  readonly #terms: TermStarts;
  /** Caches the result of `durable`, together with the value of `own` that it was built from. */
  #durable: { readonly of: History; readonly history: History };
  #conflict: Conflict | undefined;
  /**
   * The term in which an ID was last dropped. Messages from earlier terms refer to other entries.
   */
  #droppedInTerm = 0;
  /** The members that have told this leader, in `term`, that they have no ID. */
  #withoutId: { readonly term: number; readonly members: Set<NodeId> } | undefined;

  constructor(group: CheckedGroup, stored: History | undefined) {
    this.#group = group;
    this.own = stored ?? NO_HISTORY;
    this.#terms = new TermStarts(group, stored?.terms);
    this.#durable = { of: this.own, history: this.own };
    this.update();
  }

  /** The history to store with the hard state, or undefined if the log has no ID. */
  get durable(): History | undefined {
    const { id, founders, start, isCommitted } = this.own;
    if (id === 0) return undefined;
    const terms = this.#terms.terms.length > 0 ? this.#terms.terms : undefined;
    if (this.#durable.of !== this.own || this.#durable.history.terms !== terms) {
      this.#durable = { of: this.own, history: { id, founders, start, isCommitted, terms } };
    }
    return this.#durable.history;
  }

  /** Returns the description of this member's log to attach to a message. */
  stateFor({ type, to }: WireMessage): StatedHistory {
    return withLineage(this.own, this.#terms.lineage(WITH_ALL_TERMS.has(type) ? undefined : to));
  }

  /** Asks a peer for its history, for one of the `checks`. */
  ask(to: NodeId): void {
    this.#group.send({
      type: "history-request",
      from: this.#group.host.nodeId,
      to,
      round: NO_ROUND,
    });
  }

  /**
   * Whether a message dates from before the last ID was dropped, so that `own` would describe it
   * wrongly. Such a message must not be sent.
   */
  isOutdated(message: WireMessage): boolean {
    return this.#droppedInTerm > 0 && "term" in message && message.term < this.#droppedInTerm;
  }

  /**
   * Checks a message before the group handles it. This check may stop the group.
   * @param theirs the sender's history
   * @returns the message to handle, or undefined if there is none
   */
  admit(
    message: PeerMessage | HostMessage | HistoryMessage,
    theirs: StatedHistory,
  ): PeerMessage | HostMessage | undefined {
    const shared = this.#terms.hear(message.from, theirs.lineage);
    const { core } = this.#group;
    const verdict = compareHistories(this.own, theirs, message, core);
    if (message.type === "history-request") this.#answer(message, message.round);
    if (verdict === "accept") {
      return this.#fits(message, theirs, shared) ? this.#unlessForked(message) : undefined;
    }
    if (verdict === "needs-snapshot" && message.type === "append-request") {
      // No entry has term 0, so the core answers that it has nothing in common with the leader.
      return { ...message, previous: { ...message.previous, term: TERM_ZERO }, entries: [] };
    }
    const hasOtherFounders = haveOtherFounders(this.own, theirs);
    if (verdict === "ignore" && !hasOtherFounders) return undefined;
    const difference = hasOtherFounders ? "other founders" : `history ${hex(theirs)}`;
    this.#reportDrop(message, difference);
    if (verdict === "ignore") return undefined;
    const reason =
      verdict === "overruled"
        ? `node ${message.from} leads another founding of this group`
        : this.#contest(message, `comes from another founding (${difference})`);
    if (reason !== undefined) this.#stop(reason, theirs);
    return undefined;
  }

  /** Updates the ID and the terms after the core has handled a message that `admit` accepted. */
  learn(message: PeerMessage, theirs: StatedHistory): void {
    this.update();
    if (!this.own.isCommitted) this.#learnId(message, theirs);
    const lineage = this.#lineageOf(theirs);
    if (lineage !== undefined) this.#terms.adopt(lineage);
  }

  /**
   * Returns the sender's lineage only if it has the same ID, since terms of different foundings
   * cannot be compared.
   */
  #lineageOf(theirs: StatedHistory): StatedHistory["lineage"] {
    return this.own.id !== 0 && theirs.id === this.own.id ? theirs.lineage : undefined;
  }

  /** Whether the sender's terms allow its message to be handled. It may stop the group. */
  #fits(message: WireMessage, theirs: StatedHistory, shared: TermStart | undefined): boolean {
    const lineage = this.#lineageOf(theirs);
    if (lineage?.isPartial === true && shared === undefined) {
      // The sender left out terms that it wrongly assumes this log has. The answer makes it send
      // them all.
      this.#answer(message, NO_ROUND);
      return false;
    }
    const isSame =
      shared === this.#terms.terms.at(-1) && shared?.term === lineage?.terms.at(-1)?.term;
    const fork =
      lineage && !isSame ? compareLineages(this.#terms.lineage(), lineage, shared) : undefined;
    if (fork?.isCertain === true) {
      this.#reportDrop(message, `forked at index ${fork.index}`);
      const reason = this.#contest(message, `has another entry at index ${fork.index}`);
      if (reason !== undefined) this.#stopAt(fork, message.from);
      return false;
    }
    if (message.type === "history-response") {
      if (theirs.id === this.own.id) this.#conflict?.hearConfirmation(message);
      for (const check of this.checks) check.hasMatched ||= check.peer === message.from;
    }
    // A leader that lacks committed entries must not commit its own with this member's help.
    return (
      fork === undefined ||
      message.type !== "append-request" ||
      message.term < this.#group.core.term
    );
  }

  #answer({ from, to }: WireMessage, round: number): void {
    this.#group.send({ type: "history-response", from: to, to: from, round });
  }

  #reportDrop({ type, from }: WireMessage, difference: string): void {
    const { host, id } = this.#group;
    const detail = `${type}: RAFT_HOST_OTHER_HISTORY (group ${id}, ${difference})`;
    host.observer.onDropped?.(from, "refused", detail);
  }

  /** Handles a message from another history. @returns why this member must stop, if it must */
  #contest(message: WireMessage, finding: string): string | undefined {
    const { host, id } = this.#group;
    if (this.#conflict === undefined && host.observer.onDropped === undefined) {
      const warning = `group ${id} refuses node ${message.from}, which ${finding}`;
      process.emitWarning(warning, { type: "TitanRaftWarning", code: "RAFT_HOST_OTHER_HISTORY" });
    }
    this.#conflict ??= new Conflict(this.#group);
    const isChecked = [...this.checks].some(({ peer }) => peer === message.from);
    return isChecked ? `node ${message.from} ${finding}` : this.#conflict.hearForeign(message);
  }

  #learnId(message: PeerMessage, theirs: History): void {
    if (haveOtherFounders(this.own, theirs)) return;
    const { core, config } = this.#group;
    const { id } = this.own;
    if (id !== 0) {
      if (id === theirs.id && theirs.isCommitted) this.own = withoutLineage(theirs);
      return;
    }
    if (!("term" in message) || message.term !== core.term) return;
    if (core.role !== "leader") {
      if (message.from === core.leader) this.#adopt(theirs);
    } else if (message.type === "heartbeat-response" && isMember(config, message.from)) {
      if (theirs.isCommitted) this.own = withoutLineage(theirs);
      else if (theirs.id === 0) this.#membersWithoutId().add(message.from);
    }
  }

  /**
   * Updates `own` to match the core's log. Call it before collecting the core's messages and
   * writes.
   */
  update(): void {
    if (!this.own.isCommitted) this.#updateId();
    this.#terms.update();
  }

  #updateId(): void {
    const { core, config } = this.#group;
    const { id, start } = this.own;
    if (id !== 0) {
      if (core.termAt(start.index) === start.term) {
        if (core.commitIndex >= start.index) this.own = { ...this.own, isCommitted: true };
        return;
      }
      this.own = NO_HISTORY;
      this.#droppedInTerm = core.term;
      this.#terms.terms = [];
    }
    const isFirstLeader = core.role === "leader" && core.termAt(FIRST_ENTRY) === core.term;
    if (isFirstLeader) {
      this.#draw(FIRST_ENTRY, checksumOf(config));
      return;
    }
    const founders = core.lastIndex === 1 ? checksumOf(config) : 0;
    if (founders !== this.own.founders) this.own = { ...NO_HISTORY, founders };
  }

  /** Gives an ID to a group whose stored logs have none. */
  tick(): void {
    if (this.own.id !== 0) return;
    this.update();
    const { core, config } = this.#group;
    // Until the leader has applied an entry of its term, its configuration may lack a member.
    const isReady = core.role === "leader" && core.termAt(core.appliedIndex) === core.term;
    if (this.own.id !== 0 || !isReady) return;
    const without = this.#membersWithoutId();
    const members = [...config.voters, ...config.votersOutgoing, ...config.learners];
    if (!members.every((member) => member === core.id || without.has(member))) return;
    try {
      this.#draw(core.propose(NO_BYTES).index, 0);
    } catch (error) {
      // After a refusal, such as during a leadership transfer, the next tick tries again.
      if (!isRaftError(error) || error.code === "RAFT_INVARIANT") throw error;
    }
  }

  #unlessForked(
    message: PeerMessage | HostMessage | HistoryMessage,
  ): PeerMessage | HostMessage | undefined {
    if (isHistoryMessage(message)) return undefined;
    const fork = findFork(message, this.#group.core);
    if (fork === undefined) return message;
    if (fork.isCertain) this.#stopAt(fork, message.from);
    return undefined;
  }

  #stopAt({ index }: Fork, peer: NodeId): void {
    this.#fail(
      `the history has forked: node ${peer} has committed another entry at index ${index}, as after a ` +
        "majority was rolled back, or has lost its directories or unsynced writes. This node's " +
        "data is unchanged, and may hold acknowledged writes that the others lack",
    );
  }

  #adopt(theirs: History): void {
    const { core } = this.#group;
    // A member without entries may still start another history, which would need its own ID.
    if (theirs.id === 0 || core.lastIndex < FIRST_ENTRY) return;
    const { index, term } = theirs.start;
    if (theirs.isCommitted || core.termAt(index) === term) this.own = withoutLineage(theirs);
  }

  #draw(index: LogIndex, founders: number): void {
    const { host, core } = this.#group;
    const { random } = host.ports;
    const id = 1 + random.nextInt(2 ** 32) + random.nextInt(2 ** 20) * 2 ** 32;
    this.own = { id, founders, start: { index, term: core.term }, isCommitted: false };
  }

  #membersWithoutId(): Set<NodeId> {
    const { term } = this.#group.core;
    if (this.#withoutId?.term !== term) this.#withoutId = { term, members: new Set() };
    return this.#withoutId.members;
  }

  #stop(reason: string, theirs: History): void {
    const advice = haveOtherFounders(this.own, theirs)
      ? "Their `founders` differ: give all founders the same list, and later members none"
      : `This node has history ${hex(this.own)} and they have ${hex(theirs)}, as after directories were emptied`;
    this.#fail(`${reason}. ${advice}. Nothing was mixed, and this node's data is unchanged`);
  }

  #fail(finding: string): void {
    const message =
      `${finding}. To keep the other ` +
      "history, replace this node by one with an empty directory and a new node ID; to keep this " +
      "one, stop the other's members or remove this node from their group, and restart it " +
      "(@titan/raft/docs/raft/operations.md)";
    this.#group.fail(new RaftHostError({ code: "RAFT_HOST_OTHER_HISTORY", message }));
  }
}

function withoutLineage({ id, founders, start, isCommitted }: History): History {
  return { id, founders, start, isCommitted };
}

/** Returns a checksum of the members. It is 0 only if there is no configuration yet. */
function checksumOf({ voters, learners }: ConfigState): number {
  if (voters.length === 0) return 0;
  return crc32(`${voters.join(",")};${learners.join(",")}`) || 1;
}

function hex({ id }: History): string {
  return id === 0 ? "none" : id.toString(16);
}
