/** The syntax of Go's flag package, for the compatibility modes of the server and the CLI. */

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
};

/** Splits `-name`, `--name` or `-name=value`. @returns undefined for any other word */
export function splitGoFlag(word: string): { name: string; value: string | undefined } | undefined {
  const [, name, value] = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(word) ?? [];
  return name === undefined ? undefined : { name, value };
}

/** @returns undefined for text that is not a boolean */
export function parseGoBoolean(text: string): boolean | undefined {
  if (/^(1|t|T|true|True|TRUE)$/.test(text)) return true;
  return /^(0|f|F|false|False|FALSE)$/.test(text) ? false : undefined;
}

/** Reads `1m30s` or `1.5h` as whole milliseconds. @returns undefined for other text */
export function parseGoDuration(text: string): number | undefined {
  if (text === "0") return 0;
  let [length, totalMs] = [0, 0];
  for (const [part, amount, unit = ""] of text.matchAll(/(\d+(?:\.\d*)?|\.\d+)([nuµm]?s|m|h)/gy)) {
    length += part.length;
    totalMs += Number(amount) * (UNIT_MS[unit] ?? 0);
  }
  return length > 0 && length === text.length ? Math.round(totalMs) : undefined;
}
