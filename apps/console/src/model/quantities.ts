/** Counts, sizes and durations, with the units of the CLI. */

export interface Quantity {
  /** The largest first. */
  readonly units: Readonly<Record<string, number>>;
  readonly example: string;
}

export const DURATION: Quantity = {
  units: { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 },
  example: "a duration such as 30s, 5m, 1h30m or 7d",
};
export const SIZE: Quantity = {
  units: { TiB: 2 ** 40, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, "": 1 },
  example: "a size such as 500MiB or 10GiB",
};
export const COUNT: Quantity = { units: { "": 1 }, example: "a whole number above 0" };

/** An empty field is 0, which the API reads as "none". */
export function parseQuantity(text: string, { units, example }: Quantity, label: string): number {
  if (text.trim() === "") return 0;
  // A duration may have several parts, as in 1h30m.
  const parts = units === DURATION.units ? text.trim().split(/(?<=[a-z]) ?(?=\d)/) : [text.trim()];
  const amount = parts.reduce((sum, part) => sum + amountOf(part, units), 0);
  if (Number.isSafeInteger(amount) && amount > 0) return amount;
  throw new RangeError(`${label} must be ${example}.`);
}

function amountOf(text: string, units: Quantity["units"]): number {
  const [, digits, unit = ""] = /^(\d+(?:\.\d+)?) ?([a-z]*)$/i.exec(text) ?? [];
  const exact = Number(digits) * (units[unit] ?? Number.NaN);
  return unit === "" ? exact : Math.round(exact);
}

/** The inverse of {@link parseQuantity}. It never rounds. */
export function exactQuantity(amount: number, { units }: Quantity): string {
  const [unit, size] = Object.entries(units).find(([, one]) => amount % one === 0) ?? ["", 1];
  return amount === 0 ? "" : `${amount / size}${unit}`;
}

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });

export const formatCount = (count: number): string => whole.format(count);
export const formatShort = (count: number): string => short.format(count);

export function counted(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function formatSize(bytes: number): string {
  const [unit, size] = Object.entries(SIZE.units).find(([, one]) => bytes >= one) ?? ["", 1];
  const amount = bytes / size;
  return `${Number(amount.toFixed(amount < 100 ? 1 : 0))} ${unit || "B"}`;
}

export function formatLatency(ms: number): string {
  return ms >= 999.5 ? `${formatShort(ms / 1000)} s` : `${formatShort(Number(ms.toFixed(2)))} ms`;
}

/** The two largest units, as in `3h 20m`. */
export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  const amounts = [seconds / 86_400, (seconds / 3600) % 24, (seconds / 60) % 60, seconds % 60];
  const parts = amounts.map((amount, at) =>
    amount < 1 ? "" : Math.floor(amount) + "dhms".charAt(at),
  );
  const first = parts.findIndex((part) => part !== "");
  return first < 0
    ? "0s"
    : parts
        .slice(first, first + 2)
        .join(" ")
        .trim();
}

export function formatTime(ms: number): string {
  return new Date(ms).toLocaleTimeString("en-GB");
}

export function formatDate(ms: number): string {
  return new Date(ms).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "short" });
}
