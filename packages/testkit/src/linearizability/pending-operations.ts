/**
 * Tracks the operations that are in flight at one point of a history, and tells the linearizability
 * checker which of them to try next. An operation is *answered* if the history contains its response,
 * and *unanswered* otherwise. A *blind write* does not depend on the key's previous value.
 */

import type { Configuration } from "./configurations.js";
import type { Operation, Value } from "./operation.js";
import { blindWriteOf, describeAction, isObserver } from "./register.js";
import type { Sightings } from "./sightings.js";
import { WantedStates } from "./wanted-states.js";

/** An operation in flight. */
export interface Pending {
  readonly operation: Operation;
  /** Its bit in a configuration's masks. Answered and unanswered operations use separate masks. */
  readonly bit: bigint;
  readonly isAnswered: boolean;
  /** Whether it leaves the same state whatever was there before. */
  readonly isBlind: boolean;
}

/** Identical unanswered operations. They are interchangeable, so they take effect in order. */
type Alike = Pending[];

export class PendingOperations {
  readonly #sightings: Sightings;
  readonly #byOperation = new Map<Operation, Pending>();
  readonly #observers = new Set<Pending>();
  /** The answered operations that may change the state. */
  readonly #changes = new Set<Pending>();
  /** The unanswered blind writes, by their value. They stay pending forever. */
  readonly #unansweredBlind = new Map<Value, Alike>();
  readonly #unansweredRest = new Map<string, Alike>();
  /** Bits that are free again. */
  readonly #freeBits: bigint[] = [];
  #answeredBits = 0;
  #unansweredBits = 0;
  #blindBits = 0n;
  #putBits = 0n;

  constructor(sightings: Sightings) {
    this.#sightings = sightings;
  }

  /** The bits of the answered blind writes. */
  get blindBits(): bigint {
    return this.#blindBits;
  }

  /** The bits of the answered puts. */
  get putBits(): bigint {
    return this.#putBits;
  }

  get observers(): Iterable<Pending> {
    return this.#observers;
  }

  /** The number of pending operations that will be answered. */
  get answeredCount(): number {
    return this.#observers.size + this.#changes.size;
  }

  add(operation: Operation): void {
    const isAnswered = operation.answer !== undefined;
    const blind = blindWriteOf(operation);
    const isBlind = blind !== "depends";
    const pending = { operation, bit: this.#nextBit(isAnswered), isAnswered, isBlind };
    this.#byOperation.set(operation, pending);
    if (isAnswered) {
      if (isObserver(operation)) this.#observers.add(pending);
      else this.#changes.add(pending);
      if (isBlind) this.#blindBits |= pending.bit;
      if (operation.action.kind === "put") this.#putBits |= pending.bit;
    } else if (blind === "depends") {
      addTo(this.#unansweredRest, describeAction(operation.action), pending);
    } else {
      addTo(this.#unansweredBlind, blind.value, pending);
    }
  }

  get(operation: Operation): Pending {
    const pending = this.#byOperation.get(operation);
    if (pending === undefined)
      throw new Error(`operation ${operation.id} returns, but never began`);
    return pending;
  }

  /** Removes an operation at the time of its answer. */
  remove(pending: Pending): void {
    this.#byOperation.delete(pending.operation);
    this.#observers.delete(pending);
    this.#changes.delete(pending);
    this.#blindBits &= ~pending.bit;
    this.#putBits &= ~pending.bit;
    this.#freeBits.push(pending.bit);
  }

  /** See {@link WantedStates}. */
  wantedStates(): WantedStates {
    const changes = [...this.#changes].filter(({ isBlind }) => !isBlind);
    const answered = [...this.#observers, ...changes].map(({ operation }) => operation);
    const rest = [...this.#unansweredRest.values()].flat();
    return new WantedStates(
      answered,
      rest.map(({ operation }) => operation),
    );
  }

  /**
   * The operations that may have to take effect next in this configuration.
   * @param now the time of the answer that is to be explained
   */
  *candidates(
    { state, spent }: Configuration,
    wanted: WantedStates,
    now: number,
  ): Iterable<Pending> {
    yield* this.#changes;
    for (const alike of this.#unansweredRest.values()) yield* firstUnspent(alike, spent);
    if (!wanted.isOtherWanted(state)) {
      for (const value of wanted.states) {
        yield* firstUnspent(this.#unansweredBlind.get(value) ?? [], spent);
      }
      return;
    }
    let isNamelessFound = false;
    for (const [value, alike] of this.#unansweredBlind) {
      // Values that no operation depends on are interchangeable, so one of them is enough.
      const isNameless = !wanted.states.has(value) && !this.#sightings.isSeenAfter(value, now);
      if (isNameless && isNamelessFound) continue;
      for (const pending of firstUnspent(alike, spent)) {
        yield pending;
        if (isNameless) isNamelessFound = true;
      }
    }
  }

  /** The unanswered operations that are not among `spent`. */
  unspent(spent: bigint): readonly Operation[] {
    const all = [...this.#unansweredRest.values(), ...this.#unansweredBlind.values()].flat();
    return all.filter(({ bit }) => (bit & spent) === 0n).map(({ operation }) => operation);
  }

  #nextBit(isAnswered: boolean): bigint {
    if (!isAnswered) return 1n << BigInt(this.#unansweredBits++);
    return this.#freeBits.pop() ?? 1n << BigInt(this.#answeredBits++);
  }
}

export function addTo<Name, Item>(groups: Map<Name, Item[]>, name: Name, item: Item): void {
  const group = groups.get(name);
  if (group === undefined) groups.set(name, [item]);
  else group.push(item);
}

function firstUnspent(alike: Alike, spent: bigint): readonly Pending[] {
  const first = alike.find(({ bit }) => (bit & spent) === 0n);
  return first === undefined ? [] : [first];
}
