/**
 * The reference model of the deploy tests: the records with their versions, and how each release of
 * the application must see them.
 */
import type { StoredDefinition } from "../../src/format/definition.js";
import { type Item, migrated, type Release, UNIQUE } from "./releases.js";

export interface Versioned {
  /** How many migrations the record has had. */
  readonly version: number;
  readonly item: Item;
}

/** The collection between two commits. */
export interface Instant {
  readonly records: ReadonlyMap<number, Versioned>;
  /**
   * The stored definition. The model uses it only to judge whether a refusal is justified, never to
   * compute an expected answer.
   */
  readonly definition: StoredDefinition | undefined;
}

/**
 * Selects the records whose field `index` has `value`. Without a value, it selects all records,
 * ordered by that field.
 */
export interface Selection {
  readonly index: string;
  readonly value: Item[string] | undefined;
}

/** Applies each migration that the record lacks, once, and then the defaults. */
export function upgraded(release: Release, { version, item }: Versioned): Versioned {
  return {
    version: Math.max(version, release.version),
    item: { ...release.defaults, ...release.migrations.slice(version).reduce(migrated, item) },
  };
}

export function shownTo(release: Release, record: Versioned): Item {
  return release.parse(upgraded(release, record).item);
}

export function matches(release: Release, { index, value }: Selection, item: Item): boolean {
  return release.isIndexed(index, item) && (value === undefined || item[index] === value);
}

export function select(release: Release, { records }: Instant, selection: Selection): Item[] {
  const inOrder = (a: Item, b: Item): number => {
    const [first = "", second = ""] = [a[selection.index], b[selection.index]];
    if (first === second) return a.id - b.id;
    return first < second ? -1 : 1;
  };
  return Array.from(records.values(), (record) => shownTo(release, record))
    .filter((item) => matches(release, selection, item))
    .sort(inOrder);
}

/** Whether another record has a unique value of `item`, before or after its migrations. */
export function collides(release: Release, { records }: Instant, item: Item): boolean {
  const unique = UNIQUE.filter((index) => index in item && release.isIndexed(index, item));
  const sharesValue = (other: Item): boolean =>
    other.id !== item.id &&
    unique.some((index) => matches(release, { index, value: item[index] }, other));
  return [...records.values()].some(
    (record) => sharesValue(record.item) || sharesValue(upgraded(release, record).item),
  );
}

/**
 * Returns the records that would share a unique value once migrated. An older release can write
 * values that become duplicates only through a migration.
 */
export function duplicatesAt(release: Release, instant: Instant): Item[] {
  return Array.from(instant.records.values(), (record) => upgraded(release, record).item).filter(
    (item) => collides(release, instant, item),
  );
}

/** @param onlyIndexed whether a record may lack a default that gives it no entry, and takes none */
export function hasOutdatedRecords(
  release: Release,
  { records }: Instant,
  onlyIndexed: boolean,
): boolean {
  const lacks = (item: Item, field: string): boolean =>
    !(field in item) &&
    (!onlyIndexed || [item, release.parse(item)].some((one) => release.isIndexed(field, one)));
  const defaults = Object.keys(release.defaults);
  return [...records.values()].some(
    ({ version, item }) => version < release.version || defaults.some((one) => lacks(item, one)),
  );
}

/**
 * Whether any record's stored values for an index differ from those that the release must see.
 */
export function hasOutdatedValues(release: Release, { records }: Instant, index: string): boolean {
  return [...records.values()].some((one) =>
    release.fieldsOf(index).some((field) => one.item[field] !== shownTo(release, one)[field]),
  );
}

export function isBuilt({ definition }: Instant, index: string): boolean {
  const stored = definition?.indexes.find(({ name }) => name === index);
  return (
    stored?.state === "ready" && (stored.fields.length === 1 || stored.includeMissing === true)
  );
}

/** Whether the compound index has gained its missing entries since the release's migration was checked. */
export function isHeldBack(release: Release, { definition }: Instant): boolean {
  const own = definition?.migrations?.find(({ version }) => version === release.version);
  return own?.check?.unchanged.some((id) => id.startsWith("price.")) === false;
}

/** Whether the release has an unfinished migration, whose check began before the index was added. */
export function isUnchecked(release: Release, history: readonly Instant[], index: string): boolean {
  const entriesAt = (instant?: Instant) => instant?.definition?.migrations ?? [];
  const own = entriesAt(history.at(-1)).find(({ version }) => version === release.version)?.check;
  if (own === undefined) return false;
  const start = history.find((instant) =>
    entriesAt(instant).some(({ check }) => check?.startedMs === own.startedMs),
  );
  return start?.definition?.indexes.every(({ name }) => name !== index) === true;
}

/** Whether the release has an unfinished migration, and changes the entries of the index. */
export function awaitsMigration(release: Release, { definition }: Instant, index: string): boolean {
  const own = definition?.migrations?.find(({ version }) => version === release.version);
  const isChanged = release.changes.some(
    (change) =>
      release.fieldsOf(index).includes(change.index ?? "") &&
      (change.sets ?? change.defaults) !== undefined,
  );
  return isChanged && own?.state === "building";
}
