/** Reads the time of `--at`: ISO 8601, or a duration before now. */

import { DURATION_UNITS, parseQuantity } from "@titan/platform";
import { UsageError } from "../errors.js";

/** Neither field is set for `latest`. */
export interface Moment {
  readonly at?: number;
  readonly agoMs?: number;
  /** Says how a time without a zone was read. */
  readonly assumption?: string;
}

/** The clock of the machine that timestamps a continuous backup may be this far ahead of ours. */
const MAX_SKEW_MS = 2_000;
const RELATIVE = /^-?((?:\d+(?:\.\d+)?[a-z]+)+)(?: ago)?$/;
const DATE = String.raw`(\d{4})-?(\d\d)-?(\d\d)`;
const TIME = String.raw`(\d\d):?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?`;
const ABSOLUTE = new RegExp(String.raw`^${DATE}[T ]${TIME} ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$`, "i");

/**
 * @param zone the zone of a time without an offset; by default, that of this machine
 * @throws UsageError
 */
export function parseMoment(text: string, nowMs: number, zone?: string): Moment {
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

function parseAbsolute(text: string, zone?: string): { at: number; assumption?: string } {
  const match = ABSOLUTE.exec(text);
  if (match === null) {
    throw new UsageError(
      `--at takes a date with a time, such as 2026-01-31T14:05:00Z, or a duration, such as 10m, not '${text}'`,
    );
  }
  const [, year, month, day, hour, minute, second = "00", fraction = "0", offset] = match;
  const fields = `${year}-${month}-${day}T${hour}:${minute}:${second}.${fraction.slice(0, 3)}`;
  const invalid = () => new UsageError(`--at ${text} is not a valid date and time`);
  // Temporal accepts leap seconds, and offsets that no zone has.
  if (second === "60" || Math.abs(Number(offset?.slice(0, 3))) > 14) throw invalid();
  let time: Temporal.PlainDateTime;
  try {
    time = Temporal.PlainDateTime.from(fields);
    if (offset) return { at: time.toZonedDateTime(offset.replace(/z/i, "UTC")).epochMilliseconds };
  } catch {
    throw invalid();
  }
  return inZone(text, time, zone ?? localZone());
}

/** A zone without a name, as with `TZ=JST-9`, has a fixed offset. `Temporal.Now` takes it for UTC. */
function localZone(): string {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  if (timeZone && timeZone !== "Etc/Unknown") return timeZone;
  return new Date().toTimeString().replace(/^.*?GMT([+-]\d\d)(\d\d).*/, "$1:$2");
}

function inZone(text: string, time: Temporal.PlainDateTime, zone: string) {
  const first = time.toZonedDateTime(zone, { disambiguation: "earlier" });
  const second = time.toZonedDateTime(zone, { disambiguation: "later" });
  if (!time.equals(first)) {
    throw new UsageError(
      `--at ${text} does not exist in ${zone}, whose clocks went forward then: add Z or an offset`,
    );
  }
  if (!first.equals(second)) {
    throw new UsageError(
      `--at ${text} occurred twice in ${zone}: add ${first.offset} for the first or ${second.offset} for the second`,
    );
  }
  const at = first.epochMilliseconds;
  const name = `${zone} (${first.offset})`;
  return { at, assumption: `--at ${text} has no zone, so it is read in ${name} as ${isoOf(at)}` };
}

export function isoOf(ms: number): string {
  return new Date(ms).toISOString();
}
