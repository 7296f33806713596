/**
 * Keeps short transactions from starving one that reads many keys or reads slowly. While that
 * transaction has its turn (see `scheduling/key-turns.ts`), the others delay any commit that writes
 * a key which it read in its last attempt.
 */
import { toLatin1 } from "../keys/key-span.js";
import { AFTER_ALL_KEYS } from "../keys/sorted-map.js";
import { SpanTree } from "../keys/span-tree.js";
import type { Turn } from "../scheduling/key-turns.js";
import type { BufferedWrite, CommitRequest, KeyRead } from "./backend.js";

interface Holder {
  readonly turn: Turn;
  readonly keyspace: string;
  readonly names: ReadonlySet<string>;
  readonly ranges: SpanTree<true>;
  readonly ended: Promise<void>;
}

export class Priority {
  #holder: Holder | undefined;

  /**
   * Protects the reads of an attempt that ended in a conflict, until `turn` ends. It does nothing
   * if another turn has priority.
   */
  claim(turn: Turn, keyspace: string, { reads, ranges }: CommitRequest<KeyRead>): void {
    if (this.#holder !== undefined || turn.hasEnded) return;
    const ended = new Promise<void>((resolve) => {
      turn.onEnd = () => {
        this.#holder = undefined;
        resolve();
      };
    });
    const names = new Set(reads.map(({ key }) => toLatin1(key)));
    const spans = new SpanTree<true>();
    for (const { from, to } of ranges) {
      spans.add({ from: toLatin1(from), to: toLatin1(to) || AFTER_ALL_KEYS }, true);
    }
    this.#holder = { turn, keyspace, names, ranges: spans, ended };
  }

  /** Ends the priority of `turn`, if it has any, without ending the turn itself. */
  release(turn: Turn | undefined): void {
    if (turn === undefined || this.#holder?.turn !== turn) return;
    turn.onEnd?.();
    turn.onEnd = undefined;
  }

  /** @returns a promise if these writes have to wait */
  delay(
    turn: Turn | undefined,
    keyspace: string,
    writes: readonly BufferedWrite[],
  ): Promise<void> | undefined {
    const holder = this.#holder;
    if (holder === undefined || holder.turn === turn || holder.keyspace !== keyspace)
      return undefined;
    const isProtected = (name: string): boolean =>
      holder.names.has(name) || holder.ranges.find(name).length > 0;
    return writes.some(({ key }) => isProtected(toLatin1(key))) ? holder.ended : undefined;
  }
}
