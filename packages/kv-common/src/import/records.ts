/** Converts records (JSON objects, or rows of a table) to entries. */
import { Buffer, isUtf8 } from "node:buffer";
import { extendedJsonKey } from "./extended-json.js";
import { excerpt, InputError, lossError, type Position, positionText } from "./input-error.js";
import { compact, partsOf, unquote } from "./json-scanner.js";
import { MAX_FIELDS, RecordLimit } from "./record-limit.js";

export const IMPORT_FORMATS = [
  "json",
  "jsonl",
  "ndjson",
  "array",
  "object",
  "etcd",
  "consul",
  "csv",
  "tsv",
] as const;
export type ImportFormat = (typeof IMPORT_FORMATS)[number];
export type ByteEncoding = "utf8" | "hex" | "base64";

export interface ImportOptions {
  /** The format of the file. By default it is detected from the content. */
  readonly format?: ImportFormat | undefined;
  /** The character encoding of the file. */
  readonly encoding?: string | undefined;
  readonly keyEncoding?: ByteEncoding | undefined;
  readonly valueEncoding?: ByteEncoding | undefined;
  readonly keyField?: string | undefined;
  /** The field that holds the value. If it is given, unknown fields are ignored. */
  readonly valueField?: string | undefined;
  /** Stores each record as a JSON object. */
  readonly wholeRecord?: boolean | undefined;
  /**
   * With `wholeRecord`: whether the records are those of a collection. Their entries then have empty
   * keys, and `keyField` only serves to find a table's header.
   */
  readonly isPlain?: boolean | undefined;
  /** Whether another pass over the same input looks for repeated keys, which then saves the work. */
  readonly ignoresRepeats?: boolean | undefined;
  /** The names of the columns of a table without a header. */
  readonly columns?: readonly string[] | undefined;
  readonly delimiter?: string | undefined;
  /** Whether `"` encloses the cells of a table. @default true */
  readonly quotes?: boolean | undefined;
  /** Whether a part of the input that cannot be stored causes a warning instead of an error. */
  readonly acceptLoss?: boolean | undefined;
  /** Whether keys may be written into the collections and queues that the target already has. */
  readonly bypassCollections?: boolean | undefined;
  /**
   * Whether the records are the operations of a batch. They may then be deletes, and neither a
   * repeated key nor a `ttlMs` is worth a warning.
   */
  readonly isBatch?: boolean | undefined;
  /**
   * Whether the caller handles siblings (concurrent values of one key in a quorum keyspace). If
   * not, they are a loss.
   */
  readonly handlesSiblings?: boolean | undefined;
  /** The target's limit, so that a record far above it is refused before it is read whole. */
  readonly maxValueBytes?: (() => Promise<number>) | undefined;
}

export interface ImportEntry extends Position {
  readonly key: Buffer;
  readonly value: Uint8Array;
  readonly ttlMs?: number | undefined;
  readonly expiresAtMs?: number | undefined;
  /** Whether the value is concurrent with that of the previous entry, which has the same key. */
  readonly isSibling?: boolean | undefined;
  /** Whether a batch deletes the key. The value is then empty. */
  readonly isDelete?: boolean | undefined;
}

/** A name, and the JSON text of its value. */
export type Field = readonly [name: string, json: string];
type Fields = ReadonlyMap<string, string>;
/** The JSON text of the fields that make an entry. */
type RecordFields = Readonly<Record<"key" | "value" | "ttlMs" | "expiresAtMs", string | undefined>>;

const OWN_FIELDS = ["type", "ttlms", "expiresatms", "revision"];
const FOREIGN_FIELDS = {
  etcd: /^(key|value|(create|mod)revision|version|lease)$/,
  consul: /^(key|value|flags|namespace|partition|session|(lock|create|modify)index)$/,
};
/** Fields that suggest an option in an error. A record is never decoded because it has them. */
const FOREIGN_SIGNS = { etcd: /^(create|mod)revision$/, consul: /^(flags|lockindex)$/ };
const FIELD_ADVICE = "select fields with --key-field and --value-field or --whole-record";
const NOTHING = /* @__PURE__ */ Buffer.alloc(0);
const MAX_WARNINGS = 100;
/** Longer names are compared exactly, because rewriting a huge cell takes much memory. */
const MAX_NAME_LENGTH = 1024;

