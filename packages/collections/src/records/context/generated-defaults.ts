/**
 * Tells a *generated* default, such as a random token, from a constant or derived one. The schema
 * does not say which it is, so a record that lacks a field is decoded again. A record that has all
 * fields is not, so a default with a side effect, such as a counter, never runs for it.
 */
import { attempt, contentOf, type JsonPath } from "@titan/kv-common";
import { dataOf } from "../../format/layout.js";
import { Memory } from "../../model/memory.js";
import { type AddedValue, addedValues, countValues, valueAt } from "../codec/added-values.js";
import { toFieldPath } from "../codec/stripped-fields.js";
import type { Context } from "./context.js";
import { showsCurrentTime } from "./current-times.js";

/** A default that chooses among few values often repeats one, so its first record gets many trials. */
const FIRST_TRIALS = 100;
/** Bounds the work of those trials on a large record. */
const TRIAL_CHARACTERS = 1024 * 1024;
const MAX_FIELDS = 1000;
const GENERATED = null;

/** For each field that a record has lacked, the content of its first value, or `GENERATED`. */
export type SeenDefaults = Map<string, string | typeof GENERATED>;

export const seenDefaults = new Memory<SeenDefaults>(() => new Map());

export interface Decoded {
  readonly record: unknown;
  /** The values that the record lacks. */
  readonly added: readonly AddedValue[];
  /** The paths of those that another read might not repeat. */
  readonly generated: readonly JsonPath[];
}

const NONE: readonly never[] = [];

/**
 * Decodes a record that has all migrations, and finds its generated defaults.
 * @param parsed the data of `text`, if the caller has it and does not use it afterwards
 * @throws CollectionError `COLLECTION_DECODE_FAILED`
 */
export function decodeWithDefaults(
  context: Context,
  text: string,
  id: string,
  parsed?: unknown,
): Decoded {
  const { codec } = context;
  if (!codec.hasSchema)
    return { record: codec.decode(text, id, parsed), added: NONE, generated: NONE };
  const data = parsed ?? dataOf(text);
  const count = countValues(data);
  const record = codec.decode(text, id, data);
  const added = addedValues(countValues(data) === count ? data : dataOf(text), record);
  const generated = added.length === 0 ? NONE : generatedAmong(context, text, id, added);
  return { record, added, generated };
}

function generatedAmong(
  { codec, seenDefaults: seen }: Context,
  text: string,
  id: string,
  added: readonly AddedValue[],
): JsonPath[] {
  const reads: unknown[] = [];
  const read = (trial: number): unknown => (reads[trial] ??= codec.decode(text, id));
  const isGenerated = ({ path, value }: AddedValue): boolean => {
    const field = toFieldPath(path);
    const [known, content] = [seen.get(field), attempt(() => contentOf(value))];
    if (known === GENERATED) return true;
    // A value that JSON cannot hold could not be stored either.
    if (content === undefined || content === known) return false;
    if (showsCurrentTime(content, text)) return true;
    const isFirst = known === undefined && seen.size < MAX_FIELDS;
    const trials = isFirst ? Math.min(FIRST_TRIALS, TRIAL_CHARACTERS / text.length) : 1;
    let varies = false;
    for (let trial = 0; trial < trials && !varies; trial++)
      varies = contentOf(valueAt(read(trial), path)) !== content;
    if (isFirst || (varies && seen.has(field))) seen.set(field, varies ? GENERATED : content);
    return varies;
  };
  return added.filter(isGenerated).map(({ path }) => path);
}
