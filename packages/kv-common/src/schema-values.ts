/**
 * JSON that a schema checks on every write and read. The schema's output is stored, so defaults are
 * settled once. A write may be given an input of the schema, or an output that was read before.
 */
import { isDeepStrictEqual } from "node:util";
import { reasonOf } from "@titan/platform";
import { decodeJson, encodeJson } from "./json-values.js";
import { conform, type StandardSchema } from "./standard-schema.js";

/** A transform whose second application changes the value again, such as `n => n * 2`. */
class UnstableTransform extends TypeError {}

export function decodeWithSchema(schema: StandardSchema, bytes: Uint8Array): unknown {
  return conform(schema, decodeJson(bytes));
}

/** @throws TypeError if the value does not fit, or would not read back */
export function encodeWithSchema(schema: StandardSchema, value: unknown): Uint8Array {
  try {
    return encodeOutput(schema, conform(schema, value));
  } catch (error) {
    if (error instanceof UnstableTransform) throw error;
    const bytes =
      attempt(() => encodeOutput(schema, value)) ??
      attempt(() => encodeOutput(schema, decodeWithSchema(schema, encodeJson(value)))) ??
      attempt(() => encodeReversed(schema, value)) ??
      attempt(() => encodeReversed(schema, conform(schema, value)));
    if (bytes === undefined) throw error;
    // If reading converts nothing, the value was no output of a transform, but an invalid input.
    if (isDeepStrictEqual(decodeWithSchema(schema, bytes), decodeJson(bytes))) throw error;
    return bytes;
  }
}

/** The result of `run`, or `undefined` if it throws. */
export function attempt<T>(run: () => T): T | undefined {
  try {
    return run();
  } catch {
    return undefined;
  }
}

function encodeOutput(schema: StandardSchema, output: unknown): Uint8Array {
  // The schema may rebuild what JSON cannot hold, such as an instance of a class.
  const exact = attempt(() => {
    const text = JSON.stringify(output);
    return isDeepStrictEqual(conform(schema, JSON.parse(text)), output) ? text : undefined;
  });
  if (exact !== undefined) return Buffer.from(exact, "utf8");
  const bytes = encodeJson(output);
  try {
    if (Buffer.compare(encodeJson(decodeWithSchema(schema, bytes)), bytes) === 0) return bytes;
  } catch (cause) {
    throw new TypeError(`it could not be read back from JSON: ${reasonOf(cause)}`, { cause });
  }
  throw new UnstableTransform("the schema would change it again each time that it is read");
}

/** Standard Schema cannot turn an output into an input, but zod's codecs can. */
function encodeReversed(
  schema: StandardSchema & { encode?(output: unknown): unknown },
  output: unknown,
): Uint8Array | undefined {
  if (schema["~standard"].vendor !== "zod" || schema.encode === undefined) return undefined;
  const bytes = encodeJson(schema.encode(output));
  const again = encodeJson(schema.encode(decodeWithSchema(schema, bytes)));
  return Buffer.compare(again, bytes) === 0 ? bytes : undefined;
}
