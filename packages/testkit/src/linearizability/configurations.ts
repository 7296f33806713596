/**
 * The search states of the linearizability checker. A *configuration* is a possible value of the key,
 * together with the in-flight operations that have already taken effect. An operation is *unanswered*
 * if its outcome is unknown, and a *blind write* is one that does not depend on the previous value.
 */
import type { Value } from "./operation.js";

/**
 * One possible state. Each pending operation has a bit. Answered operations use the masks `done`
 * and `absorbed`, and unanswered ones use `spent`.
 */
export interface Configuration {
  readonly state: Value;
  /** The operations that have taken effect. */
  readonly done: bigint;
  /**
   * The blind writes that may count either as still pending, or as already overwritten by the last
   * blind write without being read. Without this, n concurrent puts would give 2^n configurations.
   */
  readonly absorbed: bigint;
  /** The unanswered operations that have taken effect. */
  readonly spent: bigint;
}

/**
 * A set that drops a configuration if another differs only in having applied a subset of its
 * unanswered operations. The other one can still apply the rest, so no linearization is lost.
 */
export class ConfigurationSet {
  readonly #byRest = new Map<string, Configuration[]>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /**
   * @returns whether it was added, which it is not if an existing configuration already covers it
   */
  add(configuration: Configuration): boolean {
    const { state, done, absorbed, spent } = configuration;
    const rest = `${done.toString(36)}|${absorbed.toString(36)}|${state === undefined ? "" : `=${state}`}`;
    const alike = this.#byRest.get(rest) ?? [];
    if (alike.some((other) => (other.spent & spent) === other.spent)) return false;
    const kept = alike.filter((other) => (other.spent & spent) !== spent);
    this.#size += 1 + kept.length - alike.length;
    kept.push(configuration);
    this.#byRest.set(rest, kept);
    return true;
  }

  *[Symbol.iterator](): IterableIterator<Configuration> {
    for (const alike of this.#byRest.values()) yield* alike;
  }
}
