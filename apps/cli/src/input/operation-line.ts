/**
 * One line of `titan batch` and `titan import`, which is a JSON object:
 *
 *     {"type":"put","key":"user:1","value":"Ada","ttlMs":60000}
 *     {"type":"delete","key":{"base64":"/w=="}}
 */

import { UsageError } from "../usage-error.js";
import type { Line } from "./lines.js";
import { type ByteOperation, type OperationType, parseObject, toOperation } from "./operations.js";

const EXAMPLE = '{"type":"put","key":"k","value":"v"}';

/** @throws UsageError that names the line and what is wrong in it */
export function parseOperationLine<const Type extends OperationType>(
  line: Line,
  types: readonly Type[],
): Extract<ByteOperation, { readonly type: Type }> {
  return parseLine(line, (object) => toOperation(object, types));
}

/**
 * A line of `titan import`. It may have `expiresAtMs` instead of `ttlMs`, as `bitcask dump` writes.
 * @param nowMs milliseconds since the Unix epoch
 * @throws UsageError that names the line and what is wrong in it
 */
export function parseImportLine(
  line: Line,
  nowMs: number,
): Extract<ByteOperation, { readonly type: "put" }> | "expired" {
  return parseLine(line, ({ expiresAtMs, ...fields }) => {
    const put = toOperation(fields, ["put"]);
    if (expiresAtMs === undefined) return put;
    if (put.ttlMs !== undefined) throw new UsageError('give "ttlMs" or "expiresAtMs", not both');
    if (typeof expiresAtMs !== "number" || !Number.isSafeInteger(expiresAtMs) || expiresAtMs < 1) {
      throw new UsageError('"expiresAtMs" is a whole number of milliseconds since 1970');
    }
    return expiresAtMs <= nowMs ? "expired" : { ...put, ttlMs: Math.ceil(expiresAtMs - nowMs) };
  });
}

function parseLine<T>(line: Line, convert: (object: Record<string, unknown>) => T): T {
  try {
    return convert(parseObject(line.text, EXAMPLE));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`line ${line.number}: ${error.message}`);
  }
}
