/**
 * Guesses whether a value is the current time. Generated values are usually found by reading a
 * record twice (see `generated-defaults.ts`), but a default that reads the clock can give the same
 * value both times. So a time within two seconds of now counts as generated, unless the stored
 * record has it.
 */

const TIMES = /\d{4}-\d\d-\d\dT[\d:.]+Z|\d{10,13}/g;

/** The dates in a text, and the numbers that could be seconds or milliseconds since 1970. */
function timesIn(text: string): number[] {
  return (text.match(TIMES) ?? []).map((time) =>
    time.includes("T") ? Date.parse(time) : Number(time.padEnd(13, "0")),
  );
}

export function showsCurrentTime(shown: string, stored: string): boolean {
  const isStored = (ms: number): boolean =>
    timesIn(stored).some((one) => ms === one || ms === one - (one % 1000));
  return timesIn(shown).some((ms) => Math.abs(ms - Date.now()) < 2000 && !isStored(ms));
}
