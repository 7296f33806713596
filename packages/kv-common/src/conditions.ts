/**
 * Evaluates the conditions of `cas` and `txn` for the store, the server and the test server.
 * Replicas apply their logs with this code, so the meaning of a condition must never change.
 */
import { decodeJson } from "./json-values.js";

export type Comparison = "equal" | "not-equal" | "less" | "greater";

export type Condition = { readonly operator: Comparison } & (
  | { readonly type: "exists"; readonly exists: boolean }
  | { readonly type: "revision"; readonly revision: number }
  | {
      readonly type: "value";
      readonly value: Uint8Array;
      /** Compares the two values as JSON instead of as bytes. */
      readonly json?: true;
      /** Corrects `order` with a schema or codec, which only the caller's process has. */
      readonly refine?: ((stored: Uint8Array, order: number) => number) | undefined;
    }
);

/** `value` is read only by conditions on the value. */
export interface ComparedEntry {
  readonly value: Uint8Array;
  readonly revision: number;
}

/** A missing key has revision 0, and "not-equal" is the only value comparison that holds for it. */
export function conditionHolds(condition: Condition, entry: ComparedEntry | undefined): boolean {
  if (condition.type === "exists") return (entry !== undefined) === condition.exists;
  const order = orderOf(condition, entry);
  switch (condition.operator) {
    case "equal":
      return order === 0;
    case "not-equal":
      return order !== 0;
    case "less":
      return order < 0;
    case "greater":
      return order > 0;
  }
}

export function isOrdering(operator: Comparison): boolean {
  return operator === "less" || operator === "greater";
}

/** Why `operand` cannot be used in a JSON comparison, if it cannot. */
export function jsonOperandProblem(operand: Uint8Array, operator: Comparison): string | undefined {
  const value = parse(operand);
  if (value === undefined) return "the value is not JSON";
  if (!isOrdering(operator) || typeof value === "number" || typeof value === "string") return;
  return `"${operator}" compares JSON numbers or strings only`;
}

/**
 * Orders two numbers by value, and two strings by their UTF-8 bytes. Other values are equal (0) if
 * they differ only in formatting and field order, and otherwise unordered (`NaN`).
 */
export function compareJson(stored: Uint8Array, operand: Uint8Array): number {
  if (Buffer.compare(stored, operand) === 0) return 0;
  const [a, b] = [parse(stored), parse(operand)];
  if (a !== undefined && isSameJson(a, b)) return 0;
  if (typeof a === "number" && typeof b === "number") return a - b;
  if (typeof a !== "string" || typeof b !== "string") return Number.NaN;
  // All lone surrogates have the same replacement in UTF-8.
  return Buffer.compare(Buffer.from(a), Buffer.from(b)) || (a < b ? -1 : 1);
}

function orderOf(
  condition: Exclude<Condition, { readonly type: "exists" }>,
  entry: ComparedEntry | undefined,
): number {
  if (condition.type === "revision") return (entry?.revision ?? 0) - condition.revision;
  if (entry === undefined) return Number.NaN;
  const { value, json, refine } = condition;
  const stored = entry.value;
  const order = json ? compareJson(stored, value) : Buffer.compare(stored, value);
  return refine === undefined ? order : refine(stored, order);
}

function parse(bytes: Uint8Array): unknown {
  try {
    return decodeJson(bytes);
  } catch {
    return undefined;
  }
}

/** Iterative, so that the result does not depend on a replica's stack size. */
function isSameJson(first: unknown, second: unknown): boolean {
  const pending = [first, second];
  while (pending.length > 0) {
    const [a, b] = [pending.pop(), pending.pop()];
    if (a === b) continue;
    if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
    if (Array.isArray(a) !== Array.isArray(b)) return false;
    const fields = Object.keys(a);
    if (fields.length !== Object.keys(b).length) return false;
    for (const field of fields) {
      if (!Object.hasOwn(b, field)) return false;
      pending.push(Reflect.get(a, field), Reflect.get(b, field));
    }
  }
  return true;
}
