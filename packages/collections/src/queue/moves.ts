/**
 * A *move* is the only way in which workers change a job: it replaces a job's key, provided that the
 * key still exists. A deleted key is never written again, so a move applies at most once. If the
 * outcome of a move is unknown, repeating it reveals the outcome.
 */
import type { Key, KeyValueStore, TxnRequest } from "@titan/kv-common";
import { lacksRoom } from "./failures.js";

export type ByteStore = KeyValueStore<Uint8Array, Uint8Array>;

export interface Move {
  readonly from: Key;
  /**
   * The entries to write, with the job's new entry first. The list is empty for a job that has
   * succeeded.
   */
  readonly to: readonly { readonly key: string; readonly value: Uint8Array }[];
  readonly links?: Links;
  /**
   * Whether an earlier try may have been applied. If not, an existing destination key must have
   * been written by another worker.
   */
  readonly isInDoubt: boolean;
}

/** The further conditions and writes with which a keyed job's pointer and label follow it. */
export interface Links {
  readonly if: NonNullable<TxnRequest<Uint8Array>["if"]>;
  readonly then: NonNullable<TxnRequest<Uint8Array>["then"]>;
}

interface Group {
  readonly moves: Move[];
  /** Resolves to false if the group wrote nothing. Each move then has to be tried separately. */
  readonly isApplied: Promise<boolean>;
}

const MAX_GROUP_MOVES = 64;
const MAX_GROUPED_VALUE_BYTES = 8_192;

export class Mover {
  readonly #store: ByteStore;
  #group: Group | undefined;

  constructor(store: ByteStore) {
    this.#store = store;
  }

  /**
   * Small moves that begin together share one call.
   * @returns whether the job is now at its new key, by this call or by an earlier one with this move
   */
  async apply(move: Move): Promise<boolean> {
    const isSmall = move.to.every(({ value }) => value.length <= MAX_GROUPED_VALUE_BYTES);
    if (isSmall && (await this.#join(move))) return true;
    const evidence = move.isInDoubt ? move.to.slice(0, 1) : [];
    const otherwise = evidence.map(({ key }) => ({ type: "get" as const, key }));
    const request = { ...requestOf([move]), otherwise };
    const { succeeded, answers } = await this.#store.txn(request).catch(async (error: unknown) => {
      if (!lacksRoom(error)) throw error;
      // A full quota also refuses a move whose source key is gone, since deleting that key would
      // free no room. So check the condition alone to tell the two cases apart.
      const result = await this.#store.txn({ ...request, then: [] });
      if (result.succeeded) throw error;
      return result;
    });
    return succeeded || (answers[0]?.type === "get" && answers[0].entry !== undefined);
  }

  #join(move: Move): Promise<boolean> {
    if (this.#group === undefined || this.#group.moves.length === MAX_GROUP_MOVES) {
      const moves: Move[] = [];
      this.#group = { moves, isApplied: Promise.resolve().then(() => this.#applyGroup(moves)) };
    }
    this.#group.moves.push(move);
    return this.#group.isApplied;
  }

  async #applyGroup(moves: readonly Move[]): Promise<boolean> {
    if (this.#group?.moves === moves) this.#group = undefined;
    // Two workers of this process can claim the same job if its hold has expired. In one shared
    // transaction, both claims would pass the condition.
    const sources = new Set(moves.map(({ from }) => String(from)));
    if (moves.length === 1 || sources.size < moves.length) return false;
    try {
      return (await this.#store.txn(requestOf(moves))).succeeded;
    } catch (error) {
      if (lacksRoom(error)) return false;
      throw error;
    }
  }
}

function requestOf(moves: readonly Move[]): TxnRequest<Uint8Array> {
  return {
    if: moves.flatMap(({ from, links }) => [{ key: from, exists: true }, ...(links?.if ?? [])]),
    then: moves.flatMap(({ from, to, links }) => [
      { type: "delete" as const, key: from },
      ...(links?.then ?? []),
      ...to.map(({ key, value }) => ({ type: "put" as const, key, value })),
    ]),
  };
}