/** Field names match regardless of case and word separators. */
export function normalizeName(name: string): string {
  if (name === "key" || name === "value" || name.length > MAX_NAME_LENGTH) return name;
  return name
    .trim()
    .toLowerCase()
    .replaceAll(/(?<=.)[\s_-]/gs, "");
}

/**
 * Decodes text strictly. It returns `undefined` for invalid text, whereas `Buffer.from` would
 * silently skip or replace the invalid parts.
 */
export function decodeBytes(text: string, encoding: ByteEncoding): Buffer | undefined {
  const bytes = Buffer.from(text, encoding);
  if (encoding === "utf8") return /\p{Surrogate}/u.test(text) ? undefined : bytes;
  if (encoding === "hex") {
    return 2 * bytes.length === text.length && !/[^\da-f]/i.test(text) ? bytes : undefined;
  }
  const digits = text.slice(0, text.endsWith("==") ? -2 : text.endsWith("=") ? -1 : undefined);
  if (/[^\w+/-]/.test(digits)) return undefined;
  // Only the last group can be incomplete or have stray bits.
  const groups = Math.floor(digits.length / 4);
  const tail = digits
    .slice(4 * groups)
    .replaceAll("+", "-")
    .replaceAll("/", "_");
  return bytes.toString("base64url", 3 * groups) === tail ? bytes : undefined;
}

/** Converts the records of one input, and collects warnings. Its methods throw `InputError`. */
export class RecordDecoder {
  readonly options: ImportOptions;
  readonly limit: RecordLimit;
  readonly keyName: string;
  readonly valueName: string;
  /** Whether the options name the fields to read. */
  readonly selectsFields: boolean;
  /** The product whose export is being read. */
  origin: "etcd" | "consul" | undefined;
  /** Appended to errors about fields, if the input could have another format. */
  formatAdvice = "";
  readonly #warnings = new Map<string, { readonly first: Position | undefined; count: number }>();

  constructor(options: ImportOptions) {
    const { format, keyField, valueField, wholeRecord = false } = options;
    this.options = options;
    // With `valueField`, the other fields are ignored and may have any size, so the target's limit
    // on values does not bound the record.
    this.limit = new RecordLimit(valueField === undefined ? options.maxValueBytes : undefined);
    this.keyName = normalizeName(keyField ?? "key");
    this.valueName = normalizeName(valueField ?? "value");
    this.selectsFields = (keyField ?? valueField) !== undefined || wholeRecord;
    this.origin = format === "etcd" || format === "consul" ? format : undefined;
  }

  /** Counts a warning. Warnings are grouped by `text`, so it must not depend on the entry. */
  warn(text: string, position?: Position): void {
    const known = this.#warnings.get(text);
    if (known !== undefined) known.count += 1;
    else if (this.#warnings.size < MAX_WARNINGS)
      this.#warnings.set(text, { first: position, count: 1 });
    else this.#warnings.set("further warnings are not shown", { first: undefined, count: 1 });
  }

  /** Refuses a loss, or counts it as a warning if the user has accepted losses. */
  lose(text: string, position?: Position): void {
    if (this.options.acceptLoss !== true) throw lossError(text, position);
    this.warn(text, position);
  }

  get warnings(): string[] {
    return [...this.#warnings].map(([text, { first, count }]) => {
      const more = count > 1 ? ` and ${count - 1} more` : "";
      return first === undefined ? text : `${positionText(first)}${more}: ${text}`;
    });
  }

