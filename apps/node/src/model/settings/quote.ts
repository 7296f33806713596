const MAX_QUOTED = 200;

/** A value as one line of bounded length, with invisible characters escaped. */
export function quote(value: unknown): string {
  if (typeof value === "number" || value === undefined) return String(value);
  const json = JSON.stringify(value);
  const short = json.length > MAX_QUOTED ? `${json.slice(0, MAX_QUOTED)}...` : json;
  return short.replace(
    /(?! )[\p{C}\p{Z}]/gu,
    (character) => `\\u${character.codePointAt(0)?.toString(16).padStart(4, "0")}`,
  );
}
