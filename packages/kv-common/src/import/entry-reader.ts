/**
 * The streaming reader of `titan import`, `titan batch` and `bitcask load`. It decodes the input to
 * text (`text.ts`), detects its format, and yields its entries. On the way it collects warnings, such
 * as for duplicate keys.
 */
import { jsonEntries } from "./json-entries.js";
import { KeyMemory } from "./key-memory.js";
import { LiveCollections } from "./live-collections.js";
import { type ImportEntry, type ImportOptions, RecordDecoder } from "./records.js";
import { decodeText, peek } from "./text.js";

/** The store or cluster into which the entries go. */
interface Target {
  keys(range: { prefix: Buffer; limit: 1 }): AsyncIterable<unknown>;
  /** Omitted in a dry run. */
  put?(key: Buffer, value: Buffer): Promise<unknown>;
}

const MAX_LEADING_BLANKS = 64 * 1024;

/** Reads one input. Callers check the sizes of keys and values, since their limits differ. */
export class EntryReader {
  readonly #decoder: RecordDecoder;
  readonly #seen = new KeyMemory();
  #collections: LiveCollections | undefined;
  #lastKey: Buffer | undefined;

  constructor(options: ImportOptions = {}) {
    this.#decoder = new RecordDecoder(options);
  }

  /** What has been skipped or assumed so far, one line for each kind. */
  get warnings(): string[] {
    return [...this.#decoder.warnings, ...(this.#collections?.warnings() ?? [])];
  }

  /** The product whose export was recognized and decoded, if any. */
  get origin(): "etcd" | "consul" | undefined {
    return this.#decoder.origin;
  }

  /**
   * Yields the entries of `source`, which the caller then writes.
   * @param target where they go. Before an entry overwrites part of a collection there, the
   *   collection is marked as unverified; see `live-collections.ts`.
   * @throws InputError, or what `source` throws
   */
  async *read(source: AsyncIterable<Uint8Array>, target?: Target): AsyncGenerator<ImportEntry> {
    const isBatch = this.#decoder.options.isBatch === true;
    const isWriting = target?.put !== undefined;
    const collections = target && new LiveCollections((range) => target.keys(range), isWriting);
    this.#collections = collections;
    const decoded = decodeText(source, this.#decoder.options.encoding);
    try {
      for await (const entry of await this.#open(decoded)) {
        if (!isBatch) this.#remember(entry);
        const mark = await collections?.note(entry.key, entry.value);
        // A failure to store the mark is ignored. The user still gets the warning, and if the
        // failure lasts, the write of the entry itself reports it.
        if (mark !== undefined) await target?.put?.(mark, Buffer.alloc(0)).catch(() => undefined);
        yield entry;
      }
    } finally {
      await decoded.return(undefined);
    }
    if (!isBatch && this.#lastKey === undefined) this.#decoder.warn("the input has no entries");
  }

  async #open(decoded: AsyncIterable<string>): Promise<AsyncIterable<ImportEntry>> {
    let length = 0;
    const [head, text] = await peek(
      decoded,
      (chunk) => /\S/.test(chunk) || (length += chunk.length) > MAX_LEADING_BLANKS,
    );
    const { format } = this.#decoder.options;
    const isTable =
      format === undefined ? /^\s*[^\s[{]/.test(head.join("")) : /^[ct]sv$/.test(format);
    if (!isTable) return jsonEntries(text, this.#decoder);
    // Loaded on demand, so that other commands start without the CSV parser.
    const { tableEntries } = await import("./table.js");
    return tableEntries(text, this.#decoder);
  }

  #remember(entry: ImportEntry): void {
    const { key } = entry;
    const isSibling = entry.isSibling === true && this.#lastKey?.equals(key) === true;
    this.#lastKey = key;
    if (entry.isSibling === true && !isSibling) {
      this.#decoder.warn(
        "the sibling does not follow a line with its key, so it replaces the key's values",
        entry,
      );
    }
    if (isSibling && this.#decoder.options.handlesSiblings === true) return;
    if (this.#seen.has(key)) {
      this.#decoder.warn("the key occurs earlier in the input; the last value is kept", entry);
    } else this.#seen.add(key);
  }
}
