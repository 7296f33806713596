/**
 * Notices when an operator writes into an existing collection, which bypasses the indexes.
 * docs/formats/collections.md describes the keys.
 *
 * The user is warned to call `rebuild()`, and the collection gets a *mark*: the empty key
 * `NAME#unverified`, which says that its indexes may not match its records.
 */
import { toLatin1 } from "../keys/key-span.js";

export const DEFINITION = "#definition";
/** The text that follows the collection's name in its other keys. */
const SECTIONS = ["#r#", "#i#", "#build#", "#marker#"];
const MAX_NAMED = 10;

/**
 * The suffix of the mark. Until `rebuild()` removes the mark, `count` checks index entries against
 * their records.
 */
export const UNVERIFIED = "#unverified";

/** Lists at most one key of the target. */
type Lister = (range: { prefix: Buffer; limit: 1 }) => AsyncIterable<unknown>;

/**
 * A write that bypasses collections: one key that was stored or deleted, or a prefix whose keys
 * were stored or deleted.
 */
export type DirectWrite = { readonly key: Uint8Array | string } | { readonly prefix: Uint8Array };

export class LiveCollections {
  readonly #list: Lister;
  readonly #live: string[] = [];

  constructor(list: Lister) {
    this.#list = list;
  }

  /**
   * Marks the collections that `writes` have changed. Call it after the writes, so that a
   * collection that they have deleted gets no mark. It never rejects: if a mark cannot be stored,
   * the user still gets the warning.
   * @param put stores a mark, without the keyspace's default TTL
   * @param removeIfEmpty removes the mark of a deleted collection. It must leave a key with a value
   *   alone, since that belongs to the application.
   */
  async markWritten(
    writes: readonly DirectWrite[],
    put: (mark: Buffer) => Promise<unknown>,
    removeIfEmpty: (mark: Buffer) => Promise<unknown>,
  ): Promise<void> {
    for (const [name, includesDefinition] of collectionsIn(writes)) {
      const hasDefinition = await this.#has(name, DEFINITION);
      if (hasDefinition === false && (await this.#hasOnlyMark(name)))
        await removeIfEmpty(keyOf(name, UNVERIFIED)).catch(() => undefined);
      // Any program may use a key that looks like a collection's, so another key has to confirm
      // that the collection exists.
      const exists = includesDefinition ? await this.#has(name, "#r#") : hasDefinition;
      if (exists === false) continue;
      this.#live.push(name);
      if (hasDefinition === true) await put(keyOf(name, UNVERIFIED)).catch(() => undefined);
    }
  }

  warnings(): string[] {
    return this.#live.length === 0 ? [] : [rebuildWarning(this.#live)];
  }

  async #hasOnlyMark(name: string): Promise<boolean> {
    if (!(await this.#has(name, UNVERIFIED))) return false;
    return (await this.#has(name, "#r#")) === false && (await this.#has(name, "#i#")) === false;
  }

  /**
   * Whether some key begins with `name + suffix`. The result is `undefined` if the listing fails,
   * as for a user who may only write.
   */
  async #has(name: string, suffix: string): Promise<boolean | undefined> {
    try {
      for await (const _ of this.#list({ prefix: keyOf(name, suffix), limit: 1 })) return true;
      return false;
    } catch {
      return undefined;
    }
  }
}

export function rebuildWarning(names: readonly string[]): string {
  return `writing into an existing collection bypasses its indexes: afterwards, call rebuild() on ${listNames(names)}`;
}

/** @param all names in Latin-1, one character for each byte */
export function listNames(all: readonly string[]): string {
  const names = all.slice(0, MAX_NAMED).map((name) => JSON.stringify(keyOf(name).toString()));
  if (all.length > MAX_NAMED) names.push(`${all.length - MAX_NAMED} more`);
  return names.join(", ");
}

export function keyOf(name: string, suffix: string = ""): Buffer {
  return Buffer.from(name + suffix, "latin1");
}

/**
 * Returns the names of the collections that `writes` may change. Each maps to whether the writes
 * include that collection's definition.
 */
function collectionsIn(writes: readonly DirectWrite[]): Map<string, boolean> {
  const names = new Map<string, boolean>();
  for (const write of writes) {
    const isPrefix = "prefix" in write;
    const text = toLatin1(Buffer.from(isPrefix ? write.prefix : write.key));
    const [, name, rest = ""] = /^([^#]+)(#.+)$/s.exec(text) ?? [];
    if (name === undefined) continue;
    const covers = (part: string): boolean => (isPrefix ? part.startsWith(rest) : part === rest);
    if (covers(DEFINITION)) names.set(name, true);
    else if (SECTIONS.some((section) => rest.startsWith(section) || covers(section)))
      names.set(name, names.get(name) ?? false);
  }
  return names;
}
