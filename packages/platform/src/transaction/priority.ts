/**
 * Keeps short transactions from starving one that reads much or slowly. For one turn of that
 * transaction, the others delay commits that write what it read in its last attempt.
 */
import { isWithin, type KeySpan } from "../key-span.js";
import type { Turn } from "../key-turns.js";
import { nameOf } from "./attempt.js";
import type { BufferedWrite, CommitRequest, KeyRead } from "./backend.js";

/** Every write of the others is compared with each protected range. */
const MAX_RANGES = 64;

interface Holder {
  readonly turn: Turn;
  readonly keyspace: string;
  readonly names: ReadonlySet<string>;
  readonly ranges: readonly KeySpan[];
  readonly ended: Promise<void>;
}

export class Priority {
  #holder: Holder | undefined;

  /** Does nothing while another turn has priority. */
  claim(turn: Turn, keyspace: string, { reads, ranges }: CommitRequest<KeyRead>): void {
    if (this.#holder !== undefined || turn.hasEnded) return;
    const ended = new Promise<void>((resolve) => {
      turn.onEnd = () => {
        this.#holder = undefined;
        resolve();
      };
    });
    const names = new Set(reads.map(({ key }) => nameOf(key)));
    this.#holder = { turn, keyspace, names, ranges: ranges.slice(0, MAX_RANGES), ended };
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
    const isProtected = ({ key }: BufferedWrite): boolean =>
      holder.names.has(nameOf(key)) || holder.ranges.some((range) => isWithin(range, key));
    return writes.some(isProtected) ? holder.ended : undefined;
  }
}
