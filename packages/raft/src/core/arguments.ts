/** Checks of what callers pass, for all layers. Each message names the argument and what it needs. */

import type { Check } from "@titan/platform/option-table";

/** Lists the names of `Options`; the compiler checks that none is missing. */
export type Names<Options> = Readonly<Record<keyof Options, unknown>>;

const MAX_SHOWN_LENGTH = 60;

/** Shows a value so that its type is evident: `"1"` is not `1`. */
export function describe(value: unknown): string {
  // Do not show PEM text, since it may be a private key.
  if (typeof value === "string" && value.includes("-----BEGIN")) return "PEM text";
  if (typeof value === "string")
    return `the string ${JSON.stringify(value.slice(0, MAX_SHOWN_LENGTH))}`;
  if (typeof value === "bigint") return `the bigint ${value}`;
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return String(value);
  const tag = tagOf(value);
  const kind = tag === "Object" || tag === "Array" ? tag.toLowerCase() : tag;
  return `${/^[aeioAEIO]/.test(kind) ? "an" : "a"} ${kind}`;
}

/** The name of a built-in class, which is the same in every realm. */
export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || tagOf(value) === "Uint8Array";
}

export function wrongType(name: string, expected: string, value: unknown): TypeError {
  return new TypeError(`${name} must be ${expected}, not ${describe(value)}`);
}

export function notBytes(name: string, value: unknown): TypeError {
  const tag = tagOf(value);
  let example = "Buffer.from(JSON.stringify(value))";
  if (tag === "String") example = "Buffer.from(text)";
  if (tag.endsWith("ArrayBuffer")) example = "new Uint8Array(buffer)";
  return wrongType(name, `a Uint8Array, such as ${example}`, value);
}

export function requireBytes(name: string, value: unknown): asserts value is Uint8Array {
  if (!isBytes(value)) throw notBytes(name, value);
}

export function requireType(
  name: string,
  value: unknown,
  type: "string" | "number" | "boolean" | "function",
): void {
  if (typeof value !== type) throw wrongType(name, `a ${type}`, value);
}

export function requireArray(name: string, value: unknown, of: string): void {
  if (!Array.isArray(value)) throw wrongType(name, `an array of ${of}`, value);
}

/** Refuses arrays, maps, promises and the like, whose properties are not what was meant. */
export function requireObject(name: string, value: unknown, expected = "an object"): void {
  const isObject = typeof value === "object" && value !== null;
  if (!isObject || /^(Array|Map|Set|Promise|Uint8Array)$/.test(tagOf(value))) {
    throw wrongType(name, expected, value);
  }
}

/** @param example what to pass, for the message */
export function requireMethods(
  name: string,
  value: unknown,
  methods: readonly string[],
  example?: string,
): void {
  const missing = methods.find(
    (method) => typeof (value as Record<string, unknown> | undefined)?.[method] !== "function",
  );
  if (missing === undefined) return;
  const such = example === undefined ? "" : `, such as ${example}`;
  throw wrongType(name, `an object with the method ${missing}()${such}`, value);
}

export function requireInteger(name: string, value: unknown, min: number): void {
  if (Number.isSafeInteger(value) && (value as number) >= min) return;
  throw new RangeError(`${name} must be an integer of at least ${min}, not ${describe(value)}`);
}

/** @param special a further value that is allowed, such as 0 for "off" */
export function atLeast(min: number, special?: number | null): Check<number> {
  return (name, value) => {
    if (value !== special) requireInteger(name, value, min);
  };
}

export function requireBoolean(name: string, value: unknown): void {
  requireType(name, value, "boolean");
}

export function requireOneOf(name: string, value: unknown, choices: readonly string[]): void {
  if (choices.includes(value as string)) return;
  throw wrongType(name, `one of ${choices.map((choice) => `"${choice}"`).join(", ")}`, value);
}

/** An observer's methods are optional, so a misspelled one would never be called. */
export function checkObserver(name: string, observer: unknown, methods: object): void {
  const names = Object.keys(methods);
  requireObject(name, observer, `an object with methods such as ${names[0]}()`);
  for (const [key, value] of Object.entries(observer as object)) {
    if (value === undefined || value === null) continue;
    if (names.includes(key)) requireType(`${name}.${key}`, value, "function");
    else if (/^on[A-Z]/.test(key)) throw unknownOption(name, key, methods);
  }
}

/**
 * Other calls that take options, keyed by their syntax with `*` for the option's name. An error
 * uses this to say where a misplaced option belongs.
 */
export type OptionPlaces = Readonly<Record<string, object>>;

/** @throws TypeError if `given` is not an object, or has an option that `known` lacks */
export function checkOptions(
  call: string,
  given: unknown,
  known: object,
  places?: OptionPlaces,
): void {
  if (given?.constructor !== Object) requireObject(`the options of ${call}`, given);
  const options = given as Record<string, unknown>;
  for (const name in options) {
    if (name in known || options[name] === undefined) continue;
    throw unknownOption(call, name, known, places);
  }
}

function unknownOption(call: string, name: string, known: object, places: OptionPlaces = {}) {
  const names = Object.keys(known);
  const folded = name.toLowerCase();
  const meant = names.find((other) => [folded, `${folded}ms`].includes(other.toLowerCase()));
  const [place] = Object.entries(places).find(([, options]) => name in options) ?? [];
  let advice = `valid options are ${names.join(", ")}`;
  if (place !== undefined) advice = `pass it as ${place.replace("*", name)}`;
  if (meant !== undefined) advice = `use ${meant}`;
  return new TypeError(`${call} has no option "${name}": ${advice}`);
}

const warned = new Set<string>();
const MAX_WARNED = 256;

/**
 * Emits each warning once. It does nothing without `process`, since the core also runs in browsers.
 */
export function warnOnce(message: string): void {
  if (warned.has(message) || warned.size >= MAX_WARNED) return;
  warned.add(message);
  const { process } = globalThis as { process?: { emitWarning?(...args: string[]): void } };
  process?.emitWarning?.(message, "TitanRaftWarning");
}
