/**
 * Decides whether the history of one key is linearizable, that is, whether each operation can have
 * taken effect at a single moment between its invocation and its answer.
 *
 * It uses the search of Wing and Gong ("Testing and verifying concurrent objects", 1993), in Lowe's
 * just-in-time form with memoization ("Testing for linearizability", 2017). The search goes through
 * the invocations and answers in order, and keeps a set of *configurations*. Each is a state of the
 * key, together with the in-flight operations that have taken effect. At an answer, it keeps only
 * the configurations in which that operation can have taken effect. The work therefore depends on
 * the number of operations and their concurrency, and is not exponential in the length of the
 * history.
 *
 * Three optimizations keep the set small without losing a valid order. The tests compare each with
 * a slow reference implementation.
 * - A read-only operation takes effect as soon as its answer fits the state.
 * - A put whose value is never read is not ordered separately; see `Configuration.absorbed`.
 * - An unanswered operation takes effect only when another operation could observe that.
 *
 * A *blind write*, such as a put, leaves the same value whatever the previous one was. An
 * *unanswered* operation has an unknown outcome. A *beginning* is a point of the history with only
 * one possible configuration, from which a check can start.
 */

import { type Configuration, ConfigurationSet } from "./configurations.js";
import type { Operation, Value } from "./operation.js";
import { type Pending, PendingOperations } from "./pending-operations.js";
import { step } from "./register.js";
import { Sightings } from "./sightings.js";

/** Where a check may begin. */
export interface Beginning {
  readonly state: Value;
  /** Events of the history before this time are left out. */
  readonly time: number;
  /** Earlier operations that were never answered and may still take effect. */
  readonly carried: readonly Operation[];
}

export type KeyVerdict =
  | { readonly type: "linearizable" }
  /** No order explains the answer of `failed`; all before it can be explained. */
  | {
      readonly type: "violation";
      readonly failed: Operation;
      /** A point shortly before the failure at which only one configuration was possible. */
      readonly since: Beginning;
    }
  /** The search has exceeded `maxConfigurations`. */
  | { readonly type: "undecided"; readonly at: Operation };

/** The beginning of a whole history, at which the key has no value. */
export const FROM_NOTHING: Beginning = { state: undefined, time: 0, carried: [] };

export interface CheckLimits {
  /** Configurations held at once at most; beyond it a check is undecided. @default 100_000 */
  readonly maxConfigurations?: number;
}

const DEFAULT_MAX_CONFIGURATIONS = 100_000;
/** How many beginnings are kept, so that a counterexample can show what led to the failure. */
const KEPT_BEGINNINGS = 8;

/** @param operations of one key, in any order */
export function checkKey(
  operations: readonly Operation[],
  limits: CheckLimits = {},
  beginning: Beginning = FROM_NOTHING,
): KeyVerdict {
  const max = limits.maxConfigurations ?? DEFAULT_MAX_CONFIGURATIONS;
  const search = new Search(new Sightings(operations), beginning, max);
  for (const { operation, isReturn } of eventsOf(operations, beginning.time)) {
    if (!isReturn) {
      search.invoke(operation);
      continue;
    }
    const verdict = search.return(operation);
    if (verdict !== undefined) return verdict;
  }
  return { type: "linearizable" };
}

interface Event {
  readonly time: number;
  readonly operation: Operation;
  readonly isReturn: boolean;
}

function eventsOf(operations: readonly Operation[], fromTime: number): readonly Event[] {
  const events: Event[] = [];
  for (const operation of operations) {
    const { invokedAt, returnedAt } = operation;
    if (invokedAt < fromTime) continue;
    events.push({ time: invokedAt, operation, isReturn: false });
    // An unanswered operation may never take effect, so it gets no completion event.
    if (operation.answer !== undefined) {
      events.push({ time: returnedAt, operation, isReturn: true });
    }
  }
  return events.sort((a, b) => a.time - b.time);
}

/** A configuration reached on the way to an answer. */
interface Reached {
  readonly configuration: Configuration;
  /**
   * Whether the last operation was a blind write that nothing has read. The search need not try
   * another blind write directly after it.
   */
  readonly isUnseen: boolean;
}

class Search {
  readonly #pending: PendingOperations;
  readonly #maxConfigurations: number;
  #configurations = new ConfigurationSet();
  /** The last few moments with only one possibility, oldest first. */
  readonly #beginnings: Beginning[];

