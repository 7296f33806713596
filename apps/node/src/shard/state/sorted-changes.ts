/**
 * The buffered changes of a shard in key order, so that a scan finds those in its range by binary search.
 * A key's *name* is its string form (`toMapKey`), and names compare like their keys.
 */

import { countBefore } from "../../model/collections.js";
import { toMapKey } from "../../model/kv/keyspace.js";
import type { KeyRange, StoreChange } from "../store/shard-store.js";

/** Up to this many new names are inserted one by one. More are sorted together with the others. */
const MAX_INSERTED = 64;

export class SortedChanges {
  readonly #byName = new Map<string, StoreChange>();
  #sorted: string[] = [];
  /** The names that were added since the last search. */
  #added: string[] = [];

  constructor(changes: Iterable<StoreChange>) {
    for (const change of changes) this.set(change);
  }

  set(change: StoreChange): void {
    const name = toMapKey(change.key);
    if (!this.#byName.has(name)) this.#added.push(name);
    this.#byName.set(name, change);
  }

  delete(key: Uint8Array): void {
    const name = toMapKey(key);
    if (!this.#byName.delete(name)) return;
    this.#sortAdded();
    this.#sorted.splice(this.#countBelow(name), 1);
  }

  /** The changes in a range, in its direction. */
  within(range: KeyRange): StoreChange[] {
    this.#sortAdded();
    const bounds = [range.gt, range.gte, range.prefix, range.lt];
    const [gt = "", gte = "", prefix = "", lt] = bounds.map((key) => key && toMapKey(key));
    const sorted = this.#sorted;
    const start = countBefore(sorted, (name) => name <= gt || name < gte || name < prefix);
    const found: StoreChange[] = [];
    for (let at = start; at < sorted.length; at += 1) {
      const name = sorted[at] as string;
      if (!name.startsWith(prefix) || (lt !== undefined && name >= lt)) break;
      found.push(this.#byName.get(name) as StoreChange);
    }
    return range.reverse === true ? found.reverse() : found;
  }

  #sortAdded(): void {
    if (this.#added.length === 0) return;
    if (this.#added.length > MAX_INSERTED) this.#sorted = this.#sorted.concat(this.#added).sort();
    else for (const name of this.#added) this.#sorted.splice(this.#countBelow(name), 0, name);
    this.#added = [];
  }

  #countBelow(bound: string): number {
    return countBefore(this.#sorted, (name) => name < bound);
  }
}
