/**
 * The *kept types*: those that JSON lacks, and that a stored value may have all the same.
 * `typed-json.ts` stores them. See docs/formats/values.md.
 */
import { kindOf } from "@titan/platform/portable-checks";

/** A value of Temporal. It is described by its tag, since older compilers do not declare Temporal. */
export interface TemporalValue<Name extends string = string> {
  readonly [Symbol.toStringTag]: `Temporal.${Name}`;
  toJSON(): string;
}

export interface KeptType {
  /** The name of its class, without "Temporal.". */
  readonly name: string;
  /** The JSON data that stands for a value. */
  write(value: never): unknown;
  /** The inverse of `write`. It throws for data that stands for no value. */
  read(json: never): unknown;
}

type TemporalClasses = Record<string, { from(text: string, options?: object): unknown }>;

/** `String.fromCharCode` is called on chunks of this size, since the number of arguments is limited. */
const CHUNK_BYTES = 8192;
/** Each package has its own copy of this file, so `instanceof` would not find the placeholders of another. */
const PLACEHOLDER: unique symbol = /* @__PURE__ */ Symbol.for("titan.placeholder");
const ISO_DATE = /^(\d{4}|[+-]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
const FINE_TIME = /^([\d-]{10}T[\d:]{8}\.\d{3})(\d{1,6})Z$/;
const KEY_TIME = /^([\d-]{10}T[\d:]{8}\.\d{3})Z(\d{6})?$/;
const INTEGER = /^(0|-?[1-9]\d*)$/;
const TEMPORAL = "Temporal.";
const SORTED_TEMPORAL = ["Instant", "PlainDate", "PlainDateTime", "PlainTime"];

/**
 * Holds the place of a Temporal value in a runtime without Temporal, so that its record can still be
 * indexed, replaced and deleted. Only a tool's read returns it.
 */
class Unavailable implements TemporalValue {
  readonly #name: string;
  readonly #text: string;

  constructor(name: string, text: string) {
    this.#name = name;
    this.#text = text;
  }

  get [PLACEHOLDER](): true {
    return true;
  }

  get [Symbol.toStringTag](): `Temporal.${string}` {
    return `${TEMPORAL}${this.#name}`;
  }

  toJSON(): string {
    return this.#text;
  }

  toString(): string {
    return this.#text;
  }
}

/** It is looked up at each use, since a program may install a polyfill later. */
function temporalClasses(): TemporalClasses | undefined {
  return (globalThis as { Temporal?: unknown }).Temporal as TemporalClasses | undefined;
}

function temporal(name: string, write = (value: TemporalValue) => value.toJSON()): KeptType {
  const read = (text: string): unknown => {
    const type = temporalClasses()?.[name];
    if (type === undefined) return new Unavailable(name, text);
    try {
      return type.from(text);
    } catch {
      // The rules of a time zone may have changed since the write. The instant then stays the same.
      return type.from(text, { offset: "use" });
    }
  };
  return { name, write, read };
}

function toDate(text: string): Date {
  const date = new Date(ISO_DATE.test(text) ? text : Number.NaN);
  // The parser would turn February 30 into a day in March.
  if (date.getUTCDate() === Number(text.slice(-16, -14))) return date;
  throw new RangeError("not the JSON of a date");
}

function toBigint(text: string): bigint {
  if (INTEGER.test(text)) return BigInt(text);
  throw new RangeError("not the JSON of a bigint");
}

function toBase64(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
    text += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(at, at + CHUNK_BYTES));
  return btoa(text);
}