  /** Converts a valid JSON object, or a `[key, value]` pair inside an array. */
  fromJson(json: string, at: Position): ImportEntry {
    if (this.options.isPlain && json[0] !== "{")
      throw new InputError(`expected a record as a JSON object, not ${excerpt(json)}`, at);
    if (json[0] === "{") {
      const parts = partsOf(json, 2 * MAX_FIELDS + 1);
      if (parts.length > 2 * MAX_FIELDS) {
        const reason = `the record has more than ${MAX_FIELDS} fields${this.formatAdvice}`;
        throw new InputError(reason, at);
      }
      const fields: Field[] = [];
      for (let index = 0; index < parts.length; index += 2) {
        fields.push([unquote(parts[index] ?? ""), parts[index + 1] ?? ""]);
      }
      return this.fromFields(fields, at);
    }
    const parts = json[0] === "[" ? partsOf(json, 3) : [];
    if (parts.length !== 2 || at.item === undefined || this.selectsFields || this.origin) {
      throw new InputError('expected an object such as {"key":"k","value":"v"}', at);
    }
    return this.fromPair(parts[0] ?? "", parts[1] ?? "", at);
  }

  fromPair(keyJson: string, valueJson: string, at: Position): ImportEntry {
    const key = this.#bytes(keyJson, "key", at);
    return { ...at, key, value: this.#bytes(valueJson, "value", at) };
  }

  fromFields(list: readonly Field[], at: Position): ImportEntry {
    const { valueField, wholeRecord, isPlain } = this.options;
    if (isPlain) return this.#plain(list, at);
    const fields = new Map<string, string>();
    for (const [name, json] of list) fields.set(normalizeName(name), json);
    if (fields.size < list.length) this.#resolveRepeats(list, fields, at);
    if (this.origin !== undefined) return this.#fromExport(this.origin, fields, at);
    const keyJson = fields.get(this.keyName);
    if (wholeRecord) {
      const key = this.#field(keyJson, "key", at);
      return { ...at, key, value: this.#bytes(objectOf(list), "value", at) };
    }
    if (this.options.isBatch && valueField === undefined && fields.has("type")) {
      if (operationType(list, fields, this.keyName, at) === "delete") {
        return { ...at, key: this.#field(keyJson, "key", at), value: NOTHING, isDelete: true };
      }
    }
    // Unknown fields are not reported if the key is missing, which is the more useful error.
    if (valueField === undefined && keyJson !== undefined) this.#checkFields(list, at);
    const value = fields.get(this.valueName);
    const entry = this.fromRecord(
      { key: keyJson, value, ttlMs: fields.get("ttlms"), expiresAtMs: fields.get("expiresatms") },
      at,
    );
    const isSibling = !this.selectsFields && fields.get("sibling") === "true";
    return isSibling ? { ...entry, isSibling } : entry;
  }

  fromRecord(record: RecordFields, at: Position): ImportEntry {
    const key = this.#field(record.key, "key", at);
    const value = this.#field(record.value, "value", at);
    const remainingMs = milliseconds(record.ttlMs, "ttlMs", at);
    const expiresAtMs = milliseconds(record.expiresAtMs, "expiresAtMs", at);
    const ttlMs = expiresAtMs === undefined ? remainingMs : undefined;
    if (ttlMs !== undefined && !this.options.isBatch) {
      this.warn('"ttlMs" counts from now, not from when the file was written', at);
    } else if (expiresAtMs !== undefined && expiresAtMs >= 1e9 && expiresAtMs < 1e11) {
      throw new InputError('"expiresAtMs" is before 1974; it takes milliseconds, not seconds', at);
    }
    return { line: at.line, item: at.item, key, value, ttlMs, expiresAtMs };
  }

  #plain(list: readonly Field[], at: Position): ImportEntry {
    const names = new Set<string>();
    for (const [name] of list) {
      if (names.has(name))
        throw new InputError(`the field ${excerpt(name)} is given twice; remove one`, at);
      names.add(name);
    }
    return { line: at.line, item: at.item, key: NOTHING, value: Buffer.from(objectOf(list)) };
  }

  /**
   * Of the fields whose names match one that is read, the only one with the exact name counts,
   * provided that the others are kept or ignored on purpose.
   */
  #resolveRepeats(list: readonly Field[], fields: Map<string, string>, at: Position): void {
    const { keyField = "key", valueField, wholeRecord } = this.options;
    const values = wholeRecord ? [] : [valueField ?? "value", "ttlMs", "expiresAtMs"];
    const readsAll = !wholeRecord && valueField === undefined;
    for (const wanted of [keyField, ...values, ...(readsAll ? ["type"] : [])]) {
      const matches = list.filter(([name]) => normalizeName(name) === normalizeName(wanted));
      if (matches.length < 2) continue;
      const [exact, another] = matches.filter(([name]) => name === wanted);
      if (readsAll || exact === undefined || another !== undefined) {
        throw new InputError(`the field ${excerpt(wanted)} is given twice; remove one`, at);
      }
      fields.set(normalizeName(wanted), exact[1]);
    }
  }

  #checkFields(list: readonly Field[], at: Position): void {
    for (const [given, json] of list) {
      const name = normalizeName(given);
      if (name === this.keyName || name === this.valueName) continue;
      if (name === "type" && typeOf(json) !== "put") {
        throw new InputError(`"type" must be "put", not ${json.slice(0, 40)}`, at);
      }
      if (OWN_FIELDS.includes(name) || (name === "sibling" && json === "true")) continue;
      const advice = `${exportAdvice(list)}${FIELD_ADVICE}`;
      const known = `it has key, value, ttlMs and expiresAtMs; ${advice}${this.formatAdvice}`;
      throw new InputError(`a "put" has no field ${excerpt(given)}; ${known}`, at);
    }
  }

