/**
 * What `schedule` accepts. It refuses whatever another common dialect of cron reads differently, and
 * says how to write it. Workers do not apply these rules, so a stored schedule keeps running.
 */
import type { Timing } from "./cron.js";

/** This leaves room for a list of all values in every field. */
const MAX_LENGTH = 1_000;
/** Of the second, minute, hour, day, month and weekday. */
const LAST_VALUES = [59, 59, 23, 31, 12, 6];
const NICKNAME = /^@(yearly|annually|monthly|weekly|daily|midnight|hourly)$/i;
const FIELDS_ADVICE =
  'must have five or six fields, as in "30 2 * * *": minute, hour, day, month and weekday, optionally after seconds';

/** Offsets, and the abbreviations that runtimes know, which all have three letters. */
const NO_REGION = /^([^a-z]|[a-z]{3}$)/i;
const SHORT_ZONE_NAMES = /^(UTC|UCT|GMT|PRC|ROC|ROK)$/i;
/** A step from one value on, as in "0/15". */
const OPEN_STEP = /(?<=^|,)(\d+|[a-z]{3})\/(\d+)/gi;

/** Returns the timing as it is stored. @throws RangeError */
export function acceptTiming({ cron, timeZone }: Timing): Timing {
  // Runtimes take many abbreviations for a zone on another continent, and differ about offsets.
  if (NO_REGION.test(timeZone) && !SHORT_ZONE_NAMES.test(timeZone)) throw wrongZone(timeZone);
  if (cron.length > MAX_LENGTH) {
    throw new RangeError(`cron must have at most ${MAX_LENGTH} characters, not ${cron.length}`);
  }
  const problem = problemOf(cron.trim());
  if (problem !== undefined) throw wrongExpression(cron, problem);
  return { cron: withClosedSteps(cron), timeZone };
}

/** Croner needs the end of each range, so "0/15" is stored as "0-59/15". */
function withClosedSteps(cron: string): string {
  let at = LAST_VALUES.length - cron.trim().split(/\s+/).length;
  return cron.replace(/\S+/g, (field) => field.replace(OPEN_STEP, `$1-${LAST_VALUES[at++]}/$2`));
}

export function wrongZone(timeZone: string): RangeError {
  const given = JSON.stringify(timeZone.slice(0, 100));
  return new RangeError(
    `timeZone must be "UTC" or the name of a region such as "Europe/London", not ${given}`,
  );
}

export function wrongExpression(cron: string, problem: string): RangeError {
  return new RangeError(`the cron expression ${JSON.stringify(cron)} ${problem}`);
}

function problemOf(cron: string): string | undefined {
  if (NICKNAME.test(cron)) return undefined;
  if (cron.startsWith("@")) return "is none of @yearly, @monthly, @weekly, @daily and @hourly";
  if (/,\s|\s,/.test(cron)) return 'has a space in a list; write it as in "1,3"';
  const given = cron.split(/\s+/);
  if (given.length === 7) return `${FIELDS_ADVICE}; leave out a year`;
  // Croner would take text with a colon for a single date.
  if (given.length < 5 || given.length > 6 || cron.includes(":")) return FIELDS_ADVICE;
  const fields = given.length === 5 ? ["0", ...given] : given;
  const [, , hour, day = "", month, weekday = ""] = fields;

  if (given.length === 6 && (hour === "?" || month === "?" || /^\d{4}/.test(weekday))) {
    return "seems to end with a year, as in AWS EventBridge, but six fields begin with seconds here; leave out the last field, and write weekdays by name";
  }
  if (
    fields.some((field, at) => field.includes("?") && (field !== "?" || (at !== 3 && at !== 5)))
  ) {
    return 'may have "?" only in place of the day or the weekday; write "*"';
  }
  if (day === "?" && /(^|[+,-])0*[1-7]/.test(weekday)) {
    return 'has "?" as in Quartz, where weekday 1 is Sunday, but it is Monday here; write weekdays by name, as in "MON-FRI" or "FRI#3"';
  }
  const restrictsBoth = [day, weekday].every((field) => field !== "*" && field !== "?");
  const hasWildcardStep = [day, weekday].some((field) => field.startsWith("*/"));
  if (restrictsBoth && hasWildcardStep && !weekday.startsWith("+")) {
    return 'has a step of "*" in one of the day and the weekday, so that crontab needs both to match, and others either; for both, put "+" before the weekday, and for either, write a range such as "1-31/2"';
  }
  const [openStep] = weekday.replace("+", "").matchAll(OPEN_STEP);
  if (openStep === undefined) return undefined;
  const [, start, step] = openStep;
  return `has a step without a range in its weekday, and dialects differ on whether a week ends with Sunday; write "${start}-6/${step}" or "${start}-7/${step}"`;
}
