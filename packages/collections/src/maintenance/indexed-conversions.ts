/**
 * Adds the schema's new conversions of indexed fields to the definition, such as a first or a
 * further transform. Programs without them then mark what they write.
 *
 * Older records may have other values than the schema now gives, and the index would miss them. A
 * missing value is stored, since that loses nothing. Replacing one cannot be undone, so the program
 * has to ask for that with a migration.
 */
import type { CallOptions } from "@titan/kv-common";
import { isDefault, lists, withComputations, withoutConversions } from "../format/computations.js";
import type { Definition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf, type IndexLayout, keyOf, type StoredIndex } from "../format/layout.js";
import { isMigrating, newestVersionOf } from "../format/migration-states.js";
import { CollectionError } from "../model/errors.js";
import { Memory } from "../model/memory.js";
import { versionOf } from "../records/codec/migrating-codec.js";
import { type Context, readLeniently, type TextTransaction } from "../records/context/context.js";
import { ownReasons, putMarkers } from "../records/context/markers.js";
import { upgradeRecords } from "../records/writes/writes.js";
import { editDefinition, withIndexes } from "./definition-edits.js";
import { sweep } from "./sweep.js";

/** A record without a marker, which the index holds by other values than the schema gives. */
interface Outdated {
  readonly id: string;
  readonly text: string;
  readonly index: IndexLayout;
}

/** The searches that have found no outdated record. A process does not repeat them. */
const searches = new Memory(() => ({ hasPassed: false }));

/**
 * @param isThorough whether to check the records for the computations that are listed already
 * @throws CollectionError `COLLECTION_DEFINITION_CHANGED` if a record needs a migration
 */
export async function registerConversions(
  context: Context,
  options: CallOptions,
  isThorough: boolean = false,
): Promise<void> {
  const { definitions, codec, computed } = context;
  const { stored, indexes } = definitions.last as Definition;
  // An older program cannot check the newer records.
  if (codec.version < newestVersionOf(stored)) return;
  const updated = (index: StoredIndex): StoredIndex =>
    withConversions(context, index, isMigrating(stored, codec.version));
  const isUnchecked = (index: StoredIndex): boolean =>
    index.unchecked === true && computed.compare(index).own.some((one) => !isDefault(one));
  const isDoubtful = (index: StoredIndex): boolean =>
    (isThorough || computed.hidesDefaults) &&
    index.state !== "building" &&
    computed.of(index).length > 0;
  const unchecked = indexes.filter((index) => isUnchecked(updated(index.stored)));
  const checked = indexes.filter((index) => unchecked.includes(index) || isDoubtful(index.stored));
  const lacking = await findLacking(context, checked, options, isThorough);
  if (withIndexes(stored, updated) !== stored)
    await editDefinition(context, options, (old) => withIndexes(old.stored, updated));
  // Other writers did not mark what they stored during the search.
  const swept = checked.filter((index) => unchecked.includes(index) || lacking.has(index));
  await visitOutdated(context, swept, options, false, async (tx, records) => {
    const ids = [...new Set(records.map(({ id }) => id))];
    const failed = await upgradeRecords(context, tx, ids, { indexes: swept });
    const left = records.filter(({ id }) => failed.some((one) => one.id === id));
    const markers = left.map(({ id, index }) => context.layout.markerPrefix(index.stored.id) + id);
    await putMarkers(context, tx, markers);
  });
  if (unchecked.length === 0) return;
  // Another program may have added a conversion meanwhile, and has to check that itself.
  const texts = unchecked.map((index) => JSON.stringify(updated(index.stored).computed));
  const passed = (index: StoredIndex): StoredIndex => {
    const { unchecked: _, ...rest } = index;
    const at = unchecked.findIndex((one) => one.stored.id === index.id);
    return at >= 0 && texts[at] === JSON.stringify(index.computed) ? rest : index;
  };
  await editDefinition(context, options, (old) => withIndexes(old.stored, passed));
}

/**
 * Adds the program's conversions. Returns `index` itself if nothing changes.
 * @param replaces whether to remove the others. Only a migration shows that a program without
 *   a conversion is the newer one.
 */
