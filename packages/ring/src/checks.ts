/** Checks of arguments. A wrong type is a TypeError, and a wrong value a RangeError. */

import {
  isBytes,
  isOptionRecord,
  refuseUnknownOptions,
  wrongType,
} from "@titan/platform/portable-checks";

export function checkKey(key: unknown): void {
  if (typeof key === "string" || isBytes(key)) return;
  const isNumeric = typeof key === "number" || typeof key === "bigint";
  const advice = isNumeric ? "pass String(key)" : undefined;
  throw wrongType("key", "a string or a Uint8Array", key, advice);
}

export function checkNumber(name: string, value: number, least: number, most: number): void {
  if (typeof value !== "number") throw wrongType(name, `a number from ${least} to ${most}`, value);
  if (value >= least && value <= most) return;
  throw new RangeError(`${name} must be from ${least} to ${most}: ${value}`);
}

/** Requires an integer from 1 to `most`. */
export function checkCount(name: string, value: number, most: number): void {
  if (Number.isSafeInteger(value) && value >= 1 && value <= most) return;
  const wanted = `an integer from 1 to ${most}`;
  if (typeof value !== "number") throw wrongType(name, wanted, value);
  throw new RangeError(`${name} must be ${wanted}: ${value}`);
}

export function checkOptions(options: object, known: readonly string[], call: string): void {
  if (!isOptionRecord(options)) {
    throw wrongType(`the options of ${call}`, `an object with ${known.join(", ")}`, options);
  }
  refuseUnknownOptions(options, known, call);
}
