/**
 * Gives one call of a user's function access to JSON state, through proxies that record every
 * change.
 *
 * A rollback undoes the changes. A commit replaces each assigned value by its JSON copy, so the
 * state is always exactly what a snapshot of it would restore: a tree without shared objects. The
 * cost of both is proportional to the changes, not to the size of the state.
 */

import { plainJsonValues } from "@titan/kv-common";
import { reasonOf } from "@titan/platform";

type Container = Record<string, unknown>;

interface Change {
  readonly before: unknown;
  /** The field was deleted and set again, so it belongs at the end of its object. */
  readonly isNew: boolean;
}

/** Stands in for a deleted field until the commit, so that a rollback keeps the order of fields. */
const ABSENT = Symbol("absent");
const INDEX = /^(?:0|[1-9]\d*)$/;

export class Draft<State> {
  readonly state: State;
  /** The error message for attempts to change the state. Undefined while changes are allowed. */
  #refusal: string | undefined;
  readonly #proxies = new Map<object, object>();
  readonly #targets = new Map<unknown, object>();
  readonly #changes = new Map<Container, Map<string, Change>>();
  readonly #handler: ProxyHandler<Container> = {
    get: (target, key) => this.#get(target, key),
    has: (target, key) => key in target && Reflect.get(target, key) !== ABSENT,
    ownKeys: (target) => Reflect.ownKeys(target).filter((key) => own(target, key) !== ABSENT),
    getOwnPropertyDescriptor: (target, key) =>
      own(target, key) === ABSENT ? undefined : Reflect.getOwnPropertyDescriptor(target, key),
    set: (target, key, value) => this.#set(target, key, value),
    deleteProperty: (target, key) => own(target, key) === ABSENT || this.#set(target, key, ABSENT),
    defineProperty: () => false,
    setPrototypeOf: () => false,
    preventExtensions: () => false,
  };

  /** @param refusal makes the draft read-only, with this message */
  constructor(state: State, refusal?: string) {
    this.#refusal = refusal;
    this.state = this.#wrap(state) as State;
  }

  /** @throws TypeError for a value that JSON cannot hold; roll back then */
  commit(): void {
    const displaced = new Set<unknown>();
    for (const changes of this.#changes.values()) {
      for (const { before } of changes.values()) displaced.add(before);
    }
    const writes: [Container, string, unknown, boolean][] = [];
    for (const [target, changes] of this.#changes) {
      if (Array.isArray(target)) assertDense(target, changes);
      for (const [key, { isNew }] of changes) {
        if (Array.isArray(target) && !(Number(key) < target.length)) continue;
        writes.push([target, key, this.#stored(key, own(target, key), displaced), isNew]);
      }
    }
    this.#end();
    for (const [target, key, value, isNew] of writes) {
      if (isNew && !Array.isArray(target)) put(target, key, ABSENT);
      put(target, key, value);
    }
  }

  rollBack(): void {
    for (const [target, changes] of this.#changes) {
      for (const [key, { before }] of changes) put(target, key, before);
    }
    this.#end();
  }

  #end(): void {
    this.#changes.clear();
    this.#refusal ??= "the state can only be changed while apply runs";
  }

  #wrap(value: unknown): unknown {
    if (typeof value !== "object" || value === null) return value;
    let proxy = this.#proxies.get(value);
    if (proxy === undefined) {
      proxy = new Proxy(value as Container, this.#handler);
      this.#proxies.set(value, proxy);
      this.#targets.set(proxy, value);
    }
    return proxy;
  }

  #get(target: Container, key: string | symbol): unknown {
    const value = own(target, key);
    // A key from a command must not lead to `Object.prototype`.
    if (value === ABSENT && key === "__proto__") return undefined;
    if (value === ABSENT) return Reflect.get(Object.getPrototypeOf(target), key);
    // An assigned value keeps its identity until the commit.
    return this.#changes.get(target)?.has(key as string) === true ? value : this.#wrap(value);
  }

  #set(target: Container, key: string | symbol, value: unknown): true {
    if (this.#refusal !== undefined) throw new TypeError(this.#refusal);
    const isArray = Array.isArray(target);
    if (typeof key === "symbol" || (isArray && key !== "length" && !INDEX.test(key))) {
      throw new TypeError(`state: JSON cannot represent the field ${String(key)} here`);
    }
    if (isArray) this.#record(target, "length");
    if (isArray && key === "length") {
      for (let at = Number(value); at < target.length; at += 1) this.#record(target, String(at));
      target.length = value as number;
    } else {
      this.#record(target, key);
      define(target, key, value);
    }
    return true;
  }

  #record(target: Container, key: string): void {
    const changes = this.#changes.get(target) ?? new Map<string, Change>();
    this.#changes.set(target, changes);
    const now = own(target, key);
    const earlier = changes.get(key);
    if (earlier !== undefined && now !== ABSENT) return;
    changes.delete(key);
    changes.set(key, {
      before: earlier === undefined ? now : earlier.before,
      isNew: now === ABSENT,
    });
  }

  /**
   * Returns the value to store at the commit. An object that was removed from its old place in the
   * state is reused for its first new place. Any other value is copied.
   */
  #stored(key: string, value: unknown, displaced: Set<unknown>): unknown {
    if (value === ABSENT || value === undefined) return ABSENT;
    const target = this.#targets.get(value);
    if (target !== undefined && displaced.delete(target)) return target;
    try {
      return plainJsonValues.decode(plainJsonValues.encode(value));
    } catch (cause) {
      throw new TypeError(`state field ${JSON.stringify(key)}: ${reasonOf(cause)}`, { cause });
    }
  }
}

function own(target: object, key: string | symbol): unknown {
  return Object.hasOwn(target, key) ? Reflect.get(target, key) : ABSENT;
}

function define(target: Container, key: string, value: unknown): void {
  if (key !== "__proto__") target[key] = value;
  else {
    const field = { value, writable: true, enumerable: true, configurable: true };
    Object.defineProperty(target, key, field);
  }
}

function put(target: Container, key: string, value: unknown): void {
  if (value === ABSENT) Reflect.deleteProperty(target, key);
  else define(target, key, value);
}

function assertDense(array: readonly unknown[], changes: ReadonlyMap<string, Change>): void {
  const check = (at: number): void => {
    if (!(at < array.length) || (array[at] !== undefined && array[at] !== ABSENT)) return;
    throw new TypeError(`state: JSON cannot represent undefined at index ${at} of an array`);
  };
  for (const key of changes.keys()) check(Number(key));
  for (let at = Number(changes.get("length")?.before); at < array.length; at += 1) check(at);
}
