/** Finds the duplicates that a series of `putMany` calls would meet, without writing. */
import type { CallOptions } from "@titan/kv-common";
import type { Context } from "../records/context/context.js";
import { type Entry, readOwners } from "../records/writes/changes.js";
import type { TrialMemory, WriteTrial } from "./api.js";

/** Precedes a record's ID, for the keys of its unique entries so far. Its stored entries no longer count. */
const ENTRIES = "e";
/** Precedes one of those keys, for the ID that has taken it. */
const OWNER = "o";

export class Trial implements WriteTrial {
  readonly #context: Context;
  readonly #memory: TrialMemory;

  constructor(context: Context, memory: TrialMemory) {
    this.#memory = memory;
    this.#context = context;
  }

  async add(
    records: readonly unknown[],
    options?: CallOptions,
  ): Promise<{ at: number; message: string } | undefined> {
    const context = this.#context;
    const memory = this.#memory;
    const indexes = context.definitions.last?.indexes.filter(({ stored }) => stored.unique) ?? [];
    if (indexes.length === 0) return undefined;
    // As in `putMany`, the last record of a key counts, and all give up their values before any takes one.
    const wanted = new Map<string, (Entry & { readonly at: number })[]>();
    for (const [at, record] of records.entries()) {
      const { id, data } = context.codec.encode(record);
      const entries = indexes.flatMap((index) =>
        index.entriesOfStored(data, id).map((key) => ({ key, id, index, at })),
      );
      wanted.set(id, entries);
      const earlier = JSON.parse(memory.get(ENTRIES + id) ?? "[]") as string[];
      for (const key of earlier) memory.delete(OWNER + key);
      memory.set(ENTRIES + id, JSON.stringify(entries.map(({ key }) => key)));
    }
    const entries = [...wanted.values()].flat();
    const stored = await context.store.transaction((tx) => readOwners(context, tx, entries), {
      ...options,
      readOnly: true,
    });
    for (const { key, id, index, at } of entries) {
      const present = stored.get(key);
      const isReleased = present === undefined || memory.get(ENTRIES + present) !== undefined;
      const owner = isReleased ? memory.get(OWNER + key) : present;
      if (owner !== undefined) return { at, message: index.duplicate(key, id, owner).message };
      memory.set(OWNER + key, id);
    }
    return undefined;
  }
}
