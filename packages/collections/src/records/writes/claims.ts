/**
 * Reads *claims*. A claim is a stored key which says that a record will have a certain unique value
 * once it is migrated.
 *
 * Before a migration starts, a dry run over the records, its *check*, stores claims in order to find
 * duplicates without holding all values in memory. Until the migration is complete, writes and lookups
 * also use the claims to find the record to which a value belongs. A claim's key contains only a hash
 * of the value, and the record may have changed since, so the reader must verify the claim against the
 * record.
 *
 * For example, if a migration will give record 1 the email "ada@example.org", the check stores the ID
 * of record 1 under a hash of the index's name and that address.
 */
import type { StoredDefinition } from "../../format/definition.js";
import { hashOf } from "../../format/hash.js";
import { SEPARATOR } from "../../format/key-values.js";
import type { StoredIndex } from "../../format/layout.js";
import { checkIdsOf, entryOf, isAddedAfter } from "../../format/migration-states.js";
import type { Context, TextTransaction } from "../context/context.js";
import type { Entry } from "./changes.js";

type UniqueValue = Pick<Entry, "key" | "index">;

export function claimKey(
  { layout }: Context,
  checkId: string,
  { key, index }: UniqueValue,
): string {
  const value = index.stored.name + key.slice(index.prefix.length);
  return layout.checkKey(checkId) + SEPARATOR + hashOf(value);
}

/** Maps the claim key of each entry to the IDs of the records that may get its value. */
export async function readClaims(
  context: Context,
  tx: TextTransaction,
  checkId: string,
  entries: readonly UniqueValue[],
): Promise<Map<string, string[]>> {
  const keys = entries.map((entry) => claimKey(context, checkId, entry));
  const texts = await tx.getMany(keys);
  return new Map(keys.map((key, at) => [key, JSON.parse(texts[at] ?? "[]") as string[]]));
}

/** The ID of the check whose claims the program uses: its own, or else the latest of its version. */
export function claimsCheckId(context: Context, stored: StoredDefinition): string | undefined {
  const check = entryOf(stored, context.codec.version)?.check;
  return checkIdsOf(check).find((id) => id === context.check.id) ?? check?.id;
}

/**
 * Whether the claims cover every value that the migration will add to the index, apart from those of
 * records that an older program has since written and flagged. They do not if the migration had no
 * check, or if the keyspace had no room for the check's keys.
 */
export async function hasAllClaims(
  context: Context,
  tx: TextTransaction,
  stored: StoredDefinition,
  index: StoredIndex,
): Promise<boolean> {
  const check = entryOf(stored, context.codec.version)?.check;
  const checkId = claimsCheckId(context, stored);
  if (check === undefined || checkId === undefined) return false;
  if (checkId !== context.check.id && isAddedAfter(check, index.id)) return false;
  // This sentinel key shows that the claims still exist. A check writes it with each batch of claims,
  // and the cleanup deletes it before any claim.
  return (await tx.get(context.layout.checkKey(checkId) + SEPARATOR)) !== undefined;
}
