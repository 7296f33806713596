/**
 * Adds the schema's new defaults of indexed fields to the definition. An index holds only stored
 * values, so the sweep of `migrations.ts` then upgrades the existing records, and programs without
 * a default mark the records that lack it.
 */
import type { CallOptions } from "@titan/kv-common";
import { isDefault, lists, withComputations } from "../format/computations.js";
import type { StoredDefinition } from "../format/definition.js";
import { entryOf, isMigrating, type StoredMigration } from "../format/migration-states.js";
import type { Context } from "../records/context/context.js";
import { editDefinition, withEntry, withIndexes } from "./definition-edits.js";

/** Returns `old` itself if its indexes list the program's defaults already. */
export function withDefaults({ computed }: Context, old: StoredDefinition): StoredDefinition {
  return withIndexes(old, (index) => {
    const added = computed.of(index).filter((one) => isDefault(one) && !lists(index, one));
    return added.length === 0 ? index : withComputations(index, added);
  });
}

/**
 * Adds new defaults to the definition, and sets the program's version to "building", so that
 * `migrate` stores them in the existing records.
 */
export async function registerDefaults(
  context: Context,
  stored: StoredDefinition,
  options: CallOptions,
): Promise<StoredDefinition> {
  const { layout, codec } = context;
  if (withDefaults(context, stored) === stored) return stored;
  return editDefinition(context, options, ({ stored: old }, tx) => {
    const next = withDefaults(context, old);
    if (next === old) return old;
    const { version } = codec;
    const entry: StoredMigration = { id: `${version}`, version, state: "building" };
    tx.delete(layout.buildKey(entry.id));
    if (!isMigrating(old, version)) return withEntry(next, { ...entry, onlyDefaults: true });
    const check = entryOf(old, version)?.check;
    const kept = old.indexes.filter((index) => next.indexes.includes(index)).map(({ id }) => id);
    const unchanged = kept.filter((id) => check?.unchanged.includes(id));
    return withEntry(next, { ...entry, check: check && { ...check, unchanged } });
  });
}
