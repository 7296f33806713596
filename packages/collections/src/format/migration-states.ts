/**
 * The progress of a collection's migrations. A *version* is the number of a program's migrations,
 * and the definition has an entry for each version that has been deployed. An entry passes through
 * three states:
 *
 * - `checking`: the migrations are being tried on all records, and may still be withdrawn.
 * - `building`: they are part of the collection, and a *sweep*, a pass over all records, stores
 *   their results.
 * - `ready`: every record has been migrated, or has a *marker*, a key that says that it still has
 *   to be.
 *
 * In each state, older programs add a marker for each record that they write. A *claim* is a key by
 * which a check reserves a unique value. See docs/internals/collections.md.
 */
import type { StoredIndex } from "./layout.js";

export interface StoredMigration {
  /** The version as text. The keys of its markers contain this ID. */
  readonly id: string;
  /**
   * The number of migrations, or 0 for a sweep that only stores defaults. It is 0.5 lower in the
   * state `checking`; see {@link checkingEntry}.
   */
  readonly version: number;
  readonly state: "checking" | "building" | "ready";
  /** What the check has found, until the migrations are complete. */
  readonly check?: StoredCheck | undefined;
  /** Whether the records have had the migrations, and the sweep only stores new defaults. */
  readonly onlyDefaults?: true;
}

export interface StoredCheck {
  /** A hash of the migrations and indexes. Programs with the same ID share the check's progress. */
  readonly id: string;
  /**
   * The start time, which distinguishes this check from an earlier, failed one with the same ID.
   */
  readonly startedMs: number;
  /** The IDs of earlier checks of the same version, whose results `unchanged` includes. */
  readonly repeats?: readonly string[];
  /** The definition's `lastIndex` when the check began. `unchanged` covers no later index. */
  readonly lastIndex: number;
  /** The IDs of the indexes whose entries the migrations leave as they are. */
  readonly unchanged: readonly string[];
}

export interface StoredMigrations {
  readonly migrations?: readonly StoredMigration[] | undefined;
}

/**
 * Creates the entry of a version that is being checked. It stores half a version less, such as 1.5
 * for version 2, since a whole version is proof of a finished check.
 */
export function checkingEntry(version: number, check: StoredCheck): StoredMigration {
  return { id: `${version}`, version: version - 0.5, state: "checking", check };
}

/** The IDs under which a check and those that it has repeated keep their claims. */
export function checkIdsOf(check: StoredCheck | undefined): string[] {
  return check ? [check.id, ...(check.repeats ?? [])] : [];
}

/** Whether an index was added after the check began. */
export function isAddedAfter(check: StoredCheck, indexId: string): boolean {
  return Number(indexId.split(".").at(-1)) > check.lastIndex;
}

/** The entry of a version that has passed its check. */
export function entryOf(stored: StoredMigrations, version: number): StoredMigration | undefined {
  return stored.migrations?.find((one) => one.version === version);
}

/**
 * Whether the entry's check is unfinished. This tests for a fractional version, because a stored
 * entry may have one with another `state`.
 */
export function isChecking({ version }: StoredMigration): boolean {
  return !Number.isInteger(version);
}

export function newestVersionOf({ migrations = [] }: StoredMigrations): number {
  return Math.max(0, ...migrations.filter((one) => !isChecking(one)).map(({ version }) => version));
}

/** Whether records without a marker may still lack the migrations of `version`. */
export function isMigrating(stored: StoredMigrations, version: number): boolean {
  if (version === 0) return false;
  const entry = entryOf(stored, version);
  return entry?.state !== "ready" && entry?.onlyDefaults !== true;
}

/** Whether an index may still have entries that the migrations of `version` change. */
export function awaitsMigration(
  stored: StoredMigrations,
  version: number,
  index: StoredIndex,
): boolean {
  if (!isMigrating(stored, version)) return false;
  return entryOf(stored, version)?.check?.unchanged.includes(index.id) !== true;
}
