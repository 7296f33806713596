/**
 * Evaluates the conditions of `cas` and `txn` for the store, the server and the test server.
 * Replicas apply their Raft logs with this code, so an existing kind of log entry must keep its
 * meaning. New behaviour needs a new form of entry.
 *
 * An *order* is the result of comparing the stored value with the condition's operand: negative if
 * the stored value is less, 0 if they are equal, positive if it is greater, and `NaN` if they
 * differ but cannot be ordered.
 */
import type { Comparison } from "../api/requests.js";
import { toLatin1 } from "../keys/key-span.js";
import {
  canonicalJson,
  compareDecimals,
  findNumbers,
  isFraction,
  isRounded,
  type Rounding,
  toDecimal,
} from "../values/exact-json.js";
import { jsonText } from "../values/json-values.js";

/** Returns a corrected `order` for the stored `bytes`. */
export type Refine = (bytes: Uint8Array, order: number, stored: ComparedValue) => number;

export type { Comparison };

export type Condition = { readonly operator: Comparison } & (
  | { readonly type: "exists"; readonly exists: boolean }
  | { readonly type: "revision"; readonly revision: number }
  | {
      readonly type: "value";
      readonly value: Uint8Array;
      /** Compares the two values as JSON instead of as bytes. */
      readonly json?: true;
      /**
       * With `json`, fractions are rounded to doubles before they are compared. Integers stay
       * exact.
       */
      readonly roundsFractions?: boolean | undefined;
      /**
       * A precomputed result. It is used without a comparison if the key still has this revision.
       */
      readonly known?: { readonly revision: number; readonly holds: boolean } | undefined;
      /** Set if the caller gave an entry, so that a condition on its revision precedes this one. */
      readonly ofEntry?: true;
      /** Corrects `order` with a schema or codec, which only the caller's process has. */
      readonly refine?: Refine | undefined;
    }
);

/** The stored entry that a condition tests. Only conditions on the value access `value`. */
export interface ComparedEntry {
  readonly value: Uint8Array;
  readonly revision: number;
}

interface JsonRules {
  /** Compares numbers as doubles, as log entries from before feature level 8 do. */
  readonly rounds?: boolean;
  /** Called with the size of each stored value before it is parsed. It may throw to refuse it. */
  readonly beforeParse?: (bytes: number) => void;
}

/** A stored value, with a cache of the parsed forms that the conditions of one call need. */
export class ComparedValue {
  readonly #entry: Pick<ComparedEntry, "value">;
  readonly #rules: JsonRules;
  #bytes: Uint8Array | undefined;
  #derived: Map<string, unknown> | undefined;

  constructor(entry: Pick<ComparedEntry, "value">, rules: JsonRules = {}) {
    this.#entry = entry;
    this.#rules = rules;
  }

