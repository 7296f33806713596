/** Statistics, and their form in Markdown. */

/** The value below which `share` of the ascending `sorted` lie. */
export function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN;
}

export function ascending(values: readonly number[]): number[] {
  return values.toSorted((a, b) => a - b);
}

/** Of an even number of values, the upper middle one. */
export function median(values: readonly number[]): number {
  return quantile(ascending(values), 0.5);
}

/** Of an even number of values, the geometric mean of the middle two, which favours no side. */
export function evenMedian(values: readonly number[]): number {
  return Math.sqrt(median(values) * quantile(ascending(values).toReversed(), 0.5));
}

/** The median of ratios that were measured in pairs, with its confidence interval. */
export function pairedRatio(ratios: readonly number[]): string {
  const sorted = ascending(ratios.filter(Number.isFinite));
  if (sorted.length === 0) return "–";
  const range = intervalOf(sorted)?.map((end) => fixed(end, 2));
  return `${fixed(evenMedian(sorted), 2)} (${range?.join(" to ") ?? `only ${sorted.length} pairs`})`;
}

/** A speed below this, as a multiple of another commit's, counts as slower. */
const LEAST_SPEED = 0.95;

/** Whether these speeds, one for each pair of samples, leave it open if a row is slower. */
export function needsMorePairs(speeds: readonly number[]): boolean {
  // Each look is a chance to stop on a fluke, so it looks only at powers of two.
  if (!Number.isInteger(Math.log2(speeds.length))) return true;
  const range = intervalOf(ascending(speeds.filter(Number.isFinite)));
  return range === undefined || (range[0] < LEAST_SPEED && LEAST_SPEED <= range[1]);
}

/**
 * The median's confidence interval of about 95 % by the sign test, which assumes no distribution.
 * Fewer than six values give none.
 */
function intervalOf(sorted: readonly number[]): [low: number, high: number] | undefined {
  if (sorted.length < 6) return undefined;
  const outside = Math.max(0, Math.floor((sorted.length - 1) / 2 - 0.98 * sorted.length ** 0.5));
  return [sorted[outside] as number, sorted.at(-1 - outside) as number];
}

/** A dash stands for a figure that was not measured. */
export function fixed(value: number | undefined, digits = 0): string {
  if (value === undefined || !Number.isFinite(value)) return "–";
  return value.toLocaleString("en", {
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  });
}

export function verdict(isMet: boolean): string {
  return isMet ? "met" : "missed";
}

/** A figure beside its goal, such as "0.87 (≥ 2: missed)". */
export function withGoal(value: number, digits: number, sign: "≥" | "≤", goal?: number): string {
  if (goal === undefined || !Number.isFinite(value)) return fixed(value, digits);
  const isMet = sign === "≥" ? value >= goal : value <= goal;
  return `${fixed(value, digits)} (${sign} ${goal.toLocaleString("en")}: ${verdict(isMet)})`;
}

export type Row = readonly (string | number)[];

export function tableRow(cells: Row): string {
  return `| ${cells.join(" | ")} |`;
}

export function table(head: Row, rows: readonly Row[]): string {
  return [tableRow(head), `|${"---|".repeat(head.length)}`, ...rows.map(tableRow)].join("\n");
}
