/**
 * *Tagged JSON* is the form in which tools show and take values. A value of a kept type is an object
 * with one field, such as `{"#Date":"2030-01-05T00:00:00.000Z"}` or `{"#bigint":"1250"}`. Unlike the
 * notes of the stored text, a tag is visible, and survives programs that format JSON.
 *
 * An ordinary object of that shape gets one more `#`, so that no data can imitate a tag. This file
 * runs in browsers too.
 */
import { formatPath, type JsonPath } from "./json-path.js";
import {
  isUnavailable,
  KEPT_TYPES,
  type KeptType,
  keptTypeNamed,
  keptTypeOf,
  toKeptType,
} from "./kept-types.js";
import { hasNotes, parseJson } from "./typed-json.js";
import { attempt, hasParts, MAX_DEPTH, mapParts, type Parts } from "./value-parts.js";

const DAY = String.raw`(\d{4}|[+-]\d{6})-\d\d-\d\d`;
const TIME = String.raw`\d\d:\d\d(:[0-5]\d(\.\d{1,9})?)?`;
const OFFSET = String.raw`(Z|[+-]\d\d:?\d\d)`;
const CALENDAR = String.raw`(\[u-ca=[\w-]+\])?`;
const BASE64 = ["[A-Za-z0-9+/]*={0,2}", "base64, such as Af8="] as const;

/** The texts of each type. The parsers of dates accept more, and drop or assume parts of it. */
const TEXTS: Readonly<Record<string, readonly [pattern: string, description: string]>> = {
  Date: [
    String.raw`${DAY}[T ]\d\d:\d\d(:\d\d(\.\d{1,3}0*)?)?${OFFSET}`,
    "a time with its offset, such as 2027-01-31T09:30:00Z",
  ],
  bigint: [String.raw`[+-]?\d+`, "an integer such as 1250"],
  Uint8Array: BASE64,
  Buffer: BASE64,
  Instant: [`${DAY}[T ]${TIME}${OFFSET}`, "a time with its offset, such as 2027-01-31T09:30:00Z"],
  PlainDate: [DAY + CALENDAR, "a date such as 2027-01-31"],
  PlainDateTime: [
    `${DAY}[T ]${TIME}${CALENDAR}`,
    "a time without an offset, such as 2027-01-31T09:30:00",
  ],
  PlainTime: [TIME, "a time of day such as 09:30:00"],
  ZonedDateTime: [
    String.raw`${DAY}[T ]${TIME}(Z|[+-][\d:]+)\[[^\]]+\]${CALENDAR}`,
    "a time with its offset and zone, such as 2027-01-31T09:30:00+01:00[Europe/Rome]",
  ],
  Duration: [String.raw`-?P(?=T?\d)[\d.YMWDTHS]+`, "a duration such as PT1H30M"],
  PlainYearMonth: [
    String.raw`(\d{4}|[+-]\d{6})-\d\d(-\d\d\[u-ca=[\w-]+\])?`,
    "a month such as 2027-01",
  ],
  PlainMonthDay: [String.raw`\d\d-\d\d|${DAY}\[u-ca=[\w-]+\]`, "a day of the year such as 01-31"],
};
const patterns = new Map<string, RegExp>();

/** The names of the kept types, as tags have them. */
export function typeNames(): string[] {
  return KEPT_TYPES.map(({ name }) => name);
}

/** What a text of the named type has to be, for an error. */
export function describeText(name: string): string {
  const type = keptTypeNamed(name);
  const exactly = type && isUnavailable(type) ? ", written as an export has it" : "";
  return `${TEXTS[name]?.[1]}${exactly}`;
}

