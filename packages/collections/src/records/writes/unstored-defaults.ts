/**
 * Searches the stored records for indexed values that only the schema's defaults give them.
 *
 * Such a default is *unstored*: a read shows it, but the index has no entry for it.
 * `maintenance/indexed-defaults.ts` explains how it gets stored.
 */
import type { CallOptions } from "@titan/kv-common";
import { fieldsReadBy } from "../../format/conditions.js";
import { lacks, pathsAlong } from "../../format/defaults.js";
import type { StoredDefinition } from "../../format/definition.js";
import { SEPARATOR } from "../../format/key-values.js";
import { dataOf, type StoredIndex } from "../../format/layout.js";
import { entryOf } from "../../format/migration-states.js";
import { versionOf } from "../codec/migrating-codec.js";
import { LARGEST_STEP } from "../context/bounded-reads.js";
import { type Context, textOf, yieldToEventLoop } from "../context/context.js";
import { fillDefaults } from "./writes.js";

/** Whether an index lacks entries for a default that was not stored when the collection was opened. */
export function lacksDefault(
  context: Context,
  stored: StoredDefinition,
  index: StoredIndex,
): boolean {
  return context.indexed.unstored.length > 0 && unstoredPaths(context, stored, index).length > 0;
}

/** Returns the paths of the index's fields whose defaults have yet to be stored. */
export function unstoredPaths(
  { codec, indexed }: Context,
  stored: StoredDefinition,
  index: StoredIndex,
): string[] {
  const isSweeping = entryOf(stored, codec.version)?.state === "building";
  return pathsAlong(fieldsReadBy(index)).filter(
    (path) => indexed.unstored.includes(path) && (isSweeping || !index.defaults?.includes(path)),
  );
}

/**
 * Returns the `paths` that the schema fills in and that are missing from one of the first `limit`
 * records.
 */
export function findUnstored(
  context: Context,
  paths: readonly string[],
  limit: number,
  options: CallOptions,
): Promise<string[]> {
  return unstoredIn(context, paths, recordTexts(context, limit, options));
}

export async function unstoredIn(
  context: Context,
  paths: readonly string[],
  texts: AsyncIterable<string>,
): Promise<string[]> {
  if (paths.length === 0) return [];
  const remaining = new Set(paths);
  for await (const text of texts) {
    const data = dataOf(text);
    // Records of other versions are skipped. Migrating an older one stores its defaults anyway.
    if (versionOf(data) !== context.codec.version) continue;
    for (const path of remaining) {
      if (lacks(data, path) && fillDefaults(context, dataOf(text), [path])) remaining.delete(path);
    }
    if (remaining.size === 0) break;
  }
  return paths.filter((path) => !remaining.has(path));
}

export async function* recordTexts(
  context: Context,
  limit: number,
  options: CallOptions,
): AsyncGenerator<string> {
  for await (const [, text] of recordEntries(context, limit, options)) yield text;
}

/** The first `limit` records. They are read in short scans, since `timeoutMs` bounds each step. */
export async function* recordEntries(
  { store, layout }: Context,
  limit: number,
  options: CallOptions,
): AsyncGenerator<[id: string, text: string]> {
  const range = { ...options, prefix: layout.recordPrefix + SEPARATOR };
  let gt: string | undefined;
  for (let count = 0; ; await yieldToEventLoop()) {
    const end = Math.min(count + LARGEST_STEP, limit);
    const part = store.view({ values: "bytes" }).entries({ ...range, gt, limit: end - count });
    for await (const { key, value } of part) {
      count += 1;
      gt = textOf(key);
      yield [gt.slice(layout.recordPrefix.length), textOf(value)];
    }
    if (count < end || count === limit) return;
  }
}
