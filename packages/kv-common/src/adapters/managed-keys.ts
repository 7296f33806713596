/**
 * Recognizes the keys of collections and queues, which are never an adapter's, whatever its prefix.
 * They have the form `ROOT#…`. Any program may use such a key, so only the definition that is stored
 * under the same root decides. docs/formats/collections.md and queue.md describe the keys.
 */
import { classifyError } from "../api/errors.js";
import { definedOwner, QUEUE_DEFINITION } from "../import/key-owners.js";
import { DEFINITION, keyOf } from "../import/live-collections.js";

export type ReadBytes = (key: Uint8Array) => Promise<Uint8Array | undefined>;

/** Serves one scan or one watch. */
export class ManagedKeys {
  readonly #read: ReadBytes;
  /** The roots found so far, in Latin-1. A watch still needs a root after its definition is gone. */
  readonly #roots = new Set<string>();
  /** The last root that had no definition. A scan meets all keys of a root in a row. */
  #lastUndefined: string | undefined;

  constructor(read: ReadBytes) {
    this.#read = read;
  }

  /** Whether `key` belongs to a collection or queue. */
  async has(key: Uint8Array | string): Promise<boolean> {
    const bytes = Buffer.from(key);
    const end = bytes.indexOf("#");
    if (end <= 0) return false;
    const root = bytes.toString("latin1", 0, end);
    if (this.#roots.has(root)) return true;
    // A watch sees a definition being stored, after which its root must be looked up again.
    const isDefinition = [DEFINITION, QUEUE_DEFINITION].includes(bytes.toString("latin1", end));
    if (root === this.#lastUndefined && !isDefinition) return false;
    if (await this.#isDefined(root)) this.#roots.add(root);
    else this.#lastUndefined = root;
    return this.#roots.has(root);
  }

  /** The ranges around the collections and queues found so far, if `has` got keys in their order. */
  gaps(): { gte?: Uint8Array; lt?: Uint8Array }[] {
    const gaps = [];
    let start = {};
    for (const root of this.#roots) {
      gaps.push({ ...start, lt: keyOf(root, "#") });
      // "$" is the character after "#".
      start = { gte: keyOf(root, "$") };
    }
    return [...gaps, start];
  }

  async #isDefined(root: string): Promise<boolean> {
    try {
      return (await definedOwner(this.#read, root)) !== undefined;
    } catch (error) {
      // The definition's key may be outside the user's grants.
      if (classifyError(error).kind === "denied") return false;
      throw error;
    }
  }
}
