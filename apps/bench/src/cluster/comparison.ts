/** Runs a part on two checkouts at once, which take turns at every sample. */
import { fixed, pairedRatio, type Row } from "../figures.js";
import type { Settings, Stage } from "./stage.js";

/** The figures that are compared, most telling first. Only a rate is better when higher. */
const COMPARED = ["opsPerSecond", "cpuMicros", "ms", "p99Ms", "longestGapMs"];

/**
 * Lets two stages meet before each sample. Their samples then run one after the other, while
 * neither does anything else. Who goes first is left to chance, since a fixed pattern could fall in
 * step with the part's own.
 */
export function takingTurns(): Settings["inTurn"] {
  let waiting: (() => Promise<() => void>) | undefined;
  return <Result>(run: () => Promise<Result>) =>
    new Promise<Result>((resolve, reject) => {
      const take = () =>
        run().then(
          (result) => () => resolve(result),
          (error: Error) => () => reject(error),
        );
      const other = waiting;
      waiting = other === undefined ? take : undefined;
      if (other === undefined) return;
      const [first, second] = Math.random() < 0.5 ? [take, other] : [other, take];
      void (async () => {
        for (const settle of [await first(), await second()]) settle();
      })();
    });
}

/** One row for each label: both medians, and how many times as fast `now` is. */
export function compare(part: string, now: Stage, before: Stage): Row[] {
  return [...now.samples].flatMap(([label, [first = {}]]) => {
    const field = COMPARED.find((name) => name in first);
    if (field === undefined) return [];
    const earlier = before.all(label, field);
    const speeds = now.all(label, field).map((figure, at) => {
      const ratio = figure / (earlier[at] ?? Number.NaN);
      return field === "opsPerSecond" ? ratio : 1 / ratio;
    });
    const medians = [before, now].map((stage) => stage.median(label, field));
    const cells = medians.map((figure) => fixed(figure, figure < 100 ? 1 : 0));
    return [[`${part}: ${label}`, field, ...cells, pairedRatio(speeds)]];
  });
}
