/**
 * Chooses the outcomes of a power cut that a test tries.
 *
 * A power cut involves independent *decisions*: whether each unsynced change of a name survives,
 * which size each dirty file has, and which content each dirty sector has. A *choice* has an answer
 * for each. For example, with an unsynced rename and one dirty sector, `[1, 0]` keeps the rename
 * and loses the write.
 */
import type { Random } from "../ports.js";

/** One question that a power cut leaves open. */
export interface CrashDecision {
  /** Describes the decision, for failure messages. */
  readonly label: string;
  /** Number of answers, from 0 (the unsynced effect is lost) to `options - 1` (all of it is kept). */
  readonly options: number;
}

/** One answer per decision; a missing one counts as 0. */
export type CrashChoice = readonly number[];

/** How many choices {@link crashChoices} may yield. */
export interface CrashBounds {
  /** All combinations are tried when there are at most so many. @default 64 */
  readonly exhaustive?: number | undefined;
  /** With more combinations, this many random choices are tried. @default 32 */
  readonly samples?: number | undefined;
  /** With more combinations, at most this many extreme choices are tried. @default 64 */
  readonly extremes?: number | undefined;
}

/** The number of combinations of answers; `Infinity` when they are too many to count. */
export function crashCount(decisions: readonly CrashDecision[]): number {
  return decisions.reduce((product, { options }) => product * options, 1);
}

/**
 * Yields every possible choice if there are few. Otherwise it yields these: all effects lost, all
 * kept, each single effect lost, each single effect kept, each prefix of the effects kept, and some
 * random choices.
 */
export function* crashChoices(
  decisions: readonly CrashDecision[],
  random: Random,
  bounds: CrashBounds = {},
): Generator<CrashChoice> {
  const { exhaustive = 64, samples = 32, extremes = 64 } = bounds;
  if (crashCount(decisions) <= exhaustive) {
    yield* allChoices(decisions);
    return;
  }
  const highest = decisions.map(({ options }) => options - 1);
  yield decisions.map(() => 0);
  yield highest;
  yield* extremeChoices(highest, extremes);
  for (let count = 0; count < samples; count += 1) {
    yield decisions.map(({ options }) => random.nextInt(options));
  }
}

function* allChoices(decisions: readonly CrashDecision[]): Generator<CrashChoice> {
  const choice = decisions.map(() => 0);
  for (;;) {
    yield [...choice];
    let digit = 0;
    while (digit < choice.length && choice[digit] === (decisions[digit]?.options ?? 1) - 1) {
      choice[digit] = 0;
      digit += 1;
    }
    if (digit === choice.length) return;
    choice[digit] = (choice[digit] ?? 0) + 1;
  }
}

/** Each decision has three extreme choices. Yields at most `limit` of them, evenly spaced. */
function* extremeChoices(highest: CrashChoice, limit: number): Generator<CrashChoice> {
  const total = 3 * highest.length;
  const count = Math.min(total, limit);
  for (let nth = 0; nth < count; nth += 1) {
    const picked = Math.floor((nth * total) / count);
    const at = Math.floor(picked / 3);
    if (picked % 3 === 0) yield highest.map((top, index) => (index === at ? 0 : top));
    else if (picked % 3 === 1) yield highest.map((top, index) => (index === at ? top : 0));
    else yield highest.map((top, index) => (index <= at ? top : 0));
  }
}
