/**
 * Divides the work of a selection into steps. No step handles more than {@link STEP} sources or sorts
 * more than that many keys, and the backend may run other calls between any two.
 */
import type { KeySource } from "./key-source.js";
import type { Probe, Probed } from "./selection.js";

export const STEP = 2048;

/** Yields batches of probes, and expects their answers in the same order. */
export type Rounds<Result> = Generator<readonly Probe[], Result, readonly Probed[]>;

/** An empty batch only ends a step. */
export const PAUSE: readonly Probe[] = [];

export function stepsOf<T>(items: readonly T[], size: number = STEP): (readonly T[])[] {
  if (items.length <= size) return [items];
  return Array.from({ length: Math.ceil(items.length / size) }, (_, step) =>
    items.slice(step * size, (step + 1) * size),
  );
}

/** Passes all items to `work`, a step's share at a time. */
export function* inSteps<T>(
  items: readonly T[],
  work: (some: readonly T[]) => void,
  size: number = STEP,
): Rounds<void> {
  for (const some of stepsOf(items, size)) {
    if (items.length > size) yield PAUSE;
    work(some);
  }
}

export function* filtered<T>(items: readonly T[], isKept: (item: T) => boolean): Rounds<T[]> {
  const kept: T[] = [];
  yield* inSteps(items, (some) => kept.push(...some.filter(isKept)));
  return kept;
}

/** A stable sort, which may change `items`. */
export function* sorted<T>(items: T[], compare: (a: T, b: T) => number): Rounds<T[]> {
  if (items.length <= STEP) return items.sort(compare);
  const half = items.length >> 1;
  yield PAUSE;
  const left = yield* sorted(items.slice(0, half), compare);
  yield PAUSE;
  const right = yield* sorted(items.slice(half), compare);
  for (let at = 0, inLeft = 0; at < items.length; at++) {
    if (at % STEP === 0) yield PAUSE;
    const a = left[inLeft];
    const b = right[at - inLeft];
    const isLeft = b === undefined || (a !== undefined && compare(a, b) <= 0);
    items[at] = (isLeft ? a : b) as T;
    if (isLeft) inLeft += 1;
  }
  return items;
}

/** Adds the next keys of each source to its buffer. */
export function* listEach(all: readonly KeySource[]): Rounds<void> {
  for (const sources of stepsOf(all)) {
    const probes = sources.map((source) => source.probe(source.size, false));
    const answers = yield probes;
    sources.forEach((source, at) => source.accept(probes[at] as Probe, answers[at] as Probed));
  }
}

export function* passEach(
  all: readonly KeySource[],
  limit: number,
  through?: string,
): Rounds<Probed[]> {
  const answers: Probed[] = [];
  for (const sources of stepsOf(all))
    answers.push(...(yield sources.map((source) => source.probe(limit, true, through))));
  return answers;
}
