/** Argument checks for the packages that also run in browsers. Nothing here may need Node.js. */

import { escapeControls } from "./escape-controls.js";

export { isRecord } from "./is-record.js";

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
export function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/**
 * Whether `value` holds named options. A list, a promise or a built-in such as a `Date` has its contents
 * elsewhere than in fields, so it would pass for no options at all. Classes and other realms are fine.
 */
export function isOptionRecord(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  if (Symbol.iterator in value || Symbol.asyncIterator in value || "then" in value) return false;
  return kindOf(value) === "Object" || Object.keys(value).length > 0;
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

export function isBytes(value: unknown): boolean {
  return value instanceof Uint8Array || kindOf(value).startsWith("Uint8");
}

/** @param topic what is reported only once, if the message varies */
export function warnOnce(message: string, type = "TitanOptionWarning", topic = message): void {
  if (warnings.has(topic) || warnings.size >= MAX_WARNINGS) return;
  warnings.add(topic);
  const text = escapeControls(message);
  // The fetch client's bundle replaces `process`, but not `globalThis.process`.
  const host = typeof process === "undefined" ? undefined : process;
  if (typeof host?.emitWarning === "function") {
    host.emitWarning(text, type);
  } else {
    // oxlint-disable-next-line no-console -- Browsers have no other channel for warnings.
    console.warn(text);
  }
}

/** @throws TypeError for an option that `known` lacks, unless it is `undefined` */
export function refuseUnknownOptions(
  options: object,
  known: readonly string[],
  call: string,
): void {
  for (const name in options) {
    if (known.includes(name) || Reflect.get(options, name) === undefined) continue;
    const problem = `${call} has no option "${escapeControls(name)}"`;
    throw new TypeError(`${problem}; valid options are ${known.join(", ")}`);
  }
}
