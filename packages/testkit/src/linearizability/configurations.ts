/**
 * The search states of the linearizability checker. A *configuration* is a possible value of the key,
 * together with the in-flight operations that have already taken effect. An operation is *unanswered*
 * if its outcome is unknown, and a *blind write* is one that does not depend on the previous value.
 */
import type { Value } from "./operation.js";

/**
 * One possible state. Each pending operation is a bit: in `done` and `absorbed` if it is answered
 * in the end, in `spent` if it never is.
 */
export interface Configuration {
  readonly state: Value;
  /** The operations that have taken effect. */
  readonly done: bigint;
  /**
   * Blind writes that may be taken either way: as still to come, or as having been overwritten by the last
   * blind write, unseen. Without this, n concurrent puts would make 2^n configurations.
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

  /** @returns whether it was not covered by one that is there already */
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
