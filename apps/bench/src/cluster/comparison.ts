/**
 * Compares two checkouts by running one benchmark (a *part*) on both at once. They take turns at
 * every sample.
 */
import { evenMedian, fixed, pairedRatio, type Row } from "../figures.js";
import type { Figures, Sampler } from "./stage.js";

/** Figures that are better when higher. All others are times and costs. */
const RATES = ["opsPerSecond", "perCpuSecond"];
/** Counts of failed calls. They are summed, since a median would hide rare ones. */
const FAILURES = ["failed", "failures"];
/** Figures that are not compared. The number of calls depends on a sample's duration. */
const UNCOMPARED = ["calls"];

const SIDES = ["before", "now"] as const;
type Side = (typeof SIDES)[number];
type Pair = Readonly<Record<Side, Figures>>;

/**
 * Synchronizes the two runs before each sample. Their samples then run one after the other, while
 * neither run does anything else.
 */
export class Comparison {
  readonly #pairs = new Map<string, Pair[]>();
  /** Set while one side waits for the other. The second side calls it to run both samples. */
  #meet: ((run: () => Promise<Figures>) => Promise<Pair>) | undefined;

  samplerOf(side: Side): Sampler {
    return async (label, run) => (await this.#take(side, label, run))[side];
  }

  /** One row for each figure of each label: both medians, and the improvement factor. */
  rows(part: string): Row[] {
    return [...this.#pairs].flatMap(([label, pairs]) =>
      fieldsOf(pairs).map((field) => [`${part}: ${label}`, field, ...cellsOf(pairs, field)]),
    );
  }

  #take(side: Side, label: string, run: () => Promise<Figures>): Promise<Pair> {
    const meet = this.#meet;
    this.#meet = undefined;
    if (meet !== undefined) return meet(run);
    return new Promise((resolve) => {
      this.#meet = (other) => {
        const pair = side === "now" ? this.#run(label, run, other) : this.#run(label, other, run);
        resolve(pair);
        return pair;
      };
    });
  }

  /**
   * Runs both samples in random order, because a fixed pattern could correlate with the benchmark's
   * own order.
   */
  async #run(label: string, now: () => Promise<Figures>, before: () => Promise<Figures>) {
    const pair =
      Math.random() < 0.5
        ? { now: await now(), before: await before() }
        : { before: await before(), now: await now() };
    this.#pairs.set(label, [...(this.#pairs.get(label) ?? []), pair]);
    return pair;
  }
}

function cellsOf(pairs: readonly Pair[], field: string): Row {
  const sides = SIDES.map((side) => pairs.map((pair) => pair[side][field] ?? 0));
  if (FAILURES.includes(field)) {
    return [...sides.map((counts) => counts.reduce((sum, one) => sum + one)), pairs.length, "–"];
  }
  const medians = sides.map(evenMedian).map((figure) => fixed(figure, figure < 100 ? 2 : 0));
  return [...medians, pairs.length, pairedRatio(speedsOf(pairs, field))];
}

function fieldsOf([first]: readonly Pair[]): string[] {
  return Object.keys(first?.now ?? {}).filter((name) => !UNCOMPARED.includes(name));
}

function speedsOf(pairs: readonly Pair[], field: string): number[] {
  return pairs.map(({ now, before }) => {
    const ratio = (now[field] ?? Number.NaN) / (before[field] ?? Number.NaN);
    return RATES.includes(field) ? ratio : 1 / ratio;
  });
}
