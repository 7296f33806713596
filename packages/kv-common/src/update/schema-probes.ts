/**
 * Guesses which stored values a schema ignores. A *probe* replaces a value by junk and runs the
 * schema. If the output stays the same, the value is an unknown field or is replaced by a fallback,
 * and `merge-update.ts` has to preserve it.
 */

import type { JsonPath } from "../values/json-path.js";
import { differences, type Effect } from "./json-merge.js";

type Place = Pick<Effect, "kind" | "path" | "value">;
type Places = readonly [Place, ...Place[]];

/** Limits how often one update runs the schema. Beyond it, the update keeps a value or fails. */
const MAX_PROBES = 1024;
/** A value that no transform is likely to ignore. */
const JUNK = [[{}]];

/** Learns what a schema does by running it, since Standard Schema offers no other way. */
export class Prober {
  readonly #stored: unknown;
  readonly #read: (stored: unknown) => unknown;
  #probes = 0;

  constructor(stored: unknown, read: (stored: unknown) => unknown) {
    this.#stored = stored;
    this.#read = read;
  }

  get isExhausted(): boolean {
    return this.#probes >= MAX_PROBES;
  }

  /** Whether the schema accepts `value` and reads it as `expected`, except where `mayDiffer`. */
  readsAs(value: unknown, expected: unknown, mayDiffer: (place: string) => boolean): boolean {
    this.#probes += 1;
    try {
      return differences(this.#read(value), expected).every(mayDiffer);
    } catch {
      return false;
    }
  }

  /** Whether the stored values of `group` have no effect on the schema's output. */
  ignores(group: Places): boolean {
    const readsAlikeWith = (value: unknown): boolean => {
      // Read the stored value before and after the probe, so that a default that changes with each
      // read is not mistaken for an effect of the probe.
      const before = this.#read(this.#stored);
      const varies = (place: string): boolean =>
        differences(this.#read(this.#stored), before).includes(place);
      return this.readsAs(this.#storedWith(group, value), before, varies);
    };
    // Junk is truthy, so a conversion to a boolean may seem to ignore it. An empty value must
    // therefore give the same result too. Several empty values are tried, because a missing
    // optional field gets no fallback.
    const empty = group[0].kind === "stripped" ? [undefined] : [undefined, 0, ""];
    if (this.isExhausted || (readsAlikeWith(JUNK) && empty.some(readsAlikeWith))) return true;
    return (
      group[0].kind === "replaced" && typeof group[0].value === "string" && readsAlikeWith("~")
    );
  }

  /**
   * Whether the schema ignores at least one value of `group`. It may transform the field in one
   * array item, and replace it by a fallback in another.
   */
  ignoresAny(group: Places): boolean {
    if (this.ignores(group)) return true;
    if (group.length === 1) return false;
    const acceptsJunk = this.readsAs(this.#storedWith(group, JUNK), undefined, () => true);
    return acceptsJunk && group.some((one) => this.ignores([one]));
  }

  #storedWith(group: Places, value: unknown): unknown {
    const copy = JSON.parse(JSON.stringify([this.#stored])) as unknown[];
    for (const { path } of group) setAt(copy, [0, ...path], value);
    return copy[0];
  }
}

function setAt(whole: unknown, [step = 0, ...rest]: JsonPath, value: unknown): void {
  const parent = whole as Record<string | number, unknown>;
  if (rest.length > 0) setAt(parent[step], rest, value);
  else if (value === undefined && typeof step === "string") delete parent[step];
  else parent[step] = value ?? null;
}
