/** Changes the stored definition of a collection. */

import type { CallOptions } from "@titan/kv-common";
import { withSafeIndexes } from "../format/bigints.js";
import { type Definition, formatOf, type StoredDefinition } from "../format/definition.js";
import type { StoredIndex } from "../format/layout.js";
import type { StoredMigration } from "../format/migration-states.js";
import type { Context, TextTransaction } from "../records/context/context.js";
import { inOwnLine } from "../records/context/scopes.js";
import { retrying } from "./sweep.js";

/**
 * Applies `edit` to the definition in a transaction of its own, and returns the result.
 * @param edit returns `old.stored` itself to change nothing. It must be safe to repeat.
 * @param initial the text of the definition to create if there is none
 */
export async function editDefinition(
  { store, layout, definitions, defaultTtl }: Context,
  options: CallOptions,
  edit: (old: Definition, tx: TextTransaction) => StoredDefinition | Promise<StoredDefinition>,
  initial?: string,
): Promise<StoredDefinition> {
  const work = async (tx: TextTransaction): Promise<string> => {
    const text = await tx.get(layout.definitionKey);
    const old = definitions.parse(text ?? initial);
    const next = await edit(old, tx);
    if (next === old.stored && text !== undefined) return text;
    await defaultTtl.enforce(options);
    const edited = JSON.stringify({ ...withSafeIndexes(old.stored, next), format: formatOf(next) });
    tx.put(layout.definitionKey, edited);
    return edited;
  };
  const text = await retrying(() =>
    store.transaction(work, inOwnLine(layout, { ...options, independent: true })),
  );
  return definitions.parse(text).stored;
}

/** Adds the entry of a version to the definition's `migrations`, or replaces it. */
export function withEntry(old: StoredDefinition, entry: StoredMigration): StoredDefinition {
  const others = old.migrations?.filter(({ version }) => version !== entry.version) ?? [];
  return { ...old, migrations: [...others, entry] };
}

/** Applies `edit` to each index. Returns `old` itself if each result is the index itself. */
export function withIndexes(
  old: StoredDefinition,
  edit: (index: StoredIndex) => StoredIndex,
): StoredDefinition {
  const indexes = old.indexes.map(edit);
  return indexes.every((index, at) => index === old.indexes[at]) ? old : { ...old, indexes };
}
