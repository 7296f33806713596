/** Runs a part on two checkouts at once, which take turns at every sample. */
import { evenMedian, fixed, needsMorePairs, pairedRatio, type Row } from "../figures.js";
import type { Figures, Sampler } from "./stage.js";

/** The figures that are compared, most telling first. Only a rate is better when higher. */
const COMPARED = ["opsPerSecond", "cpuMicros", "ms", "p99Ms", "longestGapMs"];

const SIDES = ["before", "now"] as const;
type Side = (typeof SIDES)[number];
type Pair = Readonly<Record<Side, Figures>>;

/**
 * Lets two stages meet before each sample. Their samples then run one after the other, while
 * neither does anything else.
 */
export class Comparison {
  readonly #mostRounds: number;
  readonly #pairs = new Map<string, Pair[]>();
  /** Takes the second side's sample, once the first side waits. */
  #meet: ((run: () => Promise<Figures>) => Promise<Pair>) | undefined;

  /** @param mostRounds up to so many, a row is sampled until it is clearly slower or clearly not */
  constructor(mostRounds: number) {
    this.#mostRounds = mostRounds;
  }

  samplerOf(side: Side): Sampler {
    return {
      take: async (label, run) => (await this.#take(side, label, run))[side],
      wantsMore: (label) => {
        const speeds = speedsOf(this.#pairs.get(label) ?? []);
        return speeds.length < this.#mostRounds && needsMorePairs(speeds);
      },
    };
  }

  /** One row for each label: both medians, and how many times as fast `now` is. */
  rows(part: string): Row[] {
    return [...this.#pairs].map(([label, pairs]) => {
      const field = fieldOf(pairs);
      const medians = SIDES.map((side) => evenMedian(pairs.map((one) => one[side][field] ?? 0)));
      const cells = medians.map((figure) => fixed(figure, figure < 100 ? 1 : 0));
      return [`${part}: ${label}`, field, ...cells, pairs.length, pairedRatio(speedsOf(pairs))];
    });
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

  /** Who goes first is left to chance, since a fixed pattern could fall in step with the part's. */
  async #run(label: string, now: () => Promise<Figures>, before: () => Promise<Figures>) {
    const pair =
      Math.random() < 0.5
        ? { now: await now(), before: await before() }
        : { before: await before(), now: await now() };
    this.#pairs.set(label, [...(this.#pairs.get(label) ?? []), pair]);
    return pair;
  }
}

function fieldOf([first]: readonly Pair[]): string {
  return COMPARED.find((name) => first?.now[name] !== undefined) ?? "";
}

function speedsOf(pairs: readonly Pair[]): number[] {
  const field = fieldOf(pairs);
  return pairs.map(({ now, before }) => {
    const ratio = (now[field] ?? Number.NaN) / (before[field] ?? Number.NaN);
    return field === "opsPerSecond" ? ratio : 1 / ratio;
  });
}