/** The value of the named type that a person's text stands for, if it stands for exactly one. */
export function fromText(name: string, text: string): unknown {
  const type = keptTypeNamed(name);
  if (!patterns.has(name)) patterns.set(name, new RegExp(`^(?:${TEXTS[name]?.[0]})$`));
  if (type === undefined || !patterns.get(name)?.test(text) || hasInvalidDay(text))
    return undefined;
  if (name === "bigint") return BigInt(text);
  if (name === "Date") {
    const date = new Date(text.replace(" ", "T"));
    return Number.isNaN(date.getTime()) ? undefined : date;
  }
  if (name === "Uint8Array" || name === "Buffer") {
    const bytes = toKeptType(bytesType(), text.padEnd(4 * Math.ceil(text.length / 4), "="));
    return name === "Buffer" && bytes ? type.read({ data: bytes } as never) : bytes;
  }
  return isUnavailable(type) && !isCanonical(name, text) ? undefined : toKeptType(type, text);
}

/** `Date` would take 30 February for a day in March. */
function hasInvalidDay(text: string): boolean {
  const [day] = /^\d{4}-\d\d-\d\d/.exec(text) ?? [];
  return day !== undefined && new Date(day).toJSON() !== `${day}T00:00:00.000Z`;
}

/** Without Temporal, nothing converts a text, so one that an index sorts needs its stored form. */
function isCanonical(name: string, text: string): boolean {
  if (name === "Instant") return /T([01]\d|2[0-3]):[0-5]\d:[\d.]+Z$/.test(text);
  if (name !== "PlainTime" && name !== "PlainDateTime") return true;
  return /(^|T)([01]\d|2[0-3]):[0-5]\d:\d\d(\.\d*[1-9])?(\[|$)/.test(text);
}

function bytesType(): KeptType {
  return keptTypeNamed("Uint8Array") as KeptType;
}

/** The only field of an object, if it is the name of a kept type after some `#`. */
function tagOf(object: Parts): string | undefined {
  const [field, other] = Array.isArray(object) ? [] : Object.keys(object);
  if (field?.[0] !== "#" || other !== undefined) return undefined;
  return keptTypeNamed(field.replace(/^#+/, "")) && field;
}

/** Replaces the kept types within `data` by their tags. The result is for `JSON.stringify`. */
export function toTagged(data: unknown): unknown {
  // `JSON.stringify` would write 0.
  if (Object.is(data, -0)) return Reflect.get(JSON, "rawJSON")?.("-0") ?? data;
  if (!hasParts(data)) {
    const type = keptTypeOf(data);
    const writer = ArrayBuffer.isView(data) ? bytesType() : type;
    return type ? { [`#${type.name}`]: writer?.write(data as never) } : data;
  }
  const tag = tagOf(data);
  if (tag !== undefined) return { [`#${tag}`]: toTagged(data[tag]) };
  const parts = Object.entries(data).map(([name, part]) => [name, toTagged(part)] as const);
  return Array.isArray(data) ? parts.map(([, part]) => part) : Object.fromEntries(parts);
}

export function stringifyTagged(data: unknown, indent?: number): string {
  return JSON.stringify(toTagged(data), undefined, indent);
}

/** A stored text as tagged JSON. One without types, or that is damaged, is returned as it is. */
export function storedAsTagged(text: string): string {
  return (hasNotes(text) && attempt(() => stringifyTagged(parseJson(text)))) || text;
}

/**
 * The inverse of {@link toTagged}, for parsed JSON.
 * @throws TypeError if the content of a tag does not fit its type
 */
export function fromTagged(json: unknown, path: JsonPath = []): unknown {
  // The write refuses what is deeper.
  if (!hasParts(json) || path.length > MAX_DEPTH) return json;
  const tag = tagOf(json);
  if (tag === undefined) {
    const stepOf = (name: string): string | number => (Array.isArray(json) ? Number(name) : name);
    return mapParts(json, (part, name) => fromTagged(part, [...path, stepOf(name)]));
  }
  const [name, content] = [tag.slice(1), json[tag]];
  if (name.startsWith("#")) return { [name]: fromTagged(content, [...path, name]) };
  const value = typeof content === "string" ? fromText(name, content) : undefined;
  if (value !== undefined) return value;
  const place = formatPath(path);
  throw new TypeError(`${place && `${place}: `}"${tag}" takes a string with ${describeText(name)}`);
}
