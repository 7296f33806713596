/**
 * Collects facts about one group from all of its members: who led each term, and which entries were
 * committed and applied. A known fact holds forever, so an observation that contradicts it is a
 * safety violation. Both the host simulator and the tests' simulator of bare Raft cores use this
 * class.
 */

import { crc32 } from "node:zlib";
import type { Entry } from "../core/entry.js";

/** An entry that some member holds. */
interface KnownEntry {
  readonly digest: number;
  /** Term of the entry before it. */
  readonly termBefore: number | undefined;
}

export interface CommittedEntry {
  readonly term: number;
  /**
   * A term in which the entry was seen to be committed. It may be later than the term of the
   * commit.
   */
  readonly knownInTerm: number;
}

/** The voters of a configuration. `outgoing` is non-empty only in a joint configuration. */
export interface Voters {
  readonly incoming: readonly number[];
  readonly outgoing: readonly number[];
}

/** The state of all members after a command. */
export interface KnownState {
  readonly chain: number;
  fingerprint?: string | number;
  result?: string;
}

const TYPE_FACTORS = { normal: 1, "config-change": 2, "single-config-change": 3 } as const;

/** Whether a majority of each half agrees. It avoids the core's quorum code, which is under test. */
export function isQuorum({ incoming, outgoing }: Voters, agrees: (id: number) => boolean): boolean {
  const isMajority = (half: readonly number[]): boolean =>
    half.filter(agrees).length * 2 > half.length;
  return isMajority(incoming) && (outgoing.length === 0 || isMajority(outgoing));
}

export class GroupFacts {
  readonly #leaders = new Map<number, number>();
  /** All entries seen, by index and term. */
  readonly #entries = new Map<string, KnownEntry>();
  /** Committed entries by index, without gaps from the first one known. */
  readonly committed = new Map<number, CommittedEntry>();
  lastCommitted = 0;
  /** States by the index of their last command. */
  readonly states = new Map<number, KnownState>([[0, { chain: 0 }]]);
  /** The index at which each operation was applied. */
  readonly operations = new Map<number, number>();
  /** Operations that were refused permanently. */
  readonly refused = new Set<number>();
  /** The latest configuration that any member has applied. */
  newestConfig: { readonly changedAt: number; readonly voters: Voters } | undefined;
  /** The lowest index that a read which begins now may see. */
  floor = 0;

  /** @returns a description, if another node has led `term` */
  noteLeader(term: number, node: number): string | undefined {
    const other = this.#leaders.getOrInsert(term, node);
    return other === node ? undefined : `nodes ${other} and ${node} both lead term ${term}`;
  }

  /** @returns a description, if the entry contradicts another one with the same index and term */
  noteEntry(entry: Entry, termBefore: number | undefined): string | undefined {
    const key = `${entry.index}/${entry.term}`;
    const digest = crc32(entry.data, TYPE_FACTORS[entry.type]);
    const known = this.#entries.get(key);
    if (known === undefined) {
      this.#entries.set(key, { digest, termBefore });
      return undefined;
    }
    if (known.digest !== digest) return `two entries of index and term ${key}`;
    const isSame =
      known.termBefore === undefined || termBefore === undefined || known.termBefore === termBefore;
    if (!isSame) {
      return `the entry before ${key} has term ${known.termBefore} and term ${termBefore}`;
    }
    return undefined;
  }

  /** @returns a description, if another entry was committed at `index` */
  noteCommitted(index: number, term: number, knownInTerm: number): string | undefined {
    const known = this.committed.get(index);
    if (known === undefined) {
      this.committed.set(index, { term, knownInTerm });
      this.lastCommitted = Math.max(this.lastCommitted, index);
      return undefined;
    }
    if (known.term === term) return undefined;
    return `index ${index} was committed with term ${known.term} and with term ${term}`;
  }

  /** The last index that was committed, as far as is known, before `term`. */
  lastCommittedBefore(term: number): number {
    for (let index = this.lastCommitted; index > 0; index -= 1) {
      const known = this.committed.get(index);
      if (known !== undefined && known.knownInTerm < term) return index;
    }
    return 0;
  }

  /** @returns a description, if another member had another state at `index` */
  noteState(index: number, chain: number): string | undefined {
    const known = this.states.getOrInsert(index, { chain });
    return known.chain === chain ? undefined : `members differ after the command at ${index}`;
  }

  /** The index of the last command at `index` or before; 0 when there is none. */
  lastCommandUpTo(index: number): number {
    let last = index;
    while (last > 0 && !this.states.has(last)) last -= 1;
    return last;
  }

  /** @returns a description, if the operation was refused or applied at another index */
  noteOperation(operation: number, index: number): string | undefined {
    if (this.refused.has(operation))
      return `operation ${operation} was refused, and is at ${index}`;
    const known = this.operations.getOrInsert(operation, index);
    if (known === index) return undefined;
    return `operation ${operation} was applied at ${known} and at ${index}`;
  }
}
