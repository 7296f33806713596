import { withoutCredentials } from "@titan/platform/secrets";

const MAX_QUOTED = 200;
/**
 * Matches text that may contain URL credentials. An `@` alone does not match, because it also
 * separates the parts of a `--peers` entry.
 */
const URL_LIKE = /:\/\/|^[^@=,]*:[^@]*@/;

/**
 * Formats a value as one line of bounded length, with invisible characters escaped and passwords
 * removed.
 */
export function quote(value: unknown): string {
  if (typeof value === "number" || value === undefined) return String(value);
  const json = JSON.stringify(value, (_name, part: unknown) =>
    typeof part === "string" && URL_LIKE.test(part) ? withoutCredentials(part) : part,
  );
  const short = json.length > MAX_QUOTED ? `${json.slice(0, MAX_QUOTED)}...` : json;
  return short.replace(
    /(?! )[\p{C}\p{Z}]/gu,
    (character) => `\\u${character.codePointAt(0)?.toString(16).padStart(4, "0")}`,
  );
}