  get bytes(): Uint8Array {
    return (this.#bytes ??= this.#entry.value);
  }

  /** Calls `derive` only the first time for each name. */
  once<Result>(name: string, derive: (bytes: Uint8Array) => Result): Result {
    this.#derived ??= new Map();
    if (!this.#derived.has(name)) this.#derived.set(name, derive(this.bytes));
    return this.#derived.get(name) as Result;
  }

  /**
   * Orders two numbers by value, and two strings by their UTF-8 bytes. Other values are equal (0) if
   * they differ only in formatting and field order, and otherwise unordered (`NaN`).
   */
  compareJson(operand: Uint8Array, roundsFractions = false): number {
    if (Buffer.compare(this.bytes, operand) === 0) return 0;
    const exact = roundsFractions ? "fractions" : "none";
    const rounding = this.#rules.rounds === true ? "all" : exact;
    return this.once(rounding, (bytes) => {
      this.#rules.beforeParse?.(bytes.length);
      return comparerOf(bytes, rounding);
    })(operand);
  }
}

/**
 * Returns a test for each of `conditions`. The first test of a key decides all its conditions, so
 * each value is read and parsed once, and only one is in memory at a time.
 */
export function conditionTest<Keyed extends Condition & { readonly key: Uint8Array }>(
  conditions: readonly Keyed[],
  entryOf: (key: Uint8Array) => ComparedEntry | undefined,
  rules?: JsonRules,
): (condition: Keyed) => boolean {
  const byKey = new Map<string, Keyed[]>();
  for (const condition of conditions) {
    const name = toLatin1(condition.key);
    if (byKey.get(name)?.push(condition) === undefined) byKey.set(name, [condition]);
  }
  const results = new Map<Keyed, boolean>();
  return (condition) => {
    if (!results.has(condition)) {
      const entry = entryOf(condition.key);
      const stored = entry && new ComparedValue(entry, rules);
      for (const one of byKey.get(toLatin1(condition.key)) ?? [])
        results.set(one, conditionHolds(one, entry, stored));
    }
    return results.get(condition) === true;
  };
}

/**
 * Evaluates one condition. A missing key has revision 0, and "not-equal" is the only value
 * comparison that holds for it.
 */
export function conditionHolds(
  condition: Condition,
  entry: ComparedEntry | undefined,
  stored: ComparedValue | undefined = entry && new ComparedValue(entry),
): boolean {
  if (condition.type === "exists") return (entry !== undefined) === condition.exists;
  const known = condition.type === "value" ? condition.known : undefined;
  if (known !== undefined && known.revision === entry?.revision) return known.holds;
  const order =
    condition.type === "revision"
      ? (entry?.revision ?? 0) - condition.revision
      : orderOf(condition, stored);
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
  const text = jsonText(operand)?.trim();
  if (text === undefined) return "the value is not JSON";
  if (!isOrdering(operator) || kindOf(text) !== "other") return;
  return `"${operator}" compares JSON numbers or strings only`;
}

/** Whether JSON has a number that a double cannot tell from its neighbours. */
export function needsExactNumbers(operand: Uint8Array): boolean {
  const isUnsafe = (number: string): boolean =>
    Math.abs(Number(number)) > Number.MAX_SAFE_INTEGER || isRounded(number);
  return findNumbers(jsonText(operand) ?? "", isUnsafe).size > 0;
}

function orderOf(
  { value, json, roundsFractions, refine }: Extract<Condition, { readonly type: "value" }>,
  stored: ComparedValue | undefined,
): number {
  if (stored === undefined) return Number.NaN;
  const order = json
    ? stored.compareJson(value, roundsFractions)
    : Buffer.compare(stored.bytes, value);
  return refine === undefined ? order : refine(stored.bytes, order, stored);
}

function comparerOf(stored: Uint8Array, rounding: Rounding): (operand: Uint8Array) => number {
  const text = jsonText(stored)?.trim();
  let compare: ((operand: string) => number) | undefined;
  return (bytes) => {
    const operand = jsonText(bytes)?.trim();
    if (text === undefined || operand === undefined) return Number.NaN;
    if (kindOf(text) !== kindOf(operand)) return Number.NaN;
    compare ??= COMPARERS[kindOf(text)](text, rounding);
    return compare(operand);
  };
}

function kindOf(text: string): keyof typeof COMPARERS {
  if (text[0] === '"') return "string";
  return /^[-\d]/.test(text) ? "number" : "other";
}

/**
 * The longest text that is passed to `countValues`, whose `JSON.parse` can need fifty times the
 * text's size in memory.
 */
const MAX_COUNTED_LENGTH = 1024 * 1024;

function countValues(text: string): number {
  const pending: unknown[] = [JSON.parse(text)];
  let count = 0;
  for (; pending.length > 0; count += 1) {
    const value = pending.pop();
    if (typeof value !== "object" || value === null) continue;
    for (const part of Array.isArray(value) ? value : Object.values(value)) pending.push(part);
  }
  return count;
}

/**
 * For each kind of JSON value, a function that parses the stored text once. It returns another
 * function, which compares the stored value with an operand of the same kind.
 */
const COMPARERS = {
  number(text: string, rounding: Rounding) {
    const read = (number: string): string =>
      rounding === "fractions" && isFraction(number) ? String(Number(number)) : number;
    const stored = rounding === "all" ? Number(text) : toDecimal(read(text));
    return (operand: string): number => {
      if (typeof stored !== "number") return compareDecimals(stored, toDecimal(read(operand)));
      return stored === Number(operand) ? 0 : stored - Number(operand);
    };
  },
  string(text: string) {
    const stored = JSON.parse(text) as string;
    const bytes = Buffer.from(stored);
    return (operand: string): number => {
      const other = JSON.parse(operand) as string;
      if (stored === other) return 0;
      // UTF-8 replaces all lone surrogates alike, so different strings can have equal bytes.
      return Buffer.compare(bytes, Buffer.from(other)) || (stored < other ? -1 : 1);
    };
  },
  other(text: string, rounding: Rounding) {
    let stored: string | undefined;
    let values: number | undefined;
    return (operand: string): number => {
      if (text === operand) return 0;
      if (text[0] !== operand[0]) return Number.NaN;
      // Equal JSON has equally many values. Counting them is several times quicker than building
      // the canonical text, and usually rules out a much shorter operand.
      const isCounted = text.length > 2 * operand.length && text.length <= MAX_COUNTED_LENGTH;
      if (isCounted && (values ??= countValues(text)) !== countValues(operand)) return Number.NaN;
      stored ??= canonicalJson(text, rounding);
      return stored === canonicalJson(operand, rounding) ? 0 : Number.NaN;
    };
  },
};