  #fromExport(origin: "etcd" | "consul", fields: Fields, at: Position): ImportEntry {
    const stray = [...fields.keys()].find((name) => !FOREIGN_FIELDS[origin].test(name));
    if (stray !== undefined) {
      throw new InputError(`${origin} exports have no field ${excerpt(stray)}`, at);
    }
    const { keyEncoding = "utf8", valueEncoding } = this.options;
    if (keyEncoding === "hex" || valueEncoding === "hex") {
      throw new InputError(`${origin} exports use base64, not hex`, at);
    }
    const isSet = (name: string): boolean =>
      !/^"?(0|0\.0|null|default)?"?$/.test(fields.get(name) ?? "");
    for (const name of ["lease", "session"].filter(isSet)) {
      this.lose(`the ${name} is not imported, so the key outlives it`, at);
    }
    for (const name of ["flags", "namespace", "partition"].filter(isSet)) {
      this.lose(`the field "${name}" is not imported`, at);
    }
    const key = fields.get("key");
    if (key === undefined) throw new InputError('"key" is missing', at);
    // etcd omits an empty value, and every value with --keys-only. Consul's HTTP API writes null.
    if (!fields.has("value")) {
      if (origin === "consul") throw new InputError('"value" is missing', at);
      this.lose("the entry has no value, as with --keys-only, so an empty one is stored", at);
    }
    const value = (fields.get("value") ?? "null").replace(/^null$/, '""');
    return {
      ...at,
      key: this.#bytes(key, "key", at, origin === "etcd" ? "base64" : keyEncoding),
      value: this.#bytes(value, "value", at, "base64"),
    };
  }

  /** Reads the key or the value of a record. */
  #field(json: string | undefined, role: "key" | "value", at: Position): Buffer {
    if (json === undefined) {
      const name = excerpt(this.options[`${role}Field`] ?? role);
      throw new InputError(`${name} is missing; ${FIELD_ADVICE}${this.formatAdvice}`, at);
    }
    if (json[0] !== "{") return this.#bytes(json, role, at);
    const [name, text, more] = partsOf(json, 3);
    const tag = name === undefined || more !== undefined ? undefined : unquote(name);
    if ((tag === "base64" || tag === "hex") && this.#takesBytes(role, tag, at)) {
      return this.#bytes(text ?? "", role, at, tag);
    }
    const wrapped = role === "key" ? extendedJsonKey(json) : undefined;
    if (wrapped === undefined) return this.#bytes(json, role, at);
    const key = this.#bytes(JSON.stringify(wrapped.text), role, at, wrapped.encoding);
    if (!isUtf8(key)) this.warn("the binary ID is not text, so read its key as bytes", at);
    return key;
  }

  /**
   * `{"base64":…}` and `{"hex":…}` are bytes in Titan's own records, and JSON in a field that the
   * user has selected. A value that could be either is refused.
   */
  #takesBytes(role: "key" | "value", tag: string, at: Position): boolean {
    const hasOwnKey = this.keyName === "key";
    if (role === "key") return hasOwnKey;
    if (this.valueName !== "value") return false;
    const isSelected = this.options.valueField !== undefined;
    if (hasOwnKey !== isSelected) return hasOwnKey;
    const advice = isSelected
      ? "omit --value-field to store bytes, or write the JSON as a string"
      : 'add --value-field value to store the JSON, or name the key\'s field "key" to store bytes';
    throw new InputError(`the value {"${tag}":…} could be bytes or JSON; ${advice}`, at);
  }

  #bytes(json: string, role: "key" | "value", at: Position, tag?: ByteEncoding): Buffer {
    const { keyEncoding, valueEncoding } = this.options;
    const given = role === "key" ? keyEncoding : valueEncoding;
    const encoding = tag ?? given ?? "utf8";
    const isString = json[0] === '"';
    if (!isString && (encoding !== "utf8" || (role === "key" && !/^[\d-]/.test(json)))) {
      const expected = encoding === "utf8" ? "a string or a number" : `a ${encoding} string`;
      throw new InputError(`the ${role} must be ${expected}, not ${json.slice(0, 40)}`, at);
    }
    if (json === "null") this.warn('null is stored as the JSON text "null"', at);
    if (!isString) return compact(json);
    const text = unquote(json);
    const bytes = decodeBytes(text, encoding);
    if (bytes !== undefined) return bytes;
    const fault = encoding === "utf8" ? "has half of a surrogate pair" : `is not ${encoding}`;
    const why = this.origin
      ? `; if this was not exported from ${this.origin}, use --value-field value`
      : "";
    throw new InputError(`the ${role} ${excerpt(text)} ${fault}${why}`, at);
  }
}

