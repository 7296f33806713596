/** An export has one line for each sibling of a key, oldest first. All but the first are marked. */

import type { ImportEntry } from "@titan/platform/import";
import type { CommandContext } from "../parse/command.js";

export class SiblingLines {
  readonly #context: CommandContext;
  #lastKey: Uint8Array | undefined;
  #keyspace: Promise<string | undefined> | undefined;

  constructor(context: CommandContext) {
    this.#context = context;
  }

  /** Call it for each unexpired entry. The first of a key replaces the stored values. */
  continuesKey({ key, isSibling }: ImportEntry): boolean {
    const previous = this.#lastKey;
    this.#lastKey = key;
    return isSibling === true && previous !== undefined && key.equals(previous);
  }

  /** The target's name if it is a quorum keyspace. Otherwise this warns, once. */
  keyspace(): Promise<string | undefined> {
    this.#keyspace ??= this.#lookUp();
    return this.#keyspace;
  }

  async #lookUp(): Promise<string | undefined> {
    const { client, call, settings, print } = this.#context;
    const keyspaces = await client.admin.listKeyspaces(call);
    const target = keyspaces.find(({ name }) => name === settings.keyspace);
    if (target?.quorum !== undefined) return target.name;
    await print.warn(
      "the target is not a quorum keyspace, so only the newest sibling of each key is kept",
    );
    return undefined;
  }
}
