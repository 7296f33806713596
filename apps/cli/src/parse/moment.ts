/** Reads the time of `--at`: ISO 8601, or a duration before now. */

import { DURATION_UNITS, parseQuantity } from "@titan/platform";
import { UsageError } from "../errors.js";
import { DAY_MS } from "../quantities.js";

export interface Zone {
  readonly name: string;
  /** How far the local time is ahead of UTC at an instant. */
  offsetMs(atMs: number): number;
}

/** Neither field is set for `latest`. */
export interface Moment {
  readonly at?: number;
  readonly agoMs?: number;
  /** Says how a time without a zone was read. */
  readonly assumption?: string;
}

const MINUTE_MS = 60_000;
/** The clock of the machine that timestamps a continuous backup may be this far ahead of ours. */
const MAX_SKEW_MS = 2_000;
const RELATIVE = /^-?((?:\d+(?:\.\d+)?[a-z]+)+)(?: ago)?$/;
const DATE = String.raw`(\d{4})-?(\d\d)-?(\d\d)`;
const TIME = String.raw`(\d\d):?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?`;
const ABSOLUTE = new RegExp(String.raw`^${DATE}[T ]${TIME} ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$`, "i");

export function localZone(): Zone {
  return {
    name: Intl.DateTimeFormat().resolvedOptions().timeZone ?? "local time",
    offsetMs: (atMs) => -new Date(atMs).getTimezoneOffset() * MINUTE_MS,
  };
}

/** @throws UsageError */
export function parseMoment(text: string, nowMs: number, zone: () => Zone = localZone): Moment {
  if (text === "latest") return {};
  const agoMs = durationOf(text);
  const moment = Number.isNaN(agoMs) ? parseAbsolute(text, zone) : { agoMs };
  const atMs = "at" in moment ? moment.at : nowMs - agoMs;
  if (atMs <= 0) throw new UsageError(`--at ${text} is before 1970`);
  if (atMs <= nowMs + MAX_SKEW_MS) return moment;
  const read = ("assumption" in moment && moment.assumption) || `--at ${text}`;
  throw new UsageError(
    `${read}: that is in the future, since it is now ${isoOf(nowMs)}; omit --at for the latest moment`,
  );
}

function durationOf(text: string): number {
  const parts = RELATIVE.exec(text)?.[1]?.match(/[\d.]+[a-z]+/g) ?? [""];
  return Math.round(parts.reduce((sum, part) => sum + parseQuantity(part, DURATION_UNITS), 0));
}

function parseAbsolute(text: string, zone: () => Zone): { at: number; assumption?: string } {
  const match = ABSOLUTE.exec(text);
  if (match === null) {
    throw new UsageError(
      `--at takes a date with a time, such as 2026-01-31T14:05:00Z, or a duration, such as 10m, not '${text}'`,
    );
  }
  const [, year, month, day, hour, minute, second = "00", fraction = "", offset] = match;
  const millisecond = fraction.padEnd(3, "0").slice(0, 3);
  const fields = `${year}-${month}-${day}T${hour}:${minute}:${second}.${millisecond}Z`;
  const wallMs = Date.parse(fields);
  const offsetMs = offset === undefined ? 0 : parseOffset(offset);
  // Date.parse takes February 30 for a day in March.
  if (Number.isNaN(wallMs + offsetMs) || isoOf(wallMs) !== fields) {
    throw new UsageError(`--at ${text} is not a valid date and time`);
  }
  return offset === undefined ? inZone(text, wallMs, zone()) : { at: wallMs - offsetMs };
}

function inZone(text: string, wallMs: number, zone: Zone): { at: number; assumption: string } {
  const nearby = new Set([zone.offsetMs(wallMs - DAY_MS), zone.offsetMs(wallMs + DAY_MS)]);
  const [offset, other] = [...nearby].filter((one) => zone.offsetMs(wallMs - one) === one);
  if (offset === undefined) {
    throw new UsageError(
      `--at ${text} does not exist in ${zone.name}, whose clocks went forward then: add Z or an offset`,
    );
  }
  if (other !== undefined) {
    throw new UsageError(
      `--at ${text} occurred twice in ${zone.name}: add ${formatOffset(offset)} for the first or ${formatOffset(other)} for the second`,
    );
  }
  const at = wallMs - offset;
  const name = `${zone.name} (${formatOffset(offset)})`;
  return { at, assumption: `--at ${text} has no zone, so it is read in ${name} as ${isoOf(at)}` };
}

function parseOffset(text: string): number {
  const [, sign, hours, minutes = "0"] = /^([+-])(\d\d):?(\d\d)?$/.exec(text) ?? [];
  if (sign === undefined) return 0;
  if (Number(hours) > 14 || Number(minutes) > 59) return Number.NaN;
  return Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
}

function formatOffset(offsetMs: number): string {
  return (offsetMs < 0 ? "-" : "+") + isoOf(Math.abs(offsetMs)).slice(11, 16);
}

export function isoOf(ms: number): string {
  return new Date(ms).toISOString();
}
