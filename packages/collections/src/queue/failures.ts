/** How a worker treats errors, and how it describes them. */
import { attempt, classifyError, type ErrorKind } from "@titan/kv-common";
import { backoffMs } from "@titan/platform";
import { needsReopening } from "../model/store-failures.js";

const MAX_ERROR_LENGTH = 1_000;
const FATAL: readonly ErrorKind[] = ["closed", "denied", "not-found", "unsupported", "corrupt"];

/** Whether no later call can succeed either, so that the worker has to end. */
export function isFatal(error: unknown): boolean {
  return FATAL.includes(classifyError(error).kind) || needsReopening(error);
}

/** Whether a write exceeds a size limit, so that repeating it cannot help. */
export function isOversized(error: unknown): boolean {
  const { kind } = classifyError(error);
  return kind === "too-large" || kind === "invalid-argument";
}

/**
 * Whether a write failed because of a size limit or a lack of space, so that a smaller one could
 * succeed.
 */
export function lacksRoom(error: unknown): boolean {
  const { reason } = Object(error) as { reason?: string };
  return isOversized(error) || (classifyError(error).kind === "full" && reason !== "RATE_LIMITED");
}

/**
 * Returns the pause after `failures` failed calls in a row. It is short enough to allow several
 * renewal attempts within one lease.
 */
export function retryPauseMs(failures: number, leaseMs: number): number {
  return backoffMs(failures, { baseMs: 25, maxMs: Math.min(leaseMs / 4, 2_000) });
}

/** Describes anything that a handler can throw, even a value whose conversion to text throws. */
export function describeFailure(thrown: unknown): string {
  const text = attempt(() => withCause(thrown)) ?? "a value that cannot be shown as text";
  return shorten(text, MAX_ERROR_LENGTH);
}

export function shorten(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length - 1)}…` : text;
}

/**
 * Describes an error together with its cause. Some errors, such as those of `fetch`, explain the
 * failure only there.
 */
function withCause(thrown: unknown): string {
  const { cause } = Object(thrown) as { cause?: unknown };
  const text = describe(thrown);
  const reason = cause === undefined ? "" : describe(cause);
  return text.includes(reason) ? text : `${text} (caused by ${reason})`;
}

function describe(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  const { name = "Error", message, errors } = value as Partial<AggregateError>;
  if (typeof message === "string") {
    // A connection that fails at several addresses has no message of its own.
    return `${name}: ${message === "" && Array.isArray(errors) ? errors.join("; ") : message}`;
  }
  const json = attempt(() => JSON.stringify(value));
  return json === undefined || json === "{}" ? JSON.stringify(simpleFieldsOf(value)) : json;
}

/**
 * Collects an object's string, number and boolean fields, including inherited getters such as the
 * status of a `Response`. Nested objects are skipped.
 */
function simpleFieldsOf(value: object): Record<string, unknown> {
  const fields: Record<string, unknown> = {};
  for (const name in value) {
    const field: unknown = attempt(() => Reflect.get(value, name));
    if (["string", "number", "boolean"].includes(typeof field)) fields[name] = field;
  }
  return fields;
}
