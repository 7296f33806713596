/**
 * Keeps `update` and `increment` from damaging the value that they change.
 *
 * An update must not drop the fields that its schema hides. An increment must not
 * produce a number that its view can no longer read.
 */

import { reasonOf } from "@titan/platform";
import { toLatin1 } from "../keys/key-span.js";
import { stringifyJson } from "../values/json-data.js";
import { decodeJson, encodeJson } from "../values/json-values.js";
import { storedKindsAt } from "../values/libraries/stored-kinds.js";
import { asDeclared } from "../values/schema-types.js";
import { attempt } from "../values/value-parts.js";
import type { ResolvedCodec } from "../values/values.js";
import { type ItemPlaces, placesIn } from "./item-identity.js";
import { mergeUpdate } from "./merge-update.js";

const DECIMAL = /^-?(?:0|[1-9][0-9]*)$/;
const MAX_COUNTER_BYTES = String(Number.MIN_SAFE_INTEGER).length;

/** The argument of an update's function, as it was before the call. */
interface Shown {
  readonly bytes: Uint8Array;
  /** Where each object was within the argument. It is missing if the schema hides nothing. */
  readonly places: ItemPlaces | undefined;
}

/** Encodes a value that is made from the one that was read from `old`. */
export function encodeChange(
  codec: ResolvedCodec<unknown>,
  old: Uint8Array | undefined,
  value: unknown,
  encode: () => Uint8Array = () => codec.encode(value),
): Uint8Array {
  try {
    return encode();
  } catch (error) {
    const bytes = old && codec.encodeUntouched?.(value, old);
    if (bytes === undefined) throw error;
    return bytes;
  }
}

/** Records what {@link completeUpdate} needs to know of `argument`, which was decoded from `old`. */
export function noteArgument(
  codec: ResolvedCodec<unknown>,
  old: Uint8Array | undefined,
  argument: unknown,
): Shown | undefined {
  if (old === undefined || codec.kind !== "schema") return undefined;
  const bytes = attempt(() => encodeChange(codec, old, argument));
  if (bytes === undefined) return undefined;
  return {
    bytes,
    places: Buffer.compare(bytes, old) === 0 ? undefined : placesIn(argument),
  };
}

/**
 * The bytes that an `update` from `old` to `next` stores. What a schema hid from the caller's
 * function, such as the fields and values of a newer program, is kept.
 * @param result what the function returned, which `next` encodes
 * @throws TypeError if the update would lose such data
 */
export function completeUpdate(
  codec: ResolvedCodec<unknown>,
  old: Uint8Array | undefined,
  next: Uint8Array,
  shown?: Shown,
  result?: unknown,
): Uint8Array {
  const { schema } = codec;
  if (old === undefined || schema === undefined) return next;
  const rewrite = (bytes: Uint8Array): Uint8Array =>
    encodeChange(codec, bytes, codec.decode(bytes));
  const seen = shown?.bytes ?? attempt(() => rewrite(old));
  if (seen === undefined || Buffer.compare(seen, old) === 0) return next;
  const read = (value: unknown): unknown => decodeJson(rewrite(encodeJson(value)));
  const trace = shown?.places && { places: shown.places, result, output: codec.decode(next) };
  const versions = {
    stored: asDeclared(schema, decodeJson(old)),
    shown: stringifyJson(decodeJson(seen)),
    next: decodeJson(next),
  };
  return encodeJson(mergeUpdate({ ...versions, read, trace, schema }));
}

/** Follows a refusal by {@link counterSum}, whose own text is part of a cluster's replicated state. */
export const COUNTER_ADVICE = "; a counter is a plain number, so change a bigint with update()";

/**
 * Adds to a counter, which is a decimal integer as text. A missing one counts as 0.
 * @param refusal makes the error for a value that is no counter, or a sum that is out of range
 */
export function counterSum(
  stored: Uint8Array | undefined,
  delta: number,
  refusal: (message: string) => Error,
): number {
  const text = stored === undefined ? "0" : toLatin1(stored.subarray(0, MAX_COUNTER_BYTES + 1));
  if (!DECIMAL.test(text) || !Number.isSafeInteger(Number(text))) {
    throw refusal("the stored value is not a decimal integer within ±(2^53 - 1)");
  }
  const sum = Number(text) + delta;
  if (Number.isSafeInteger(sum)) return sum;
  throw refusal(`adding ${delta} would take the counter beyond ±(2^53 - 1)`);
}

/** @throws TypeError if the view's codec would not read `sum` back as the new value of a counter */
export function checkCounter(codec: ResolvedCodec<unknown>, sum: number): void {
  if (codec.kind === "bytes" || codec.kind === "json") return;
  let problem: string;
  try {
    const value = codec.decode(Buffer.from(String(sum)));
    if (typeof value !== "number" || value === sum) return;
    problem = `it would read back as ${value}`;
  } catch (error) {
    problem = reasonOf(error);
  }
  throw new TypeError(
    `the counter ${sum} cannot be read as ${codec.name}: ${problem}; for a counter that these values do not describe, use a view with values: "json"`,
  );
}

/** Whether the result of {@link checkCounter} can depend on the sum. It cannot for a schema of records. */
export function constrainsCounters({ kind, schema }: ResolvedCodec<unknown>): boolean {
  if (schema === undefined) return kind === "custom";
  return storedKindsAt(schema, []).some((stored) => stored !== "other");
}
