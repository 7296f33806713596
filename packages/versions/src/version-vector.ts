/** Dots, which identify writes, and version vectors, which summarize sets of them. */

import { isRecord, wrongType } from "@titan/platform/portable-checks";

/**
 * Identifies a writer of one record: 1 to 64 printable ASCII characters other than space. An actor
 * must apply its writes in order to one copy of the record. If it loses that copy, it needs a new name.
 */
export type Actor = string;

/** Identifies one write: the `counter`-th by `actor`, starting at 1. */
export interface Dot {
  readonly actor: Actor;
  readonly counter: number;
}

/** A causal context: for each actor, all writes up to and including a counter. */
export type VersionVector = ReadonlyMap<Actor, number>;

/** The causal position of one version relative to another. */
export type Order = "equal" | "before" | "after" | "concurrent";

/** The context of a writer that has read nothing. */
export const EMPTY_CONTEXT: VersionVector = new Map();

export const MAX_ACTOR_LENGTH = 64;
const PRINTABLE = /^[!-~]+$/;

export function isActor(actor: unknown): boolean {
  return typeof actor === "string" && actor.length <= MAX_ACTOR_LENGTH && PRINTABLE.test(actor);
}

export function checkDot(actor: Actor, counter: number): void {
  if (typeof actor !== "string") throw wrongType("an actor", "a string", actor);
  if (!isActor(actor)) {
    throw new RangeError(
      `an actor must be 1 to ${MAX_ACTOR_LENGTH} printable ASCII characters other than space, not ${JSON.stringify(actor.slice(0, MAX_ACTOR_LENGTH + 1))}`,
    );
  }
  if (!Number.isSafeInteger(counter) || counter < 1) {
    throw new RangeError(`the counter of ${actor} must be a positive safe integer, not ${counter}`);
  }
}

function isCounter(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

export function isDot(dot: Dot): boolean {
  return typeof dot?.actor === "string" && isCounter(dot.counter);
}

export function notADot(name: string, dot: Dot): TypeError {
  if (!isRecord(dot)) return wrongType(name, "a dot, { actor, counter }", dot);
  return typeof dot.actor === "string"
    ? wrongType(`${name}.counter`, "a positive integer", dot.counter)
    : wrongType(`${name}.actor`, "a string", dot.actor);
}

/** @param field is appended to `name` only in a message, which keeps valid calls cheap */
export function checkContext(name: string, context: VersionVector, field = ""): void {
  if (typeof context?.get !== "function" || typeof context[Symbol.iterator] !== "function") {
    const advice = "pass a record's context or EMPTY_CONTEXT, and store it with encodeContext()";
    throw wrongType(name + field, "a Map of counters by actor", context, advice);
  }
  for (const [actor, counter] of context) {
    if (typeof actor !== "string")
      throw wrongType(`an actor in ${name}${field}`, "a string", actor);
    if (isCounter(counter)) continue;
    const what = `the counter of ${actor} in ${name}${field}`;
    if (typeof counter !== "number") throw wrongType(what, "a number", counter);
    throw new RangeError(`${what} must be a positive safe integer, not ${counter}`);
  }
}

/** Whether `context` includes the write `dot`. */
export function covers(context: VersionVector, dot: Dot): boolean {
  checkContext("context", context);
  if (!isDot(dot)) throw notADot("dot", dot);
  return includesDot(context, dot);
}

export function includesDot(context: VersionVector, dot: Dot): boolean {
  return dot.counter <= (context.get(dot.actor) ?? 0);
}

/** The first dot of `actor` that `context` does not cover. */
export function nextDot(context: VersionVector, actor: Actor): Dot {
  checkContext("context", context);
  const counter = (context.get(actor) ?? 0) + 1;
  checkDot(actor, counter);
  return { actor, counter };
}

/** A total order for sorting: by actor, then by counter. It does not imply causality. */
export function compareDots(a: Dot, b: Dot): number {
  if (!isDot(a)) throw notADot("a", a);
  if (!isDot(b)) throw notADot("b", b);
  return dotOrder(a, b);
}

export function dotOrder(a: Dot, b: Dot): number {
  if (a.actor === b.actor) return a.counter - b.counter;
  return a.actor < b.actor ? -1 : 1;
}

export function includesContext(a: VersionVector, b: VersionVector): boolean {
  for (const [actor, counter] of b) if (counter > (a.get(actor) ?? 0)) return false;
  return true;
}

export function toOrder(includesOther: boolean, isIncluded: boolean): Order {
  if (includesOther) return isIncluded ? "equal" : "after";
  return isIncluded ? "before" : "concurrent";
}

/** The position of `a` relative to `b`. */
export function compareContexts(a: VersionVector, b: VersionVector): Order {
  checkContext("a", a);
  checkContext("b", b);
  return toOrder(includesContext(a, b), includesContext(b, a));
}

/** The union of two contexts. Returns `a` itself if `b` adds nothing. */
export function mergeContexts(a: VersionVector, b: VersionVector): VersionVector {
  checkContext("a", a);
  checkContext("b", b);
  return unionOf(a, b);
}

export function unionOf(a: VersionVector, b: VersionVector): VersionVector {
  if (includesContext(a, b)) return a;
  const merged = new Map(a);
  for (const [actor, counter] of b) if (counter > (a.get(actor) ?? 0)) merged.set(actor, counter);
  return merged;
}
