/** Statistics, and their form in Markdown. */

/** The value below which `share` of the ascending `sorted` lie. */
export function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN;
}

export function ascending(values: readonly number[]): number[] {
  return values.toSorted((a, b) => a - b);
}

/** Returns the median. For an even number of values, it is the upper of the middle two. */
export function median(values: readonly number[]): number {
  return quantile(ascending(values), 0.5);
}

/**
 * Returns the median. For an even number of values, it is the geometric mean of the middle two,
 * which favours neither side of a comparison.
 */
export function evenMedian(values: readonly number[]): number {
  return Math.sqrt(median(values) * quantile(ascending(values).toReversed(), 0.5));
}

export const PAIRED_COLUMNS = ["Pairs", "Improvement factor (95% interval)"];

/** The median of ratios that were measured in pairs, with its confidence interval. */
export function pairedRatio(ratios: readonly number[]): string {
  const sorted = ascending(ratios.filter(Number.isFinite));
  if (sorted.length === 0) return "–";
  const range = intervalOf(sorted)?.map((end) => fixed(end, 2));
  return `${fixed(evenMedian(sorted), 2)} (${range?.join(" to ") ?? `only ${sorted.length} pairs`})`;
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

/** A rate keeps all its digits, because the README computes ratios from the printed figures. */
export function formatRate(rate: number): string {
  return fixed(rate, rate < 100 ? 1 : 0);
}

export type Row = readonly (string | number)[];

function tableRow(cells: Row): string {
  return `| ${cells.join(" | ")} |`;
}

export function table(head: Row, rows: readonly Row[]): string {
  return [tableRow(head), `|${"---|".repeat(head.length)}`, ...rows.map(tableRow)].join("\n");
}
