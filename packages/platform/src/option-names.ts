/**
 * Refuses unknown options. Ignoring one would do silent harm: a value whose TTL option is
 * misspelled never expires, and a range whose bounds are misspelled covers the whole store.
 */

import { isOptionRecord, wrongType } from "./portable-checks.js";

/** Lists the names of `Options`; the compiler checks that none is missing. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>;

/** Each list holds the names that different stores use for one option. */
const SYNONYMS: readonly (readonly string[])[] = [
  [
    "ttlMs",
    "expiresAtMs",
    "ttl",
    "ttlSeconds",
    "expire",
    "expires",
    "expiresIn",
    "expiry",
    "ex",
    "px",
    "exat",
    "pxat",
    "maxAge",
    "lifetime",
    "expiresAt",
    "expiration",
    "expirationTtl",
  ],
  ["gte", "start", "gt", "from", "min", "begin", "after", "startKey"],
  ["lt", "end", "lte", "to", "max", "stop", "until", "before", "endKey"],
  ["prefix", "match", "pattern", "startsWith"],
  ["limit", "count", "take", "first", "top", "maxResults"],
  ["reverse", "desc", "descending", "backwards"],
  ["timeoutMs", "timeout", "deadline", "deadlineMs", "callTimeout"],
  ["endpoints", "endpoint", "hosts", "host", "servers", "nodes", "url", "address"],
  ["sync", "fsync", "durable", "flush"],
  ["encryption", "encryptionKey", "encryptionKeys", "encrypt", "encrypted"],
];

/**
 * @param call as its user writes it, such as `put()`
 * @throws TypeError that names the option and the one that is meant, or what was given in place of options
 */
export function checkOptions(given: unknown, known: object, call: string): void {
  if (given === undefined || given === null) return;
  if (given.constructor !== Object && !isOptionRecord(given)) {
    const example = "prefix" in known ? "prefix" : Object.keys(known)[0];
    throw wrongType(`the options of ${call}`, `an object such as { ${example} }`, given);
  }
  for (const name in given) {
    if (name in known || (given as Record<string, unknown>)[name] === undefined) continue;
    throw unknownOption(name, known, call);
  }
}

/**
 * Refuses an unknown name even if its value is `undefined`, which `checkOptions` lets pass. In a
 * deletion, such a name is a condition that its caller believes to apply.
 * @throws TypeError
 */
export function refuseUnknownNames(given: object | undefined, known: object, call: string): void {
  for (const name in given) if (!(name in known)) throw unknownOption(name, known, call);
}

/**
 * Builds a weaker check for calls that must allow unknown options, as those of abstract-level do
 * for hooks.
 * @param known the options that are harmful to ignore
 * @returns a check that throws a TypeError if one of them is given under another store's name or
 *   spelling
 */
export function misnamedOptionCheck(known: object, call: string): (given: object) => void {
  const names = Object.keys(known);
  const synonyms = SYNONYMS.filter((list) => list.some((name) => name in known)).flat();
  const folded = new Set([...names, ...synonyms].map((name) => name.toLowerCase()));
  return (given) => {
    for (const name in given) {
      if (name in known || (given as Record<string, unknown>)[name] === undefined) continue;
      if (folded.has(name.toLowerCase())) throw unknownOption(name, known, call);
    }
  };
}

/**
 * Like `misnamedOptionCheck`, for options that the call lacks, or has in another unit.
 * @param advice for each such option, what to do instead. It covers the option's synonyms too.
 * @param supported the one of those names that the call does take
 */
export function unsupportedOptionCheck(
  call: string,
  advice: Readonly<Record<string, string>>,
  supported?: string,
): (given: object | undefined) => void {
  const folded = new Map<string, string>();
  for (const [option, text] of Object.entries(advice)) {
    const names = SYNONYMS.find((list) => list.includes(option)) ?? [option];
    for (const name of names) folded.set(name.toLowerCase(), text);
  }
  return (given) => {
    for (const name in given) {
      if (name === supported || (given as Record<string, unknown>)[name] === undefined) continue;
      const text = folded.get(name.toLowerCase());
      if (text !== undefined) throw new TypeError(`${call} has no option "${name}": ${text}`);
    }
  };
}

/** The option of `known` that `name` is a synonym or another spelling of. */
function meantOption(name: string, known: object): string | undefined {
  const folded = name.toLowerCase();
  const isNamed = (other: string): boolean => other.toLowerCase() === folded;
  const names = Object.keys(known);
  const synonyms = SYNONYMS.find((list) => list.some(isNamed)) ?? [];
  return names.find(isNamed) ?? synonyms.find((other) => names.includes(other));
}

export function unknownOption(name: string, known: object, call: string): TypeError {
  const meant = meantOption(name, known);
  const unit = meant?.endsWith("Ms") === true ? ", in milliseconds" : "";
  const advice =
    meant === undefined
      ? `valid options are ${Object.keys(known).join(", ")}`
      : `use ${meant}${unit}`;
  return new TypeError(`${call} has no option "${name}": ${advice}`);
}
