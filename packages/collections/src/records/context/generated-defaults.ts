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
/** Further fields are known only by their last name, since each key of a map makes another path. */
const MAX_PATHS = 100;
const MAX_FIELDS = 200;
/** Bounds the wait for the next millisecond, in case a test has stopped the clock. */
const MAX_CLOCK_READS = 100_000;
const GENERATED = null;

/** The first record that lacked a field, and the value that it got. */
interface FirstValue {
  readonly text: string;
  readonly id: string;
  readonly path: JsonPath;
  readonly content: string;
  /** When the record last gave that value. */
  confirmedAtMs: number;
}

/** What is known about each field that a record has lacked. */
export type SeenDefaults = Map<string, FirstValue | typeof GENERATED>;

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
  context: Context,
  text: string,
  id: string,
  added: readonly AddedValue[],
): JsonPath[] {
  const { codec, seenDefaults: seen } = context;
  const reads: unknown[] = [];
  const read = (trial: number): unknown => (reads[trial] ??= codec.decode(text, id));
  const isGenerated = ({ path, value }: AddedValue): boolean => {
    const exact = toFieldPath(path);
    const field = seen.size < MAX_PATHS || seen.has(exact) ? exact : `*.${path.at(-1)}`;
    const [first, content] = [seen.get(field), attempt(() => contentOf(value))];
    if (first === GENERATED) return true;
    // A value that JSON cannot hold could not be stored either.
    if (content === undefined || content === first?.content) return false;
    if (showsCurrentTime(content, text)) return true;
    const isFirst = first === undefined && seen.size < MAX_FIELDS;
    // A default such as "in one day" repeats its value within one millisecond.
    if (isFirst && reads.length === 0) awaitNextMillisecond(context);
    const trials = isFirst ? Math.min(FIRST_TRIALS, TRIAL_CHARACTERS / text.length) : 1;
    let varies = first !== undefined && hasChanged(context, first);
    for (let trial = 0; trial < trials && !varies; trial++)
      varies = contentOf(valueAt(read(trial), path)) !== content;
    if (varies && (isFirst || first !== undefined)) seen.set(field, GENERATED);
    else if (isFirst) seen.set(field, { text, id, path, content, confirmedAtMs: 0 });
    return varies;
  };
  return added.filter(isGenerated).map(({ path }) => path);
}

/** Whether the first record now gets another value, as from a clock that counts seconds or days. */
function hasChanged({ codec, wallClockMs }: Context, first: FirstValue): boolean {
  const nowMs = wallClockMs();
  if (nowMs === first.confirmedAtMs) return false;
  first.confirmedAtMs = nowMs;
  const record = attempt(() => codec.decode(first.text, first.id));
  return record !== undefined && contentOf(valueAt(record, first.path)) !== first.content;
}

export function awaitNextMillisecond({ wallClockMs }: Context): void {
  const startMs = wallClockMs();
  let reads = 0;
  while (wallClockMs() === startMs && reads < MAX_CLOCK_READS) reads++;
}
