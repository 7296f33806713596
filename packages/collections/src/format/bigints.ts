/**
 * A bigint sorts among the numbers, but earlier releases see the string of its digits, and would
 * compute other keys for it. So the first bigint in a key raises the collection's format.
 *
 * A bigint in another field does not, so those releases can still build an index of that field. The
 * definition therefore lists the indexes that are *safe*, and opening repairs any other.
 *
 * All of this also holds for a `Temporal.Instant`, whose key differs from its JSON too.
 */
import { attempt, hasBigintOrInstant, keptTypeOf } from "@titan/kv-common";
import { type Definition, formatOf, type StoredDefinition } from "./definition.js";
import { dataOf, type Layout } from "./layout.js";

/** The definition that the records need, which is `stored` itself if it suffices. */
export function withBigints(
  layout: Layout,
  { stored, indexes }: Definition,
  records: readonly { readonly text?: string | undefined; readonly data?: unknown }[],
): StoredDefinition {
  let next = stored;
  for (const { text, data } of records) {
    if (next.sortsBigints || text === undefined || !hasBigintOrInstant(text)) continue;
    if (next.bigintSafe === undefined)
      next = { ...next, bigintSafe: next.indexes.map(({ id }) => id) };
    const record = data ?? dataOf(text);
    const values = [layout.keyField, ...indexes.flatMap(({ fields }) => fields)].flatMap(
      (field) => attempt(() => field.valuesIn(record)) ?? [],
    );
    if (!values.some((value) => ["bigint", "Instant"].includes(keptTypeOf(value)?.name ?? "")))
      continue;
    const sorting = { ...next, sortsBigints: true } as const;
    next = { ...sorting, format: formatOf(sorting) };
  }
  return next;
}

/** Lists the indexes that `next` adds to `old` as safe, since this release builds them. */
export function withSafeIndexes(old: StoredDefinition, next: StoredDefinition): StoredDefinition {
  const { bigintSafe } = next;
  if (bigintSafe === undefined) return next;
  const isSafe = (id: string): boolean =>
    bigintSafe.includes(id) || !old.indexes.some((index) => index.id === id);
  return { ...next, bigintSafe: next.indexes.map(({ id }) => id).filter(isSafe) };
}

/** The IDs of the built indexes that may hold a bigint as a string. */
export function unsafeIndexes({ indexes, bigintSafe }: StoredDefinition): string[] {
  const built = indexes.filter(({ state }) => state !== "building").map(({ id }) => id);
  return built.filter((id) => bigintSafe?.includes(id) === false);
}
