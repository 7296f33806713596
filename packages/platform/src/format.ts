/** Formats and parses sizes, counts and durations in human-readable form. */

type Units = Readonly<Record<string, number>>;

/** In ascending order, like {@link DURATION_UNITS}. */
export const SIZE_UNITS: Units = {
  "": 1,
  B: 1,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
};
export const DURATION_UNITS: Units = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Parses `10s` or `1.5 GiB`. @returns NaN for anything else */
export function parseQuantity(text: string, units: Units): number {
  const [, whole, decimals = "", unit = ""] = /^(\d+)(?:\.(\d+))? ?([A-Za-z]*)$/.exec(text) ?? [];
  const factor = Object.hasOwn(units, unit) ? units[unit] : undefined;
  if (whole === undefined || factor === undefined) return Number.NaN;
  return (Number(whole + decimals) * factor) / 10 ** decimals.length;
}

const SIZE_NAMES = ["bytes", "KiB", "MiB", "GiB", "TiB", "PiB"] as const;

/** `512 bytes`, `1.5 KiB`, `64 MiB`. */
export function formatSize(bytes: number): string {
  let size = bytes;
  let unit = 0;
  while (size >= 1024 && unit < SIZE_NAMES.length - 1) {
    size /= 1024;
    unit += 1;
  }
  const shown = unit === 0 || Number.isInteger(size) ? size.toFixed(0) : size.toFixed(1);
  return `${shown} ${SIZE_NAMES[unit] ?? ""}`;
}

/** `1,234,567`, whatever the locale. */
export function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}

/** `1 replica`, `3 replicas`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** The two largest units of a duration: `3d 4h`, `5m 2s`, `850ms`. */
export function formatDuration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)}ms`;
  const parts = [
    [Math.floor(ms / 86_400_000), "d"],
    [Math.floor(ms / 3_600_000) % 24, "h"],
    [Math.floor(ms / 60_000) % 60, "m"],
    [Math.floor(ms / 1_000) % 60, "s"],
  ] as const;
  const first = parts.findIndex(([count]) => count > 0);
  const shown = parts.slice(first, first + 2).filter(([count]) => count > 0);
  return shown.map(([count, unit]) => `${count}${unit}`).join(" ");
}
