/** Checks a program's list of migrations, and compares it with the names that the collection has stored. */
import { checkOptions, isRecord, type OptionNames } from "@titan/platform";
import type { Migration, NamedMigration } from "../model/api.js";
import { CollectionError, show } from "../model/errors.js";
import { kindOf } from "./key-values.js";

const OPTIONS: OptionNames<NamedMigration> = { name: true, up: true, olderVersions: true };
const MAX_NAME_LENGTH = 128;
const NOT_A_LIST = "migrations must be an array of { name, up, olderVersions }";

type Declaration = Omit<NamedMigration, "up">;

export interface ListedMigration extends NamedMigration {
  /** The source text of `up`. */
  readonly source: string;
}

/** The part of a stored definition that says which programs may use the collection. */
export interface StoredDeclarations {
  /**
   * The declaration of each migration, in list order. A migration that was stored without one is
   * *unnamed*: it has `null` or lies beyond the end, until a program declares its position.
   */
  readonly declarations?: readonly (Declaration | null)[];
  /**
   * The position, from 1, of an unnamed migration that must not run twice. Programs without it must
   * not rewrite migrated records.
   */
  readonly oldestWriter?: number | undefined;
}

/** @throws TypeError */
export function parseMigrations(given: unknown): ListedMigration[] {
  if (!Array.isArray(given)) throw new TypeError(NOT_A_LIST);
  const names = new Set<string>();
  return Array.from(given, (one: unknown, at): ListedMigration => {
    if (typeof one === "function") {
      throw new TypeError(
        `migration ${at + 1} is a function; write { name, up, olderVersions } at the same position, with the function as up. It does not run again on migrated records. Say olderVersions: "refuse" if programs without it would misread or damage those, and otherwise "allow"`,
      );
    }
    if (!isRecord(one)) throw new TypeError(NOT_A_LIST);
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
    return { name, up: (up as Migration).bind(one), olderVersions, source: String(up) };
  });
}

/** Names the migration at a position in a message. */
export function describeMigration(declaration: Declaration | null | undefined, at: number): string {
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
  const names = list.map(({ name }) => name);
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
  for (const [at, { name, olderVersions }] of list.entries()) {
    const old = declarations[at];
    if (old && (old.olderVersions === olderVersions || !isNewest)) continue;
    declarations[at] = { name, olderVersions };
    hasChanged = true;
  }
  const next = { ...stored, declarations };
  const oldestWriter = oldestWriterOf(next) || undefined;
  return hasChanged || oldestWriter !== stored.oldestWriter ? { ...next, oldestWriter } : stored;
}

/**
 * The number of migrations that a program needs in order to overwrite a migrated record. Normally
 * this is `oldestWriter`. If that migration has since been declared, its `olderVersions` decides for
 * it, and the result is the position of the nearest unnamed one before it, which may also be unsafe
 * to run twice.
 */
export function oldestWriterOf({
  declarations = [],
  oldestWriter = 0,
}: StoredDeclarations): number {
  let version = oldestWriter;
  while (version > 0 && declarations[version - 1]) version -= 1;
  return version;
}
