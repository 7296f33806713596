/**
 * Reads the JSON that `txn` takes. An operation is an object:
 *
 *     {"type":"put","key":"user:1","value":"Ada","ttlMs":60000}
 *     {"type":"delete","key":{"base64":"/w=="}}
 *
 * Whatever is wrong throws a UsageError that says where.
 */

import { Buffer } from "node:buffer";
import type { TxnCompare, TxnOperation, TxnRequest } from "@titan/client";
import { checkConditionText, checkOperationText } from "@titan/kv-common";
import { checkJson } from "@titan/kv-common/import";
import { isRecord, reasonOf } from "@titan/platform";
import { checkKey, decodeArgument } from "../encoding.js";
import { UsageError } from "../errors.js";
import { oneOf } from "../output/format.js";

type JsonObject = Record<string, unknown>;

const TYPES = ["put", "delete", "get"] as const;
const FIELDS = {
  put: ["type", "key", "value", "ttlMs", "revision"],
  delete: ["type", "key"],
  get: ["type", "key"],
} as const;
const OPERATORS = ["equal", "not-equal", "less", "greater"] as const;
/** Far more than a server takes. Each value needs about a hundred bytes once it is parsed. */
const MAX_JSON_VALUES = 1_000_000;
const TXN_EXAMPLE =
  '{"if":[{"key":"k","exists":false}],"then":[{"type":"put","key":"k","value":"v"}]}';

/** The file of `txn` is one object with the lists `if`, `then` and `otherwise`. */
export function parseTxn(text: string): TxnRequest<Uint8Array> {
  const object = parseObject(text);
  checkFields(object, "a transaction", ["if", "then", "otherwise"]);
  const invalid = (field: string, why: string): Error =>
    new UsageError(`${field === "body" ? "the transaction" : field} ${why}`);
  const numbers = checkConditionText(text, invalid);
  checkOperationText(text, invalid);
  return {
    if: listOf(object, "if", (item, index) => toCompare(item, numbers.get(index))),
    // biome-ignore lint/suspicious/noThenProperty: the word of the API
    then: listOf(object, "then", toOperation),
    otherwise: listOf(object, "otherwise", toOperation),
  };
}

export function isIntegerFrom(least: number, value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= least;
}

/** Puts `place` before the message of a UsageError that `parse` throws. */
function at<T>(place: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(`${place}: ${error.message}`) : error;
  }
}

function parseObject(text: string): JsonObject {
  if (text.length > MAX_JSON_VALUES && checkJson(text, MAX_JSON_VALUES).values > MAX_JSON_VALUES) {
    throw new UsageError(`the JSON has more than ${MAX_JSON_VALUES} values; split the input`);
  }
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new UsageError(`not JSON: ${reasonOf(error)}`);
  }
  return toObject(value);
}

function toObject(value: unknown): JsonObject {
  if (isRecord(value)) return value;
  throw new UsageError(`expected an object such as ${TXN_EXAMPLE}`);
}

function listOf<Item>(
  txn: JsonObject,
  name: string,
  toItem: (item: JsonObject, index: number) => Item,
): Item[] {
  const list = txn[name] ?? [];
  if (!Array.isArray(list)) throw new UsageError(`"${name}" must be an array`);
  return list.map((item, index) => at(`${name}[${index}]`, () => toItem(toObject(item), index)));
}

function checkFields(object: JsonObject, what: string, fields: readonly string[]): void {
  const stray = Object.keys(object).find((name) => !fields.includes(name));
  if (stray === undefined) return;
  throw new UsageError(
    `${what} has no field ${JSON.stringify(stray)}; it has ${fields.join(", ")}`,
  );
}

/** A put needs no `type` and may have a `revision`, so that lines of `scan --json` can be put back. */
function toOperation(object: JsonObject): TxnOperation<Uint8Array> {
  const type = TYPES.find((one) => one === (object["type"] ?? "put"));
  if (type === undefined) {
    const names = oneOf(TYPES.map((one) => `"${one}"`));
    throw new UsageError(`"type" must be ${names}, not ${JSON.stringify(object["type"])}`);
  }
  checkFields(object, `a "${type}"`, FIELDS[type]);
  const key = checkKey(toBytes(object["key"], "key"));
  return type === "put" ? toPut(key, object) : { type, key };
}

function toPut(key: Uint8Array, object: JsonObject): TxnOperation<Uint8Array> {
  const { ttlMs } = object;
  if (ttlMs !== undefined && !isIntegerFrom(1, ttlMs)) {
    throw new UsageError('"ttlMs" must be a whole number of milliseconds, at least 1');
  }
  const value = toBytes(object["value"], "value");
  return ttlMs === undefined ? { type: "put", key, value } : { type: "put", key, value, ttlMs };
}

/** @param number a numeric `value` with all its digits */
function toCompare(object: JsonObject, number: string | undefined): TxnCompare<Uint8Array> {
  checkFields(object, "a condition", ["key", "is", "value", "revision", "exists"]);
  const key = checkKey(toBytes(object["key"], "key"));
  const { value, revision, exists, is: operator } = object;
  if ([value, revision, exists].filter((field) => field !== undefined).length !== 1) {
    throw new UsageError('a condition needs exactly one of "value", "revision" and "exists"');
  }
  if (exists !== undefined) {
    if (typeof exists !== "boolean") throw new UsageError('"exists" must be true or false');
    if (operator !== undefined) throw new UsageError('"is" cannot be used with "exists"');
    return { key, exists };
  }
  const is = OPERATORS.find((one) => one === (operator ?? "equal"));
  if (is === undefined) {
    throw new UsageError(
      `"is" must be one of ${OPERATORS.join(", ")}, not ${JSON.stringify(operator)}`,
    );
  }
  if (typeof value === "number") {
    if (Math.abs(value) > Number.MAX_SAFE_INTEGER) {
      throw new UsageError(
        'a number as "value" must be within ±(2^53 - 1); give a string to compare bytes',
      );
    }
    return { key, is, value: Buffer.from(number ?? String(value)), as: "json" };
  }
  if (revision === undefined) return { key, is, value: toBytes(value, "value") };
  if (!isIntegerFrom(0, revision))
    throw new UsageError('"revision" must be a non-negative integer');
  return { key, is, revision };
}

/** Reads text, or bytes as `{"base64":"…"}` or `{"hex":"…"}`. */
function toBytes(field: unknown, name: string): Uint8Array {
  if (typeof field === "string") {
    if (!/\p{Surrogate}/u.test(field)) return Buffer.from(field, "utf8");
    throw new UsageError(`"${name}" has an unpaired surrogate`);
  }
  if (typeof field === "object" && field !== null) {
    const [[encoding, text] = [], more] = Object.entries(field);
    const isEncoded = typeof text === "string" && (encoding === "base64" || encoding === "hex");
    if (isEncoded && more === undefined) return decodeArgument(text, encoding, name);
  }
  const what = field === undefined ? `"${name}" is missing; it` : `"${name}"`;
  throw new UsageError(`${what} must be a string, {"base64":"…"} or {"hex":"…"}`);
}
