/** Finds the indexed defaults that a schema does not declare, by trying it on the first records. */
import type { CallOptions } from "@titan/kv-common";
import { remove } from "../format/defaults.js";
import { dataOf } from "../format/layout.js";
import { Memory } from "../model/memory.js";
import { versionOf } from "../records/codec/migrating-codec.js";
import type { Context } from "../records/context/context.js";
import { recordTexts, unstoredIn } from "../records/writes/unstored-defaults.js";
import { fillDefaults } from "../records/writes/writes.js";

const SAMPLES = 8;
const SEARCHED = 500;

/** Keeps each result, so that a process tries a schema only once on each collection. */
const results = new Memory<{ filled?: readonly string[] }>(() => ({}));

export interface Sampling {
  /** The paths that are removed from a few records, to see whether the schema fills them in. */
  readonly tried: readonly string[];
  /** The paths for which further records are searched, in case only a rare variant has a default. */
  readonly searched: readonly string[];
}

/**
 * @returns the paths that the schema has filled in, or `undefined` if the collection has no records
 *   to sample
 */
export async function sampleDefaults(
  context: Context,
  { tried, searched }: Sampling,
  options: CallOptions,
): Promise<readonly string[] | undefined> {
  const { db, layout, codec } = context;
  const result = results.of(db, `${layout.name} ${tried.join()}`, codec.schema);
  if (result.filled !== undefined) return result.filled;
  // One scan serves both the samples and the search, which saves a cluster a round trip.
  const texts = recordTexts(context, searched.length > 0 ? SEARCHED : SAMPLES, options);
  try {
    const samples: string[] = [];
    while (samples.length < SAMPLES) {
      const next = await texts.next();
      if (next.done === true) break;
      samples.push(next.value);
    }
    if (samples.length === 0) return undefined;
    const current = samples.filter((text) => versionOf(dataOf(text)) === codec.version);
    const isFilled = (text: string, path: string): boolean => {
      const data = dataOf(text);
      remove(data, path);
      return fillDefaults(context, data, [path]);
    };
    const filled = tried.filter((path) => current.some((text) => isFilled(text, path)));
    const open = searched.filter((path) => !filled.includes(path));
    filled.push(...(await unstoredIn(context, open, concat(samples, texts))));
    if (current.length > 0) result.filled = filled;
    return filled;
  } finally {
    await texts.return(undefined);
  }
}

async function* concat(first: string[], rest: AsyncIterable<string>): AsyncGenerator<string> {
  yield* first;
  yield* rest;
}
