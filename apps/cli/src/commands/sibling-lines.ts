/**
 * Imports *siblings*, the concurrent values of a key in a quorum keyspace. An export has one line for
 * each sibling, oldest first, and flags all but the first as siblings.
 */

import type { QuorumPutOptions } from "@titan/client";
import { type ImportEntry, lossError, SIBLINGS_LOST } from "@titan/kv-common/import";
import { isClientError } from "../failure.js";
import type { CommandContext } from "../parse/command.js";

export class SiblingLines {
  readonly #context: CommandContext;
  readonly #acceptsLoss: boolean;
  #lastKey: Uint8Array | undefined;
  #isRaft = false;

  constructor(context: CommandContext, acceptsLoss: boolean) {
    this.#acceptsLoss = acceptsLoss;
    this.#context = context;
  }

  /**
   * Whether an entry is a further sibling of the previous entry's key. Call it for each unexpired
   * entry. The first entry of a key replaces the stored values instead.
   */
  continuesKey({ key, isSibling }: ImportEntry): boolean {
    const previous = this.#lastKey;
    this.#lastKey = key;
    return isSibling === true && previous !== undefined && key.equals(previous);
  }

  /**
   * Adds a value as a further sibling of its key. The put's result shows whether this is a quorum
   * keyspace; listing keyspaces could fail on a node that is cut off.
   * @returns false, and warns once, if the target is not a quorum keyspace
   * @throws InputError in that case, unless the user has accepted the loss
   */
  async add(entry: ImportEntry, options: QuorumPutOptions): Promise<boolean> {
    const { key, value } = entry;
    const { client, settings, print } = this.#context;
    if (!this.#isRaft && settings.keyspace) {
      try {
        await client.quorum(settings.keyspace).put(key, value, { ...options, context: "" });
        return true;
      } catch (error) {
        if (!isClientError(error) || error.reason !== "NOT_QUORUM_KEYSPACE") throw error;
      }
    }
    if (!this.#acceptsLoss) throw lossError(SIBLINGS_LOST, entry);
    if (this.#isRaft) return false;
    this.#isRaft = true;
    await print.warn(SIBLINGS_LOST);
    return false;
  }
}
