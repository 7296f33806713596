/**
 * The messages that hosts exchange about a group, in addition to those of the Raft protocol. A
 * *history* identifies the bootstrap that a log descends from; see `identity/group-identity.ts`.
 */

import type { LogIndex, LogPosition, Term } from "../../core/ids.js";
import type { Addressed, PeerMessage } from "../../core/message.js";
import type { History, TermStart } from "../../core/storage.js";

/** Where each term of a member's log begins, and how far the log is committed. */
export interface Lineage {
  readonly committed: LogPosition;
  readonly terms: readonly TermStart[];
  /** Whether earlier terms are left out, because the recipient should have the first listed one. */
  readonly isPartial: boolean;
}

/** The description of the sender's log in a message. A full frame omits the lineage. */
export interface StatedHistory extends History {
  readonly lineage?: Lineage | undefined;
}

/**
 * With `sleep-request`, an idle leader whose log ends at `index`, all committed, asks a member to
 * stop its clock for the group. With `sleep-response`, the member says that it has done so.
 */
export interface SleepMessage extends Addressed {
  readonly type: "sleep-request" | "sleep-response";
  readonly term: Term;
  readonly index: LogIndex;
}

/**
 * `resume-request` asks how much of the interrupted snapshot `name` the receiver has, and
 * `resume-response` answers with `offset`. In a stream's header, `offset` is where the body begins.
 */
export interface ResumeMessage extends Addressed {
  readonly type: "resume-request" | "resume-response";
  /** The sender's name for the snapshot. The receiver only compares it. */
  readonly name: string;
  readonly offset: number;
}

/**
 * With `lease-request`, the leader of `term` asks for a promise not to elect another for
 * `promiseMs`. `lease-response` gives that promise, and repeats the `round`.
 */
export interface LeaseMessage extends Addressed {
  readonly type: "lease-request" | "lease-response";
  readonly term: Term;
  readonly round: number;
  readonly promiseMs: number;
}

/**
 * Asks the leader to announce new commit indexes without delay, because the sender's application is
 * waiting for them.
 */
interface NoticeRequest extends Addressed {
  readonly type: "notice-request";
}

/**
 * With `transfer-refusal`, a reluctant member answers a `timeout-now`, and with `transfer-offer` it
 * withdraws that answer. A leader that has resigned sends `transfer-demand` ahead of a `timeout-now` once
 * no member has accepted. See `hand-over.ts`.
 */
export interface TransferMessage extends Addressed {
  readonly type: "transfer-refusal" | "transfer-demand" | "transfer-offer";
  readonly term: Term;
}

/** Stands in for a heartbeat response while the leader's heartbeats are behind its bulk data. */
interface BacklogNotice extends Addressed {
  readonly type: "backlog-notice";
  readonly term: Term;
}

/**
 * Asks for or returns a member's history, which is attached to every message. A response repeats
 * the request's `round`.
 */
export interface HistoryQuery extends Addressed {
  readonly type: "history-request" | "history-response";
  readonly round: number;
}

/**
 * Tells a member with a different history to stop. The sender is a leader that counts it as a
 * member, and has just been confirmed by a quorum of its `voters`.
 */
interface HistoryClaim extends Addressed {
  readonly type: "history-claim";
  readonly voters: number;
}

/**
 * Messages sent only to compare histories, for example in a conflict; see `identity/conflict.ts`.
 */
export type HistoryMessage = HistoryQuery | HistoryClaim;

/** The messages that a hosted group handles itself, without its core. */
export type HostMessage =
  SleepMessage | LeaseMessage | NoticeRequest | TransferMessage | BacklogNotice;

/** Asks whether the recipient follows the sender in all these terms; see `shared-probes.ts`. */
export interface TermsRequest extends Addressed {
  readonly type: "terms-request";
  readonly round: number;
  readonly terms: readonly { readonly group: number; readonly term: Term }[];
}

export interface TermsResponse extends Addressed {
  readonly type: "terms-response";
  readonly round: number;
  readonly isFollowing: boolean;
}

export type TermsMessage = TermsRequest | TermsResponse;

export type WireMessage = PeerMessage | HostMessage | ResumeMessage | HistoryMessage | TermsMessage;

export function withLineage(history: History, lineage: Lineage): StatedHistory {
  const { id, founders, start, isCommitted } = history;
  return { id, founders, start, isCommitted, lineage };
}

export function isHistoryMessage(message: WireMessage): message is HistoryMessage {
  const { type } = message;
  return type === "history-request" || type === "history-response" || type === "history-claim";
}

export function isSleepMessage(message: WireMessage): message is SleepMessage {
  return message.type === "sleep-request" || message.type === "sleep-response";
}

export function isLeaseMessage(message: WireMessage): message is LeaseMessage {
  return message.type === "lease-request" || message.type === "lease-response";
}

export function isTransferMessage(message: WireMessage): message is TransferMessage {
  const { type } = message;
  return type === "transfer-refusal" || type === "transfer-demand" || type === "transfer-offer";
}

export function isTermsMessage(message: WireMessage): message is TermsMessage {
  return message.type === "terms-request" || message.type === "terms-response";
}

export function isResumeMessage(message: WireMessage): message is ResumeMessage {
  return message.type === "resume-request" || message.type === "resume-response";
}
