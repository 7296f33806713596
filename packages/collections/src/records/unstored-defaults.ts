/** Searches the stored records for indexed values that only the schema's defaults give them. */
import type { CallOptions } from "@titan/kv-common";
import { lacks } from "../format/defaults.js";
import { SEPARATOR } from "../format/key-values.js";
import { dataOf } from "../format/layout.js";
import { LARGEST_STEP } from "./bounded-reads.js";
import { type Context, nextTurn, textOf } from "./context.js";
import { versionOf } from "./migrating-codec.js";
import { fillDefaults } from "./writes.js";

/** Those of `paths` that one of the first `limit` records lacks, and that the schema fills in. */
export async function findUnstored(
  context: Context,
  paths: readonly string[],
  limit: number,
  options: CallOptions,
): Promise<string[]> {
  if (paths.length === 0) return [];
  const open = new Set(paths);
  for await (const text of recordTexts(context, limit, options)) {
    const data = dataOf(text);
    // A migration stores the defaults of the records that it reaches.
    if (versionOf(data) !== context.codec.version) continue;
    for (const path of open) {
      if (lacks(data, path) && fillDefaults(context, dataOf(text), [path])) open.delete(path);
    }
    if (open.size === 0) break;
  }
  return paths.filter((path) => !open.has(path));
}

/** The first `limit` records. They are read in short scans, since `timeoutMs` bounds each step. */
export async function* recordTexts(
  { store, layout }: Context,
  limit: number,
  options: CallOptions,
): AsyncGenerator<string> {
  const range = { ...options, prefix: layout.recordPrefix + SEPARATOR };
  let gt: string | undefined;
  for (let count = 0; ; await nextTurn()) {
    const end = Math.min(count + LARGEST_STEP, limit);
    const part = store.view({ values: "bytes" }).entries({ ...range, gt, limit: end - count });
    for await (const { key, value } of part) {
      count += 1;
      gt = textOf(key);
      yield textOf(value);
    }
    if (count < end || count === limit) return;
  }
}
