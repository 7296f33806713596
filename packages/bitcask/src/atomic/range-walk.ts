/** Walks a range of the latest state in order, merging the index with the queued puts. */
import { toBytes } from "../bytes.js";
import type { CursorOptions } from "../keydir/key-cursor.js";
import { BOUND_NAMES, toRange } from "../read/scan.js";
import { fromKeyText, toKeyText } from "./key-text.js";
import type { FoundVersion, LatestState } from "./latest-state.js";
import type { TakeOptions } from "./requests.js";

export interface BoundedRange {
  readonly cursor: CursorOptions;
  /** Equal for ranges with the same bounds and direction. */
  readonly name: string;
  includes(keyText: string): boolean;
}

/** @throws TypeError when no bound is given: a forgotten one would empty the store */
export function toBoundedRange(options: TakeOptions | undefined, call: string): BoundedRange {
  if (!options || BOUND_NAMES.every((name) => options[name] === undefined)) {
    throw new TypeError(`${call} needs prefix, gt, gte, lt or lte; { prefix: "" } means all keys`);
  }
  const cursor = toRange(options) ?? { lt: "" };
  const bounds = BOUND_NAMES.map((name) => {
    const bound = cursor[name];
    return bound === undefined ? undefined : toKeyText(toBytes(bound, name));
  });
  const [gt = "", gte = "", lt, lte, prefix = ""] = bounds;
  return {
    cursor,
    name: JSON.stringify([bounds, cursor.reverse]),
    includes: (key) =>
      key.startsWith(prefix) &&
      key > gt &&
      key >= gte &&
      (lt === undefined || key < lt) &&
      (lte === undefined || key <= lte),
  };
}

/** A position in a range, from which later steps can go on. */
export class RangeWalk {
  readonly #state: LatestState;
  readonly range: BoundedRange;
  /** The last key that was passed. */
  #passed: string | undefined;
  /** Keys of queued puts that lie ahead, the nearest one last. */
  #queuedKeys: string[] = [];
  #generation = -1;

  constructor(state: LatestState, range: BoundedRange) {
    this.#state = state;
    this.range = range;
  }

  /** Whether no key can have appeared since the walk last moved. */
  get isCurrent(): boolean {
    return this.#generation === this.#state.queued.generation;
  }

  /**
   * The versions ahead, for use within one step. The version at which the loop is left does not
   * count as passed, so the next loop begins with it.
   */
  *ahead(): Generator<FoundVersion> {
    if (!this.isCurrent) this.#collectQueuedKeys();
    const cursor = this.#state.store.keydir.cursor(this.range.cursor);
    const nextStored = () => (cursor.next() ? toKeyText(cursor.key()) : undefined);
    try {
      if (this.#passed !== undefined) cursor.seek(fromKeyText(this.#passed));
      let stored = nextStored();
      for (;;) {
        const queued = this.#queuedKeys.at(-1);
        const key = queued !== undefined && !this.#precedes(stored, queued) ? queued : stored;
        if (key === undefined) return;
        const version = key === this.#passed ? undefined : this.#state.find(fromKeyText(key), key);
        if (version !== undefined) yield version;
        this.#passed = key;
        if (key === queued) this.#queuedKeys.pop();
        if (key === stored) stored = nextStored();
      }
    } finally {
      cursor.close();
    }
  }

  #collectQueuedKeys(): void {
    const { newest, generation } = this.#state.queued;
    const keys: string[] = [];
    for (const { keyText, isDelete } of newest.values()) {
      if (isDelete || !this.range.includes(keyText)) continue;
      if (this.#passed === undefined || this.#precedes(this.#passed, keyText)) keys.push(keyText);
    }
    this.#queuedKeys = keys.sort((a, b) => (this.#precedes(a, b) ? 1 : -1));
    this.#generation = generation;
  }

  #precedes(key: string | undefined, other: string): boolean {
    return key !== undefined && (this.range.cursor.reverse ? key > other : key < other);
  }
}
