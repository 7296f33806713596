/**
 * Notices when an import or a restore writes into a collection that its target already has, which
 * bypasses the indexes. docs/formats/collections.md describes the keys.
 */
import { toLatin1 } from "../key-span.js";

const COLLECTION_KEY = /^([^#]+)#(?:r#[ns]:|i#[^#]+\.\d+#|(definition)$)/;
const HASH = 0x23;
const MAX_CHECKED = 10_000;
const MAX_NAMED = 10;

/** While `rebuild()` has not removed this key, `count` checks index entries against their records. */
const UNVERIFIED = "#unverified";

/** Lists at most one key of the target. */
type Lister = (range: { prefix: Buffer; limit: 1 }) => AsyncIterable<unknown>;

export class LiveCollections {
  readonly #list: Lister;
  readonly #checked = new Set<string>();
  readonly #live: string[] = [];

  constructor(list: Lister) {
    this.#list = list;
  }

  /**
   * Call it for each key before that is written.
   * @returns once for each collection that has records, the key that marks it as unverified
   */
  async note(key: Uint8Array, value?: Uint8Array): Promise<Buffer | undefined> {
    const match = key.includes(HASH) ? COLLECTION_KEY.exec(toLatin1(key)) : null;
    const [, name, definition] = match ?? [];
    if (name === undefined || this.#checked.has(name) || this.#checked.size > MAX_CHECKED) return;
    if (definition && value && !toLatin1(value).startsWith('{"format":')) return;
    this.#checked.add(name);
    const keyOf = (suffix: string): Buffer => Buffer.from(name + suffix, "latin1");
    // A caller who may only write cannot tell, and gets the warning.
    const has = (suffix: string) => this.#has(keyOf(suffix)).catch(() => undefined);
    const hasRecords = await has("#r#");
    if (hasRecords === false && (await has("#definition")) === false) return;
    this.#live.push(keyOf("").toString());
    return hasRecords ? keyOf(UNVERIFIED) : undefined;
  }

  warnings(where = ""): string[] {
    const names = this.#live.slice(0, MAX_NAMED).map((name) => JSON.stringify(name));
    if (this.#live.length > MAX_NAMED) names.push(`${this.#live.length - MAX_NAMED} more`);
    if (this.#checked.size > MAX_CHECKED) names.push("possibly others");
    if (names.length === 0) return [];
    return [
      `writing into an existing collection bypasses its indexes: afterwards, call rebuild() on ${names.join(", ")}${where}`,
    ];
  }

  async #has(prefix: Buffer): Promise<boolean> {
    for await (const _ of this.#list({ prefix, limit: 1 })) return true;
    return false;
  }
}
