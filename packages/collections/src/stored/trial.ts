/** Finds the duplicates that a series of `putMany` calls would meet, without writing. */
import type { CallOptions } from "@titan/kv-common";
import type { Context } from "../records/context/context.js";
import { type Entry, readOwners } from "../records/writes/changes.js";
import type { WriteTrial } from "./api.js";

/** The most records and unique values that a trial remembers. It checks no further ones. */
const MAX_REMEMBERED = 1_000_000;
const MAX_CHARACTERS = 64 * 2 ** 20;

export class Trial implements WriteTrial {
  readonly #context: Context;
  /** The keys of the unique entries of each record so far, by its ID. Its stored entries no longer count. */
  readonly #entries = new Map<string, readonly string[]>();
  /** The ID that has taken each of those keys. */
  readonly #owners = new Map<string, string>();
  #characters = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  async add(
    records: readonly unknown[],
    options?: CallOptions,
  ): Promise<{ at: number; message: string } | undefined> {
    const context = this.#context;
    const indexes = context.definitions.last?.indexes.filter(({ stored }) => stored.unique) ?? [];
    const isFull =
      this.#entries.size + this.#owners.size >= MAX_REMEMBERED ||
      this.#characters >= MAX_CHARACTERS;
    if (indexes.length === 0 || isFull) return undefined;
    // As in `putMany`, the last record of a key counts, and all give up their values before any takes one.
    const wanted = new Map<string, (Entry & { readonly at: number })[]>();
    for (const [at, record] of records.entries()) {
      const { id, data } = context.codec.encode(record);
      const entries = indexes.flatMap((index) =>
        index.entriesOfStored(data, id).map((key) => ({ key, id, index, at })),
      );
      wanted.set(id, entries);
      for (const key of this.#entries.get(id) ?? []) this.#owners.delete(key);
      this.#entries.set(
        id,
        entries.map(({ key }) => key),
      );
      this.#characters += id.length;
    }
    const entries = [...wanted.values()].flat();
    const stored = await context.store.transaction((tx) => readOwners(context, tx, entries), {
      ...options,
      readOnly: true,
    });
    for (const { key, id, index, at } of entries) {
      const present = stored.get(key);
      const owner =
        present === undefined || this.#entries.has(present) ? this.#owners.get(key) : present;
      if (owner !== undefined) return { at, message: index.duplicate(key, id, owner).message };
      this.#owners.set(key, id);
      this.#characters += key.length;
    }
    return undefined;
  }
}