  constructor(sightings: Sightings, beginning: Beginning, maxConfigurations: number) {
    this.#pending = new PendingOperations(sightings);
    this.#beginnings = [beginning];
    this.#maxConfigurations = maxConfigurations;
    this.#configurations.add({ state: beginning.state, done: 0n, absorbed: 0n, spent: 0n });
    for (const operation of beginning.carried) this.#pending.add(operation);
  }

  invoke(operation: Operation): void {
    this.#pending.add(operation);
  }

  return(operation: Operation): KeyVerdict | undefined {
    const target = this.#pending.get(operation);
    const survivors = this.#reach(target);
    if (survivors === undefined) return { type: "undecided", at: operation };
    this.#pending.remove(target);
    if (survivors.size === 0) {
      const [since = FROM_NOTHING] = this.#beginnings;
      return { type: "violation", failed: operation, since };
    }
    this.#configurations = survivors;
    const [only] = survivors.size === 1 ? survivors : [];
    if (only !== undefined && this.#pending.answeredCount === 0) {
      const carried = this.#pending.unspent(only.spent);
      this.#beginnings.push({ state: only.state, time: operation.returnedAt, carried });
      if (this.#beginnings.length > KEPT_BEGINNINGS) this.#beginnings.shift();
    }
    return undefined;
  }

  /** The configurations right after `target` has taken effect; undefined when they are too many. */
  #reach(target: Pending): ConfigurationSet | undefined {
    const reached = new ConfigurationSet();
    const seen = new ConfigurationSet();
    const stack: Reached[] = [];
    const visit = (configuration: Configuration, isBlind: boolean): void => {
      const after = this.#look(configuration);
      const isUnseen = isBlind && after.done === configuration.done;
      if ((after.done & target.bit) !== 0n) reached.add(without(after, target.bit));
      else if (seen.add(after)) stack.push({ configuration: after, isUnseen });
    };
    for (const configuration of this.#configurations) visit(configuration, false);
    const wanted = this.#pending.wantedStates();
    for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
      if (reached.size + seen.size > this.#maxConfigurations) return undefined;
      const { configuration, isUnseen } = top;
      if ((configuration.absorbed & target.bit) !== 0n) {
        reached.add(without(configuration, target.bit));
      }
      const now = target.operation.returnedAt;
      for (const next of this.#pending.candidates(configuration, wanted, now)) {
        if (next.isBlind && isUnseen) continue;
        const after = this.#take(configuration, next);
        if (after === undefined) continue;
        const isNeeded = next === target || (next.isAnswered && !next.isBlind);
        if (isNeeded || wanted.isNoticed(configuration.state, after.state)) {
          visit(after, next.isBlind);
        }
      }
    }
    return reached;
  }

  /**
   * Returns the configuration after `next` takes effect. Returns undefined if it cannot take
   * effect, already has, or would change nothing.
   */
  #take(configuration: Configuration, next: Pending): Configuration | undefined {
    const { state, done, absorbed, spent } = configuration;
    if (((next.isAnswered ? done : spent) & next.bit) !== 0n) return undefined;
    const after = step(state, next.operation);
    if (after === "impossible") return undefined;
    const doneAfter = next.isAnswered ? done | next.bit : done;
    const absorbedAfter = (absorbed | this.#hiddenBy(next, state)) & ~doneAfter;
    const isChange = after.state !== state || absorbedAfter !== absorbed;
    if (!next.isAnswered && !isChange) return undefined;
    return {
      state: after.state,
      done: doneAfter,
      absorbed: absorbedAfter,
      spent: next.isAnswered ? spent : spent | next.bit,
    };
  }

  /**
   * Returns the bits of the in-flight writes that `next` would hide if they took effect just before
   * it.
   */
  #hiddenBy({ operation, isBlind }: Pending, state: Value): bigint {
    if (isBlind) return this.#pending.blindBits;
    const isRemoval = operation.action.kind === "delete" && state !== undefined;
    return isRemoval ? this.#pending.putBits : 0n;
  }

  /** Marks as done every read-only operation whose answer fits the state. */
  #look(configuration: Configuration): Configuration {
    let { done } = configuration;
    for (const { operation, bit } of this.#pending.observers) {
      if ((done & bit) === 0n && step(configuration.state, operation) !== "impossible") done |= bit;
    }
    return done === configuration.done ? configuration : { ...configuration, done };
  }
}

function without(configuration: Configuration, bit: bigint): Configuration {
  const { state, done, absorbed, spent } = configuration;
  return { state, done: done & ~bit, absorbed: absorbed & ~bit, spent };
}
