/** Checks of arguments. A wrong type is a TypeError, and a wrong value a RangeError. */

const MAX_SHOWN_LENGTH = 40;
const MAX_WARNINGS = 100;
const warnings = new Set<string>();

function describe(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  if (typeof value === "string")
    return `the string ${JSON.stringify(value.slice(0, MAX_SHOWN_LENGTH))}`;
  if (typeof value === "function") return "a function";
  if (typeof value !== "object") return `the ${typeof value} ${(value as number).toString()}`;
  return Array.isArray(value) ? "an array" : `an object of type ${kindOf(value)}`;
}

/** Unlike `instanceof`, this works for the objects of another realm. */
function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

export function wrongType(
  name: string,
  wanted: string,
  given: unknown,
  advice?: string,
): TypeError {
  const problem = `${name} must be ${wanted}, not ${describe(given)}`;
  return new TypeError(advice === undefined ? problem : `${problem}; ${advice}`);
}

export function isRecord(value: unknown): boolean {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function isBytes(value: unknown): boolean {
  return value instanceof Uint8Array || kindOf(value).startsWith("Uint8");
}

export function checkKey(key: unknown): void {
  if (typeof key === "string" || isBytes(key)) return;
  const isNumeric = typeof key === "number" || typeof key === "bigint";
  const advice = isNumeric ? "pass String(key)" : undefined;
  throw wrongType("key", "a string or a Uint8Array", key, advice);
}

/** Converts a number in a string, such as an environment variable, which earlier releases accepted. */
export function fromNumeric(name: string, value: number): number {
  const given: unknown = value;
  if (typeof given !== "string" || given.trim() === "" || Number.isNaN(Number(given))) return value;
  warnOnce(`${name} should be a number; convert it with Number()`);
  return Number(given);
}

export function checkNumber(name: string, value: number, least: number, most: number): void {
  if (typeof value !== "number") throw wrongType(name, `a number from ${least} to ${most}`, value);
  if (value >= least && value <= most) return;
  throw new RangeError(`${name} must be from ${least} to ${most}: ${value}`);
}

/** Requires an integer from 1 to `most`. */
export function checkCount(name: string, value: number, most: number): void {
  if (Number.isSafeInteger(value) && value >= 1 && value <= most) return;
  const wanted = `an integer from 1 to ${most}`;
  if (typeof value !== "number") throw wrongType(name, wanted, value);
  throw new RangeError(`${name} must be ${wanted}: ${value}`);
}

/** Unknown options only warn, because earlier releases ignored them. */
export function checkOptions(options: object, known: readonly string[], call: string): void {
  if (!isRecord(options) || "then" in options) {
    throw wrongType(`the options of ${call}`, `an object with ${known.join(", ")}`, options);
  }
  for (const name in options) {
    if (known.includes(name) || Reflect.get(options, name) === undefined) continue;
    warnOnce(`${call} ignores the option "${name}"; valid options are ${known.join(", ")}`);
  }
}

export function warnOnce(message: string): void {
  if (warnings.has(message) || warnings.size >= MAX_WARNINGS) return;
  warnings.add(message);
  if (typeof globalThis.process?.emitWarning === "function") {
    process.emitWarning(message, "TitanOptionWarning");
  } else {
    // oxlint-disable-next-line no-console -- Browsers have no other channel for warnings.
    console.warn(message);
  }
}
