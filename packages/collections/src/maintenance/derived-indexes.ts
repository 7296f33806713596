/**
 * Notes in the definition which indexes have a field that the schema converts or computes. Writers
 * without that schema then mark their records (see `records/context/markers.ts`).
 *
 * Older records may have other values than the schema now gives, and the index would miss them.
 * Converting them cannot be undone, so the program has to ask for that with a migration.
 */
import type { CallOptions } from "@titan/kv-common";
import type { StoredDefinition } from "../format/definition.js";
import { dataOf, type IndexLayout, keyOf, type StoredIndex } from "../format/layout.js";
import { isMigrating, newestVersionOf } from "../format/migration-states.js";
import { CollectionError } from "../model/errors.js";
import { versionOf } from "../records/codec/migrating-codec.js";
import type { Context } from "../records/context/context.js";
import { changesEntries, derives, putMarkers } from "../records/context/markers.js";
import { inOwnLine } from "../records/context/scopes.js";
import { withDerivedValues } from "../records/writes/derived-values.js";
import { recordEntries } from "../records/writes/unstored-defaults.js";
import { fillDefaults } from "../records/writes/writes.js";
import { editDefinition } from "./definition-edits.js";
import { type Defaults, derivedPaths } from "./indexed-defaults.js";
import { retrying } from "./sweep.js";

/** @throws CollectionError `COLLECTION_DEFINITION_CHANGED` if a record needs a migration */
export async function registerDerived(
  context: Context,
  stored: StoredDefinition,
  found: Defaults,
  options: CallOptions,
): Promise<void> {
  const { store, layout, definitions, codec } = context;
  // An older program cannot check the newer records.
  if (codec.version < newestVersionOf(stored)) return;
  const updated = (index: StoredIndex): StoredIndex =>
    withConverted(context, index, found, isMigrating(stored, codec.version));
  const needsCheck = (index: StoredIndex): boolean =>
    index.unchecked === true && derives(context, index);
  const checked = (definitions.last?.indexes ?? []).filter((one) =>
    needsCheck(updated(one.stored)),
  );
  if (checked.length === 0 && stored.indexes.every((index) => updated(index) === index)) return;
  await forEachUnconverted(context, checked, options, async (id, { id: indexId, name: index }) => {
    // A marked record is converted before a query reads the index.
    for (const reason of [indexId, `${codec.version}`])
      if (await store.has(layout.markerPrefix(reason) + id, options)) return;
    const message = `index "${index}" would miss records such as ${layout.describe(id)}, whose indexed values the schema converts; to store the converted values, add a migration with up: (record) => record`;
    throw new CollectionError("COLLECTION_DEFINITION_CHANGED", message, { index, key: keyOf(id) });
  });
  await editIndexes(context, options, updated);
  // Other writers did not mark what they stored during the check.
  await forEachUnconverted(context, checked, options, (id, index) =>
    store.transaction(
      (tx) => putMarkers(context, tx, [layout.markerPrefix(index.id) + id]),
      inOwnLine(layout, { ...options, independent: true }),
    ),
  );
  if (checked.length === 0) return;
  await editIndexes(context, options, (index) => {
    const { unchecked: _, ...rest } = index;
    return needsCheck(index) && checked.some((one) => one.stored.id === index.id) ? rest : index;
  });
}

async function editIndexes(
  context: Context,
  options: CallOptions,
  edit: (index: StoredIndex) => StoredIndex,
): Promise<void> {
  await editDefinition(context, options, ({ stored: old }) => {
    const indexes = old.indexes.map(edit);
    return indexes.every((index, at) => index === old.indexes[at]) ? old : { ...old, indexes };
  });
}

/**
 * Adds the paths that the program converts. Returns `index` itself if nothing changes.
 * @param replaces whether to remove the other paths. Only a migration shows that a program without
 *   a transform is the newer one.
 */
function withConverted(
  { declared }: Context,
  index: StoredIndex,
  found: Defaults,
  replaces: boolean,
): StoredIndex {
  const declaration = declared.find(({ name }) => name === index.name);
  const own = declaration === undefined ? [] : derivedPaths(declaration, found);
  if (own.length === 0) return index;
  const old = index.converted ?? [];
  const kept = old.filter((path) => !replaces || own.includes(path));
  const converted = [...new Set([...kept, ...own])];
  if (converted.join() === old.join()) return index;
  const hasNewPath = own.some((path) => !old.includes(path));
  return { ...index, derived: true, converted, ...(hasNewPath && { unchecked: true }) };
}

async function forEachUnconverted(
  context: Context,
  indexes: readonly IndexLayout[],
  options: CallOptions,
  visit: (id: string, index: StoredIndex) => Promise<void>,
): Promise<void> {
  if (indexes.length === 0) return;
  await retrying(async () => {
    for await (const [id, text] of recordEntries(context, Number.POSITIVE_INFINITY, options)) {
      for (const index of indexes)
        if (isUnconverted(context, index, id, text)) await visit(id, index.stored);
    }
  });
}

function isUnconverted(context: Context, index: IndexLayout, id: string, text: string): boolean {
  const data = dataOf(text);
  // A record of an earlier version is converted by its migration.
  if (data === undefined || versionOf(data) !== context.codec.version) return false;
  if (withDerivedValues(context, text, id, [index]) === undefined) return false;
  // A missing value is stored without a migration, since that loses nothing.
  fillDefaults(context, data);
  const renewed = withDerivedValues(context, JSON.stringify(data), id, [index]);
  return renewed !== undefined && changesEntries(context, id, data, renewed.data);
}
