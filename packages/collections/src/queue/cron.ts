/**
 * Computes the occurrences of a cron expression. `croner`, which is loaded at the first use, finds the
 * local times. They are placed in the zone here, since its own search tries every skipped second.
 */
import type { Cron, CronPattern } from "croner";
import { wrongExpression, wrongZone } from "./cron-rules.js";
import { TimeZone } from "./time-zone.js";

interface Croner {
  readonly Cron: typeof Cron;
  readonly CronPattern: typeof CronPattern;
}

export interface Timing {
  readonly cron: string;
  readonly timeZone: string;
}

/** Returns the first occurrence that is later than `timeMs`. */
export type NextAfter = (timeMs: number) => number;

/**
 * Without a field for the year, no series ends. When clocks change, each time in a list such as
 * "30 2,14 * * *" occurs once, like a single time.
 */
const RULES = { mode: "5-or-6-parts", fixedTimeRule: "no-wildcard" } as const;
const DAY_MS = 86_400_000;
/** A local time that a clock change skips takes a few steps, so this covers decades of them. */
const MAX_SEARCH_STEPS = 200;

let croner: Croner | undefined;

async function importCroner(): Promise<Croner> {
  try {
    return await import("croner");
  } catch (error) {
    // Jest refuses `import()` in CommonJS. Bundlers do not follow this call, so they include one copy.
    if (typeof module !== "object") throw error;
    return module.require.call(module, "croner") as Croner;
  }
}

export async function loadCroner(): Promise<Croner> {
  return (croner ??= await importCroner());
}

/** @throws RangeError for a wrong expression or zone. The result throws it if no occurrence follows. */
export async function parseTiming({ cron, timeZone }: Timing): Promise<NextAfter> {
  const library = await loadCroner();
  const zone = TimeZone.named(timeZone);
  if (zone === undefined) throw wrongZone(timeZone);
  let localTimes: Cron;
  try {
    localTimes = new library.Cron(cron, { ...RULES, utcOffset: 0 });
  } catch (error) {
    throw wrongExpression(cron, describeSyntaxError(error));
  }
  const isFixedTime = await hasFixedTimes({ cron, timeZone });
  const nextLocal: NextAfter = (localMs) =>
    localTimes.nextRun(new Date(localMs))?.getTime() ?? Infinity;
  return (timeMs) => {
    const nextMs = search(zone, nextLocal, isFixedTime, Math.floor(timeMs));
    if (nextMs === undefined) throw wrongExpression(cron, "never occurs");
    return nextMs;
  };
}

/** The local time at `timeMs` by this runtime's rules, expressed as if the zone were UTC. */
export function localTimeOf({ timeZone }: Timing, timeMs: number): number {
  return timeMs + (TimeZone.named(timeZone)?.offsetMs(timeMs) ?? 0);
}

/** Whether the expression names times of day, each of which occurs once however clocks change. */
export async function hasFixedTimes({ cron }: Timing): Promise<boolean> {
  return new (await loadCroner()).CronPattern(cron, undefined, RULES).isFixedTime;
}

/**
 * @param nextLocal takes and returns local times, expressed as if the zone were UTC
 * @param isFixedTime whether a skipped time occurs at the end of the gap, and a repeated one only once
 */
function search(
  zone: TimeZone,
  nextLocal: NextAfter,
  isFixedTime: boolean,
  afterMs: number,
): number | undefined {
  // Invariant: nothing occurs after `afterMs` and before `fromMs`.
  for (let fromMs = afterMs + 1, step = 0; step < MAX_SEARCH_STEPS; step++) {
    const offsetMs = zone.offsetMs(fromMs);
    let passedMs = fromMs - 1 + offsetMs;
    const changedMs = isFixedTime ? zone.changeBetween(fromMs - DAY_MS, fromMs) : undefined;
    if (changedMs !== undefined) {
      const beforeChangeMs = changedMs - 1 + zone.offsetMs(changedMs - 1);
      if (changedMs === fromMs && nextLocal(beforeChangeMs) <= passedMs) return changedMs;
      passedMs = Math.max(passedMs, beforeChangeMs);
    }
    const nextMs = nextLocal(passedMs) - offsetMs;
    if (nextMs === Infinity) return undefined;
    const horizonMs = Math.min(nextMs, fromMs + DAY_MS);
    const changeMs = zone.changeBetween(fromMs, horizonMs);
    if (changeMs === undefined && nextMs === horizonMs) return nextMs;
    // No clock change moves a time by a day.
    fromMs = changeMs ?? Math.max(horizonMs, nextMs - DAY_MS);
  }
  return undefined;
}

/** Croner's messages count the fields from the seconds, even if the expression has none. */
function describeSyntaxError(error: unknown): string {
  const { field, value, message } = error as Error & { field?: string; value?: string };
  const reason = message
    .replace(/^CronPattern: (Syntax error, )?/, "")
    .replace(/^configuration entry \S+ \S+/, "it")
    .replaceAll("dayOfWeek", "weekday");
  if (field === undefined) return `is not valid: ${reason}`;
  return `is not valid in its ${field.replace("dayOfWeek", "weekday")}, ${JSON.stringify(value)}: ${reason}`;
}
