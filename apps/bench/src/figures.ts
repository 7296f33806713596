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

/**
 * The median of ratios that were measured in pairs, with a confidence interval of about 95 % that
 * assumes no distribution (the sign test's). Fewer than six ratios give no such interval.
 */
export function pairedRatio(ratios: readonly number[]): string {
  const sorted = ascending(ratios.filter(Number.isFinite));
  if (sorted.length === 0) return "–";
  if (sorted.length < 6) return `${fixed(median(sorted), 2)} (only ${sorted.length} pairs)`;
  const outside = Math.max(0, Math.floor((sorted.length - 1) / 2 - 0.98 * sorted.length ** 0.5));
  const range = `${fixed(sorted[outside], 2)} to ${fixed(sorted.at(-1 - outside), 2)}`;
  return `${fixed(median(sorted), 2)} (${range})`;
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