function withConversions(
  { computed }: Context,
  index: StoredIndex,
  replaces: boolean,
): StoredIndex {
  // A default is listed only together with its sweep.
  const own = computed.of(index).filter((one) => !isDefault(one) || lists(index, one));
  if (own.every(isDefault)) return index;
  const isNew = own.some((one) => !lists(index, one));
  const removes = replaces && !computed.compare(index).foreign.every(isDefault);
  if (!isNew && !removes) return index;
  const next = withComputations(removes ? withoutConversions(index) : index, own);
  return isNew ? { ...next, unchecked: true } : next;
}

/**
 * Searches all records for the indexes that lack a value which the schema fills in. It writes nothing.
 * @throws CollectionError `COLLECTION_DEFINITION_CHANGED` if the schema would replace a stored value
 */
export async function findLacking(
  context: Context,
  indexes: readonly IndexLayout[],
  options: CallOptions,
  isThorough: boolean = false,
): Promise<Set<IndexLayout>> {
  const { db, layout, codec } = context;
  const lacking = new Set<IndexLayout>();
  if (indexes.length === 0) return lacking;
  const subject = JSON.stringify([layout.name, codec.version, indexes.map((one) => one.stored)]);
  const search = searches.of(db, subject, codec.schema);
  if (search.hasPassed && !isThorough) return lacking;
  await visitOutdated(context, indexes, options, true, async (_, records) => {
    for (const { id, text, index } of records) {
      const filled = codec.upgrade(text, id, [])?.text ?? text;
      if (isOutdatedIn(context, index, filled, id)) throw needsMigration(context, id, index.stored);
      lacking.add(index);
    }
  });
  search.hasPassed = lacking.size === 0;
  return lacking;
}

function needsMigration({ layout }: Context, id: string, { name }: StoredIndex): CollectionError {
  const message = `index "${name}" would miss records such as ${layout.describe(id)}, whose indexed values the schema converts; to store the converted values, add a migration with up: (record) => record`;
  const details = { index: name, key: keyOf(id) };
  return new CollectionError("COLLECTION_DEFINITION_CHANGED", message, details);
}

async function visitOutdated(
  context: Context,
  indexes: readonly IndexLayout[],
  options: CallOptions,
  readOnly: boolean,
  visit: (tx: TextTransaction, records: Outdated[]) => Promise<void>,
): Promise<void> {
  if (indexes.length === 0) return;
  const { layout, definitions } = context;
  // A marked record is upgraded before a query reads the index.
  const isMarked = async (tx: TextTransaction, { id, index }: Outdated): Promise<boolean> => {
    const { stored } = definitions.last as Definition;
    const reasons = ownReasons(context, { ...stored, indexes: [index.stored] });
    const keys = [index.stored.id, ...reasons].map((reason) => layout.markerPrefix(reason) + id);
    return (await tx.getMany(keys)).some((marker) => marker !== undefined);
  };
  const step = async (tx: TextTransaction, keys: readonly string[]): Promise<[]> => {
    const found = (await readLeniently(tx, keys)).flatMap((text = "", at) => {
      const id = (keys[at] as string).slice(layout.recordPrefix.length);
      const changed = indexes.filter((index) => isOutdatedIn(context, index, text, id));
      return changed.map((index) => ({ id, text, index }));
    });
    const marks = await Promise.all(found.map((record) => isMarked(tx, record)));
    await visit(
      tx,
      found.filter((_, at) => !marks[at]),
    );
    return [];
  };
  const job = {
    prefix: layout.recordPrefix + SEPARATOR,
    after: undefined,
    readOnly,
    options,
    step,
  };
  for await (const _ of sweep(context, job));
}

function isOutdatedIn({ codec }: Context, index: IndexLayout, text: string, id: string): boolean {
  const data = dataOf(text);
  // A record of an earlier version is converted by its migration.
  if (data === undefined || versionOf(data) !== codec.version) return false;
  const upgraded = codec.upgrade(text, id, [index]);
  return upgraded !== undefined && index.changesEntries(data, upgraded.data, id);
}
