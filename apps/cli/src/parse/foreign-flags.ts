/** Selects a compatibility mode, and accepts or explains other stores' flags without one. */

import { UsageError } from "../errors.js";
import { oneOf } from "../output/format.js";
import type { Environment } from "../ports.js";

export const COMPAT_MODES = ["titan-kv", "kvstore", "distkv"] as const;
export type CompatMode = (typeof COMPAT_MODES)[number];

export const DISTKV_FLAG =
  /^-(server|timeout|consistency|tls-(enabled|(ca|cert|key)-file|server-name|insecure-skip-verify))$/;

/**
 * Takes `--compat MODE` out of the words. It outranks `TITAN_COMPAT`.
 * @throws UsageError for an unknown mode
 */
export function selectMode(
  words: readonly string[],
  env: Environment,
): { readonly mode: CompatMode | undefined; readonly rest: readonly string[] } {
  const rest: string[] = [];
  let [name, source] = [env["TITAN_COMPAT"] || undefined, "TITAN_COMPAT"];
  const remaining = words.values();
  for (const word of remaining) {
    const [flag, value] = /^--?compat(?:=(.*))?$/s.exec(word) ?? [];
    if (flag === undefined) rest.push(word, ...(word === "--" ? remaining : []));
    else [name, source] = [value ?? remaining.next().value ?? "", "--compat"];
  }
  const mode = COMPAT_MODES.find((one) => one === name);
  if (mode !== undefined || name === undefined) return { mode, rest };
  throw new UsageError(`${source} takes ${oneOf(COMPAT_MODES)}, not '${name}'`);
}

/**
 * Calls `parse`, and handles two kinds of unknown option. If `--consistency` precedes the command,
 * it is moved after it and parsing is retried. Another store's flag gets an error that names
 * Titan's equivalent.
 * @throws UsageError
 */
export function withForeignFlags<Parsed>(
  words: readonly string[],
  parse: (words: readonly string[]) => Parsed,
): Parsed {
  try {
    return parse(words);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const [, word = "", flag = ""] = /^unknown option '(([^'=]+)[^']*)'/.exec(error.message) ?? [];
    const at = words.indexOf(word);
    if (flag === "--consistency" && at >= 0) {
      const others = [...words];
      const option = others.splice(at, word === flag ? 2 : 1);
      const end = others.indexOf("--");
      return parse(others.toSpliced(end < 0 ? others.length : end, 0, ...option));
    }
    const isAddress = /^--?address$/.test(flag);
    if (!isAddress && !DISTKV_FLAG.test(flag)) throw error;
    const [equivalent, mode] = isAddress ? ["--endpoint", "titan-kv"] : [`-${flag}`, "distkv"];
    throw new UsageError(
      `unknown option '${flag}'; Titan's equivalent is ${equivalent}. It is accepted before the command with --compat ${mode}`,
      { usage: error.usage },
    );
  }
}