function objectOf(list: readonly Field[]): string {
  return `{${list.map(([name, json]) => `${JSON.stringify(name)}:${json}`).join(",")}}`;
}

/** A batch takes `type` for the operation, unless the value's field is selected. */
export function typeAdvice(label: string): string {
  return `if ${excerpt(label)} is an ordinary column or field, skip it with --value-field value`;
}

/** The operation that the JSON of a `type` names, in lower case. */
function typeOf(json: string): string | undefined {
  if (json === "null") return "put";
  return json[0] === '"' ? unquote(json).trim().toLowerCase() : undefined;
}

/** Checks a record of a batch that has a `type`. */
function operationType(
  list: readonly Field[],
  fields: Fields,
  keyName: string,
  at: Position,
): "put" | "delete" {
  const json = fields.get("type") ?? "null";
  const type = typeOf(json);
  const refusal = (reason: string): InputError => {
    const [label = "type"] = list.find(([name]) => normalizeName(name) === "type") ?? [];
    return new InputError(`${reason}; ${typeAdvice(label)}`, at);
  };
  if (type !== "put" && type !== "delete") {
    throw refusal(`"type" must be "put" or "delete", not ${json.slice(0, 40)}`);
  }
  if (type === "put") return type;
  // A table that was converted to JSON has its empty cells as "" or null.
  const isStray = ([name, cell]: Field): boolean =>
    !["type", keyName].includes(normalizeName(name)) && cell !== "null" && cell !== '""';
  const [stray] = list.find(isStray) ?? [];
  if (stray === undefined) return type;
  throw refusal(`a "delete" has no field ${excerpt(stray)}; it has type and key`);
}

function exportAdvice(list: readonly Field[]): string {
  const [origin] =
    Object.entries(FOREIGN_SIGNS).find(([, sign]) =>
      list.some(([name]) => sign.test(normalizeName(name))),
    ) ?? [];
  return origin === undefined ? "" : `use --format ${origin} if this is its export, or `;
}

function milliseconds(json: string | undefined, name: string, at: Position): number | undefined {
  if (json === undefined || json === "null") return undefined;
  const number = Number(json);
  if (Number.isSafeInteger(number) && number >= 1) return number;
  const expected = "a whole number of milliseconds, at least 1";
  throw new InputError(`"${name}" must be ${expected}, not ${json.slice(0, 40)}`, at);
}
