/**
 * Per-process state about collections. A server may open a collection for each request, so the flag
 * for something that should happen only once, such as a warning, cannot be kept in the collection
 * object.
 */

const MAX_NAMES = 10_000;

/**
 * Holds one value for each combination of a store or client, a name, and an optional owner such as
 * a schema. A value is created on first use, and is released together with its store or owner.
 */
export class Memory<Value> {
  readonly #byOwner = new WeakMap<object, WeakMap<object, Map<string, Value>>>();
  readonly #create: () => Value;

  constructor(create: () => Value) {
    this.#create = create;
  }

  of(db: object, name: string, owner: object = db): Value {
    const byDb = this.#byOwner.get(owner) ?? new WeakMap<object, Map<string, Value>>();
    const byName = byDb.get(db) ?? new Map<string, Value>();
    const known = byName.get(name);
    if (known !== undefined) return known;
    if (byName.size === MAX_NAMES) byName.delete(byName.keys().next().value as string);
    const value = this.#create();
    this.#byOwner.set(owner, byDb.set(db, byName.set(name, value)));
    return value;
  }
}
