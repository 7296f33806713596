/**
 * Remembers the first index of each term of a log, so that a *fork* (members that have committed
 * different entries) can be detected even after compaction. A majority that was rolled back can reuse a
 * term number, so each leader also gives its term a random ID.
 *
 * Members exchange this list, their *lineage*, with each message. A stored log may lack the records of
 * some terms, so the list may have gaps. Each item states only that this log has that entry, or had it
 * before compaction.
 */

import { type LogIndex, type NodeId, shiftIndex, TERM_ZERO } from "../../core/ids.js";
import type { TermStart } from "../../core/storage.js";
import { MAX_TERMS } from "../../wal/term-codec.js";
import type { Lineage } from "../wire/host-message.js";
import type { CheckedGroup } from "./checked-group.js";

/** How many of the newest terms are always kept. */
const RECENT_TERMS = 32;
const MAX_PEERS = 1024;

export class TermStarts {
  /** Oldest first. It is replaced, never changed. */
  terms: readonly TermStart[];
  readonly #group: CheckedGroup;
  /** The newest term that each peer is known to share. Messages leave out the earlier ones. */
  readonly #shared = new Map<NodeId, TermStart | undefined>();
  /** Terms that begin up to here are committed. Later ones may still be overwritten. */
  #finalThrough: LogIndex;
  #hasHadLeader = false;

  constructor(group: CheckedGroup, stored: readonly TermStart[] = []) {
    const { core } = group;
    this.#group = group;
    this.#finalThrough = core.commitIndex;
    // A crash may have truncated a large write, so keep only the terms that the log still has.
    const found = stored.filter(
      ({ index, term }) => index <= core.lastIndex && (core.termAt(index) ?? term) === term,
    );
    this.terms = found.length === stored.length ? stored : found;
  }

  /**
   * Returns this log's lineage.
   * @param peer if given, terms before the newest one that this peer is known to share are left out
   */
  lineage(peer?: NodeId): Lineage {
    const { core } = this.#group;
    const shared = peer === undefined ? undefined : this.#shared.get(peer);
    const from = shared === undefined ? 0 : this.terms.lastIndexOf(shared);
    return {
      committed: { index: core.commitIndex, term: core.termAt(core.commitIndex) ?? TERM_ZERO },
      terms: from > 0 ? this.terms.slice(from) : this.terms,
      isPartial: from > 0,
    };
  }

  /**
   * Records which terms a peer has. A peer that sends no lineage is assumed to have them all, so
   * that it is sent as little as possible.
   * @returns the newest term that both logs have
   */
  hear(peer: NodeId, theirs: Lineage | undefined): TermStart | undefined {
    const shared = this.terms.findLast(
      (own) => theirs?.terms.some(({ term, id }) => term === own.term && id === own.id) ?? true,
    );
    if (this.#shared.size >= MAX_PEERS) this.#shared.clear();
    this.#shared.set(peer, shared);
    return shared;
  }

  /**
   * Copies from a peer's lineage the newer terms that this log also contains. Call `update` first.
   */
  adopt(theirs: Lineage): void {
    const { core } = this.#group;
    const newest = this.terms.at(-1);
    if (theirs.terms.at(-1)?.term === newest?.term) return;
    const committed = Math.min(core.commitIndex, theirs.committed.index);
    const added = theirs.terms.filter(({ index, term }) => {
      if (newest !== undefined && (term <= newest.term || index <= newest.index)) return false;
      const own = core.termAt(index);
      return own === undefined ? index <= committed : own === term;
    });
    if (added.length > 0) this.#append(added);
  }

  /** Drops the terms that were overwritten, and adds the one that this member has begun to lead. */
  update(): void {
    const { core } = this.#group;
    const isKept = ({ index, term }: TermStart): boolean =>
      index <= this.#finalThrough || core.termAt(index) === term;
    const newest = this.terms.at(-1);
    if (newest !== undefined && !isKept(newest)) this.terms = this.terms.filter(isKept);
    if (core.role === "leader" && this.terms.at(-1)?.term !== core.term) this.#begin();
    this.#finalThrough = core.commitIndex;
    this.#hasHadLeader ||= core.leader !== undefined;
  }

  #begin(): void {
    const { core, host } = this.#group;
    const { term } = core;
    let index = core.lastIndex;
    while (core.termAt(shiftIndex(index, -1)) === term) index = shiftIndex(index, -1);
    const previousTerm = core.termAt(shiftIndex(index, -1)) ?? TERM_ZERO;
    const id = host.ports.random.nextInt(2 ** 32);
    this.#append([{ index, term, id, previousTerm, isAfterRestart: !this.#hasHadLeader }]);
  }

  /**
   * Adds terms, and trims the list to `MAX_TERMS`. A fork begins with the first term after a
   * restart, so other terms are dropped first.
   */
  #append(added: readonly TermStart[]): void {
    const terms = [...this.terms, ...added];
    while (terms.length > MAX_TERMS) {
      const ordinary = terms.slice(0, -RECENT_TERMS).findIndex((start) => !start.isAfterRestart);
      terms.splice(Math.max(0, ordinary), 1);
    }
    this.terms = terms;
  }
}
