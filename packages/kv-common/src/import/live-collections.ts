/**
 * Notices when an import, a restore or an operator writes into an existing collection, which
 * bypasses the indexes. docs/formats/collections.md describes the keys.
 *
 * The user is warned to call `rebuild()`, and the collection gets a *mark*: the empty key
 * `NAME#unverified`, which says that its indexes may not match its records.
 *
 * Jobs that an import or a restore writes into an existing queue (docs/formats/queue.md) get a
 * warning too. A job's key changes with each attempt, so an old key brings the job back.
 */
import { toLatin1 } from "../keys/key-span.js";

const COLLECTION_KEY = /^([^#]+)#(?:r#[ns]:|i#[^#]+\.\d+#|(definition)$)/;
const QUEUE_KEY = /^(([^#]+?)~queue(?:\{\2\})?)#(?:(format)$|job#\d{15}#|dead#[\da-f]{32}#)/;
const DEFINITION = "#definition";
/** The text that follows the collection's name in its other keys. */
const SECTIONS = ["#r#", "#i#", "#build#", "#marker#"];
const HASH = 0x23;
const MAX_CHECKED = 10_000;
const MAX_NAMED = 10;

/**
 * The suffix of the mark. Until `rebuild()` removes the mark, `count` checks index entries against
 * their records.
 */
const UNVERIFIED = "#unverified";

/** Lists at most one key of the target. */
type Lister = (range: { prefix: Buffer; limit: 1 }) => AsyncIterable<unknown>;

/**
 * A write that bypasses collections: one key that was stored or deleted, or a prefix whose keys
 * were stored or deleted.
 */
export type DirectWrite = { readonly key: Uint8Array | string } | { readonly prefix: Uint8Array };

export class LiveCollections {
  readonly #list: Lister;
  readonly #warnsIfUnsure: boolean;
  readonly #checked = new Set<string>();
  readonly #live: string[] = [];
  /** Whether each queue existed before its first key was written, by the root of its keys. */
  readonly #queueExisted = new Map<string, boolean>();
  readonly #liveQueues = new Set<string>();

  /** @param warnsIfUnsure whether `note` warns of a collection that it cannot look up */
  constructor(list: Lister, warnsIfUnsure: boolean = true) {
    this.#list = list;
    this.#warnsIfUnsure = warnsIfUnsure;
  }

  /**
   * Notes a key that is about to be written.
   * @returns the mark that the caller should store, if this is the first key of a collection that
   *   already has records
   */
  async note(key: Uint8Array, value?: Uint8Array): Promise<Buffer | undefined> {
    if (!key.includes(HASH)) return;
    const text = toLatin1(key);
    if (text.includes("~queue")) await this.#noteQueue(text);
    const [, name, definition] = COLLECTION_KEY.exec(text) ?? [];
    if (name === undefined || this.#checked.has(name) || this.#checked.size > MAX_CHECKED) return;
    if (definition && value && !toLatin1(value).startsWith('{"format":')) return;
    this.#checked.add(name);
    const hasRecords = await this.#has(name, "#r#");
    const exists = hasRecords === false ? await this.#has(name, DEFINITION) : hasRecords;
    if (!(exists ?? this.#warnsIfUnsure)) return;
    this.#live.push(keyOf(name).toString());
    return hasRecords ? keyOf(name, UNVERIFIED) : undefined;
  }

  /**
   * Marks the collections that `writes` have changed. Call it after the writes, so that a
   * collection that they have deleted gets no mark. It never rejects: if a mark cannot be stored,
   * the user still gets the warning.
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
      this.#live.push(keyOf(name).toString());
      if (hasDefinition === true) await put(keyOf(name, UNVERIFIED)).catch(() => undefined);
    }
  }

  warnings(where = ""): string[] {
    const collections = listNames(this.#live, this.#checked.size);
    const queues = listNames([...this.#liveQueues], this.#queueExisted.size);
    const warnings: string[] = [];
    if (this.#warnsIfUnsure ? collections !== "" : this.#live.length > 0) {
      warnings.push(
        `writing into an existing collection bypasses its indexes: afterwards, call rebuild() on ${collections}${where}`,
      );
    }
    if (this.#liveQueues.size > 0) {
      warnings.push(
        `writing into an existing queue can repeat finished jobs and duplicate waiting ones: ${queues}${where}; ` +
          "to leave queues out, restore or export each collection with --prefix 'NAME#'",
      );
    }
    return warnings;
  }

  async #noteQueue(key: string): Promise<void> {
    const [, root, name, format] = QUEUE_KEY.exec(key) ?? [];
    if (root === undefined || name === undefined) return;
    const existed = this.#queueExisted;
    if (!existed.has(root) && existed.size <= MAX_CHECKED) {
      existed.set(root, (await this.#has(root, "#")) === true);
    }
    if (format === undefined && existed.get(root)) this.#liveQueues.add(keyOf(name).toString());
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

/** @param checked how many names were looked up */
function listNames(all: readonly string[], checked: number): string {
  const names = all.slice(0, MAX_NAMED).map((name) => JSON.stringify(name));
  if (all.length > MAX_NAMED) names.push(`${all.length - MAX_NAMED} more`);
  if (checked > MAX_CHECKED) names.push("possibly others");
  return names.join(", ");
}

function keyOf(name: string, suffix: string = ""): Buffer {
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