function fromBase64(base64: string): Uint8Array {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

function toBuffer({ data }: { readonly data: number[] }): Uint8Array {
  const bytes = Uint8Array.from(data);
  const type = Reflect.get(globalThis, "Buffer") as typeof Buffer | undefined;
  return type?.from(bytes.buffer) ?? bytes;
}

/** With all nine digits of its fraction, the text of an instant sorts by time. */
function writeInstant(instant: TemporalValue): string {
  const [seconds, fraction = ""] = instant.toJSON().slice(0, -1).split(".");
  return `${seconds}.${fraction.padEnd(9, "0")}Z`;
}

/** Stored values refer to a type by its position, so a new one goes at the end. */
export const KEPT_TYPES: readonly KeptType[] = [
  { name: "Date", write: (date: Date) => date.toJSON(), read: toDate },
  { name: "bigint", write: (value: bigint) => `${value}`, read: toBigint },
  { name: "Uint8Array", write: toBase64, read: fromBase64 },
  // This is the JSON of a `Buffer`, which the programs of earlier releases expect.
  {
    name: "Buffer",
    write: (bytes: Uint8Array) => ({ type: "Buffer", data: Array.from(bytes) }),
    read: toBuffer,
  },
  /* @__PURE__ */ temporal("Instant", writeInstant),
  /* @__PURE__ */ temporal("PlainDate"),
  /* @__PURE__ */ temporal("PlainDateTime"),
  /* @__PURE__ */ temporal("PlainTime"),
  /* @__PURE__ */ temporal("ZonedDateTime"),
  /* @__PURE__ */ temporal("Duration"),
  /* @__PURE__ */ temporal("PlainYearMonth"),
  /* @__PURE__ */ temporal("PlainMonthDay"),
];

export function keptTypeNamed(name: string): KeptType | undefined {
  return KEPT_TYPES.find((type) => type.name === name);
}

/** The kept type of a value, if it has one. An instance of a subclass has none. */
export function keptTypeOf(value: unknown): KeptType | undefined {
  if (typeof value !== "object" || value === null)
    return typeof value === "bigint" ? keptTypeNamed("bigint") : undefined;
  // Fake timers replace `Date` by a subclass.
  if (Object.getPrototypeOf(value) === Date.prototype) return keptTypeNamed("Date");
  // Tags and names work across realms, where `instanceof` does not.
  const tag = kindOf(value);
  if (tag.startsWith(TEMPORAL)) {
    // A polyfill's classes may have minified names. Only an original class declares the tag.
    const isOriginal = Object.hasOwn(Object.getPrototypeOf(value) ?? {}, Symbol.toStringTag);
    return isOriginal ? keptTypeNamed(tag.slice(TEMPORAL.length)) : undefined;
  }
  if (tag !== "Date" && tag !== "Uint8Array") return undefined;
  const { name } = value.constructor;
  return name === tag || name === "Buffer" ? keptTypeNamed(name) : undefined;
}

/** The JSON data that stands for a value of a kept type. Any other value is returned as it is. */
export function untyped(value: unknown): unknown {
  return keptTypeOf(value)?.write(value as never) ?? value;
}

/** The value of `type` for which `json` stands, or `undefined` if it stands for none. */
export function toKeptType(type: KeptType, json: unknown): unknown {
  try {
    return type.read(json as never);
  } catch {
    return undefined;
  }
}

function isTemporal(type: KeptType): boolean {
  return KEPT_TYPES.indexOf(type) >= KEPT_TYPES.findIndex(({ name }) => name === "Instant");
}

export function hasTemporal(): boolean {
  return temporalClasses() !== undefined;
}

/** Whether this runtime cannot make the values of a type. */
export function isUnavailable(type: KeptType): boolean {
  return !hasTemporal() && isTemporal(type);
}

export function isPlaceholder(value: unknown): boolean {
  return PLACEHOLDER in Object(value);
}

/**
 * The text of a date or Temporal value, if such texts sort by time. They do not with a year outside
 * 0 to 9999, or with a calendar's name.
 */
export function sortableText(value: unknown): string | undefined {
  const type = keptTypeOf(value);
  if (type?.name !== "Date" && !SORTED_TEMPORAL.includes(type?.name ?? "")) return undefined;
  const text = type?.write(value as never);
  return typeof text === "string" && /^\d[^[]*$/.test(text) ? text : undefined;
}

/** The text of a date or Temporal value in a key, if it has one. */
export function keyText(value: unknown): string | undefined {
  const text = sortableText(value);
  return text && toKeyTime(text);
}

/**
 * Moves the digits of a UTC timestamp that are finer than a millisecond behind its `Z`, and omits
 * them if they are zero. It then sorts by time among the strings of dates. Other text stays as it is.
 */
export function toKeyTime(text: string): string {
  const [, milliseconds, finer = ""] = FINE_TIME.exec(text) ?? [];
  if (milliseconds === undefined) return text;
  return `${milliseconds}Z${Number(finer) === 0 ? "" : finer.padEnd(6, "0")}`;
}

/** The ISO string for which a result of {@link toKeyTime} stands, with nine fractional digits. */
export function fromKeyTime(text: string): string {
  const [, milliseconds, finer = "000000"] = KEY_TIME.exec(text) ?? [];
  return milliseconds === undefined ? text : `${milliseconds}${finer}Z`;
}
