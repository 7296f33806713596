/**
 * Checks a program's list of migrations, and compares it with the names that the collection has
 * stored. A migration is either *named*, as in `{ name, up, olderVersions }`, or a *bare function*.
 */
import { checkOptions, isRecord, type OptionNames } from "@titan/platform";
import type { Migration, NamedMigration } from "../model/api.js";
import { CollectionError, show } from "../model/errors.js";
import { kindOf } from "./key-values.js";

const OPTIONS: OptionNames<NamedMigration> = { name: true, up: true, olderVersions: true };
const MAX_NAME_LENGTH = 128;

/** The name and `olderVersions` of a migration, or `null` for a bare function. */
export type Declaration = Omit<NamedMigration, "up"> | null;

export interface ListedMigration {
  readonly up: Migration;
  /** The source text of `up`. */
  readonly source: string;
  readonly declaration: Declaration;
}

/** The part of a stored definition that says which programs may use the collection. */
export interface StoredDeclarations {
  /** The declaration of each migration, in list order, up to the last one that has a name. */
  readonly declarations?: readonly Declaration[];
  /**
   * The position, from 1, of the last bare function that was seen to change a record again when it
   * ran twice. Programs without it must not rewrite migrated records; see
   * `records/guesses/repeatability.ts`.
   */
  readonly oldestWriter?: number | undefined;
}

/** @throws TypeError */
export function parseMigrations(given: unknown): ListedMigration[] {
  const isOne = (one: unknown): boolean => typeof one === "function" || isRecord(one);
  if (!Array.isArray(given) || ![...given].every(isOne)) {
    throw new TypeError("migrations must be an array of { name, up, olderVersions }");
  }
  const names = new Set<string>();
  return given.map((one: Migration | Record<string, unknown>, at): ListedMigration => {
    if (typeof one === "function") return { up: one, source: String(one), declaration: null };
    checkOptions(one, OPTIONS, `migration ${at + 1}`);
    const { name, up, olderVersions } = one;
    if (typeof name !== "string" || name === "" || name.length > MAX_NAME_LENGTH) {
      throw new TypeError(
        `migration ${at + 1} needs a name of 1 to ${MAX_NAME_LENGTH} characters, not ${kindOf(name)}`,
      );
    }
    if (names.has(name)) throw new TypeError(`two migrations have the name ${show(name)}`);
    names.add(name);
    if (typeof up !== "function") {
      throw new TypeError(`up of migration ${show(name)} must be a function: (record) => next`);
    }
    if (olderVersions !== "allow" && olderVersions !== "refuse") {
      throw new TypeError(
        `olderVersions of migration ${show(name)} must be "allow" if programs without it can still read and write the records, or else "refuse"`,
      );
    }
    return {
      up: (up as Migration).bind(one),
      source: String(up),
      declaration: { name, olderVersions },
    };
  });
}

/** Names the migration at a position in a message. */
export function describeMigration(declaration: Declaration | undefined, at: number): string {
  return `migration ${declaration ? show(declaration.name) : at + 1}`;
}

/**
 * @throws CollectionError `COLLECTION_DEFINITION_CHANGED` if the list contradicts the stored names,
 *   or lacks a migration that refuses older versions
 */
export function checkAgainstStored(
  collection: string,
  list: readonly ListedMigration[],
  { declarations = [] }: StoredDeclarations,
): void {
  const names = list.map(({ declaration }) => declaration?.name);
  for (const [at, stored] of declarations.entries()) {
    if (stored === null || names[at] === stored.name) continue;
    const refuse = (reason: string): never => {
      const message = `${collection} has had ${describeMigration(stored, at)} at position ${at + 1}, ${reason}`;
      throw new CollectionError("COLLECTION_DEFINITION_CHANGED", message);
    };
    const advice = "keep the deployed migrations in their order, and append new ones";
    if (names[at] !== undefined) refuse(`where this program has ${show(names[at])}; ${advice}`);
    if (names.includes(stored.name)) {
      refuse(`but this program has it at position ${names.indexOf(stored.name) + 1}; ${advice}`);
    }
    if (at >= list.length && stored.olderVersions === "refuse") {
      refuse("which refuses older versions such as this program; open it with its migrations");
    }
  }
}

/**
 * Adds the program's declarations. Returns `stored` itself if it has them already.
 * @param isNewest whether the program has all migrations, so that it may change `olderVersions`
 */
export function withDeclarations<Stored extends StoredDeclarations>(
  stored: Stored,
  list: readonly ListedMigration[],
  isNewest: boolean,
): Stored {
  const declarations = [...(stored.declarations ?? [])];
  let hasChanged = false;
  for (const [at, { declaration }] of list.entries()) {
    const old = declarations[at];
    if (declaration === null || old?.olderVersions === declaration.olderVersions) continue;
    if (old && !isNewest) continue;
    declarations[at] = declaration;
    hasChanged = true;
  }
  const next = { ...stored, declarations: Array.from(declarations, (one) => one ?? null) };
  const oldestWriter = oldestWriterOf(next) || undefined;
  return hasChanged || oldestWriter !== stored.oldestWriter ? { ...next, oldestWriter } : stored;
}

/**
 * The number of migrations that a program needs in order to overwrite a migrated record. Normally
 * this is `oldestWriter`. If that function has since been given a name, its `olderVersions` decides
 * for it, and the result is the position of the nearest bare function before it, which may also be
 * unsafe to run twice.
 */
export function oldestWriterOf({
  declarations = [],
  oldestWriter = 0,
}: StoredDeclarations): number {
  let version = oldestWriter;
  while (version > 0 && declarations[version - 1]) version -= 1;
  return version;
}
