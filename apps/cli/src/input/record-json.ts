/** Parses the tagged JSON of a record, and notices where the record would differ from the text. */

import { fromTagged, hasFields } from "@titan/kv-common";
import { excerpt, InputError, type Position } from "@titan/kv-common/import";
import { reasonOf } from "@titan/platform";

/** A number holds every integer of up to 15 digits. */
const LONG_INTEGER = /\d{16}/;

/** Whether `text` is an integer that no number holds exactly. */
export function isRounded(text: string): boolean {
  if (text.length < 16 || !/^[+-]?\d+$/.test(text)) return false;
  const number = Number(text);
  // JSON writes the shortest digits that identify a number, and those must be the same.
  return (
    !Number.isFinite(number) ||
    number.toLocaleString("en", { useGrouping: false }) !== BigInt(text).toString()
  );
}

/**
 * @param lose is told what would be lost, and may throw
 * @throws InputError unless the text is a JSON object
 */
export function parseRecord(
  json: string,
  lose: (loss: string) => void,
  at?: Position,
): Record<string, unknown> {
  const rounded: string[] = [];
  const reviver = (name: string, value: unknown, parsed?: { source?: string }): unknown => {
    if (typeof value === "number" && isRounded(parsed?.source ?? "")) rounded.push(name);
    return value;
  };
  let record: unknown;
  try {
    record = JSON.parse(json, LONG_INTEGER.test(json) ? reviver : undefined);
  } catch (cause) {
    throw new InputError(`expected a JSON object, such as {"id":7}: ${reasonOf(cause)}`, at, {
      cause,
    });
  }
  try {
    record = fromTagged(record);
  } catch (cause) {
    throw new InputError(reasonOf(cause), at, { cause });
  }
  if (!hasFields(record)) {
    const advice = Array.isArray(record) ? "; for several records, use import" : "";
    throw new InputError(`expected a JSON object, not ${excerpt(json.trim())}${advice}`, at);
  }
  for (const name of rounded)
    lose(
      `the integer in ${excerpt(name)} has too many digits for a number, and would be rounded; write it as a string, or as {"#bigint":"…"}`,
    );
  return record;
}
