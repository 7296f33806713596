/** Records the outcome that each write reported, and checks the store's contents against them. */
import type { Value } from "../linearizability/operation.js";
import type { Outcome } from "../list-append/transaction.js";

/** Keys with their values. A bare string is a write that was recorded with `add`. */
export type Found = Iterable<string | readonly [key: string, value: Value]>;
export type Violation = readonly [check: string, message: string];

/** The writes of one key must not overlap in time. `History` is for writes that do. */
export class Ledger {
  /** The values that each key may have. */
  readonly #possible = new Map<string, readonly Value[]>();

  /** Records a put, or with `undefined` a deletion. */
  record(key: string, value: Value, outcome: Outcome = "ok"): void {
    const before = this.#possible.get(key) ?? [undefined];
    if (outcome === "ok") this.#possible.set(key, [value]);
    else this.#possible.set(key, outcome === "unknown" ? [...before, value] : before);
  }

  /** Records a write that has a unique name and no value. */
  add(id: string, outcome: Outcome): void {
    this.record(id, "", outcome);
  }

  /** The value of the last acknowledged write. */
  get(key: string): Value {
    return this.#possible.get(key)?.[0];
  }

  keys(): string[] {
    return [...this.#possible.keys()];
  }

  /** The keys that must exist. */
  acknowledged(): string[] {
    return this.keys().filter((key) => !this.#possible.get(key)?.includes(undefined));
  }

  /**
   * Yields each way in which the `found` contents contradict the recorded writes.
   * @param required for a read that ran concurrently with writes, the keys that were acknowledged
   *   when it began. Other keys may then be missing, and unrecorded ones present.
   */
  *violations(found: Found, required?: readonly string[]): Generator<Violation> {
    const held = new Map<string, string[]>(this.keys().map((key) => [key, []]));
    for (const item of found) {
      const [key, value] = typeof item === "string" ? [item, ""] : item;
      if (value !== undefined) held.set(key, [...(held.get(key) ?? []), value]);
    }
    const mustExist = new Set(required ?? this.acknowledged());
    for (const [key, [value, ...repeats]] of held) {
      const possible = this.#possible.get(key) ?? [required === undefined ? undefined : value];
      if (repeats.length > 0) yield ["exactly once", `${key} was applied more than once`];
      if (value === undefined) {
        if (mustExist.has(key)) yield ["nothing lost", `${key} is missing`];
      } else if (possible.every((one) => one === undefined)) {
        yield ["not applied", `${key} is present, but was deleted, refused or never written`];
      } else if (!possible.includes(value)) {
        yield ["nothing lost", `${key} is ${value}, not ${possible.map(String).join(" or ")}`];
      }
    }
  }
}
