/** Adapts the coding of a store or a view to transactions, and checks the sizes of keys and values. */

// The global `Buffer` is a getter, which would run for each key.
import { Buffer } from "node:buffer";
import { AFTER_ALL_KEYS, type TextCoding, type TransactionCoding } from "@titan/kv-common";
import { checkValue, keyBytes, valueBytes } from "../../model/bytes.js";
import { type Coding, createCoding } from "../../model/coding.js";
import type { Key } from "../../model/entries.js";
import type { ResolvedOptions } from "../../model/options.js";
import { fromKeyText } from "./latest-state.js";
import { toTextRange } from "./range-walk.js";

const NOT_APPLIED = { outcome: "not-applied" } as const;

export function transactionCoding<V, K extends Key, W>(
  coding: Coding<V, K, W>,
  options: ResolvedOptions,
): TransactionCoding<V, K, W> {
  const { maxKeyBytes, maxValueBytes } = options;
  const isText = coding.codec.decodeText !== undefined;
  return {
    text: isText ? textCoding(coding, options) : undefined,
    encodeKey: (key) => keyBytes(key, maxKeyBytes),
    encodeValue: (value) => valueBytes(coding.encode(value), maxValueBytes),
    decodeKey: (key) => coding.key(key, NOT_APPLIED),
    decodeValue: (value, key) => coding.value(value, key, NOT_APPLIED),
    withValues: (values) =>
      transactionCoding(
        { ...createCoding({ values }), key: (key, write) => coding.key(key, write) },
        options,
      ),
    spanOf(range) {
      const { from, to } = toTextRange(range);
      if (from >= to) return undefined;
      return { from: fromKeyText(from), to: fromKeyText(to === AFTER_ALL_KEYS ? "" : to) };
    },
  };
}

function textCoding<V, K extends Key, W>(
  coding: Coding<V, K, W>,
  { maxKeyBytes, maxValueBytes }: ResolvedOptions,
): TextCoding<V, K, W> {
  // The plain string codec is the only text codec whose `kind` is "bytes".
  const storesStrings = coding.codec.kind === "bytes";
  return {
    isAsciiKey: (key): key is string =>
      typeof key === "string" &&
      key.length > 0 &&
      key.length <= maxKeyBytes &&
      Buffer.byteLength(key) === key.length,
    encodeValue(value) {
      const isEncoded = storesStrings && typeof value === "string" && value.isWellFormed();
      const encoded = isEncoded ? value : coding.encodeForQueue(value);
      checkValue(encoded, maxValueBytes);
      return encoded;
    },
    decodeKey: (key) => coding.key(key, NOT_APPLIED),
    decodeValue: (text, key) => coding.value(text, key, NOT_APPLIED),
  };
}
