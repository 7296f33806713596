/**
 * The streaming reader of `titan import`, `titan batch` and `bitcask load`. It decodes the input to
 * text (`text.ts`), detects its format, and yields its entries. On the way it refuses losses, such
 * as by a key with two values, and collects warnings.
 */
import { CollectionGuard, type EntryLister } from "./collection-guard.js";
import { InputError, type Position } from "./input-error.js";
import { jsonEntries } from "./json-entries.js";
import { KeyMemory } from "./key-memory.js";
import { type ImportEntry, type ImportOptions, RecordDecoder } from "./records.js";
import { decodeText, peek } from "./text.js";

/** The store or cluster into which the entries go. */
export interface ImportTarget {
  readonly entries: EntryLister;
  /** Stores a collection's mark, without a default TTL. Omitted in a dry run. */
  put?(key: Buffer, value: Buffer): Promise<unknown>;
}

export const SIBLINGS_LOST =
  "only the newest sibling of each key is kept, except by an import into a quorum keyspace";

const MAX_LEADING_BLANKS = 64 * 1024;

/** Reads one input. Callers check the sizes of keys and values, since their limits differ. */
export class EntryReader {
  readonly #decoder: RecordDecoder;
  #collections: CollectionGuard | undefined;
  #lastKey: Buffer | undefined;
  #isTable = false;

  constructor(options: ImportOptions = {}) {
    this.#decoder = new RecordDecoder(options);
  }

  /** What has been skipped or assumed so far, one line for each kind. */
  get warnings(): string[] {
    return [...this.#decoder.warnings, ...(this.#collections?.warnings() ?? [])];
  }

  /** Whether the input so far has keys of a collection or a queue. */
  get hasCollectionKeys(): boolean {
    return this.#collections?.hasKeys === true;
  }

  /** The product whose export was recognized and decoded, if any. */
  get origin(): "etcd" | "consul" | undefined {
    return this.#decoder.origin;
  }

  /** Whether the input has turned out to be CSV or TSV, whose cells are all text. */
  get isTable(): boolean {
    return this.#isTable;
  }

  /** Adds a caller's warning about an entry to `warnings`. Its text must not depend on the entry. */
  warn(text: string, position: Position): void {
    this.#decoder.warn(text, position);
  }

  /** As `warn` if the user has accepted losses. @throws InputError otherwise */
  lose(text: string, position: Position): void {
    this.#decoder.lose(text, position);
  }

  /**
   * Yields the entries of `source`, which the caller then writes.
   * @param target where they go. The first key of a collection or queue that exists there is
   *   refused; see `collection-guard.ts`.
   * @throws InputError, or what `source` throws
   */
  async *read(
    source: AsyncIterable<Uint8Array>,
    target?: ImportTarget,
  ): AsyncGenerator<ImportEntry> {
    const { isBatch = false, bypassCollections = false } = this.#decoder.options;
    const collections =
      target && new CollectionGuard((range) => target.entries(range), bypassCollections);
    this.#collections = collections;
    using seen = new KeyMemory();
    const decoded = decodeText(source, this.#decoder.options.encoding);
    try {
      for await (const entry of await this.#open(decoded)) {
        this.#remember(entry, seen);
        const mark = await collections?.note(entry.key, entry.value);
        const refusal = collections?.refusal();
        if (refusal !== undefined) throw new InputError(refusal, entry);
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
    this.#isTable =
      format === undefined ? /^\s*[^\s[{]/.test(head.join("")) : /^[ct]sv$/.test(format);
    if (!this.#isTable) return jsonEntries(text, this.#decoder);
    // Loaded on demand, so that other commands start without the CSV parser.
    const { tableEntries } = await import("./table.js");
    return tableEntries(text, this.#decoder);
  }

  #remember(entry: ImportEntry, seen: KeyMemory): void {
    const { key } = entry;
    const decoder = this.#decoder;
    const previous = this.#lastKey;
    this.#lastKey = key;
    if (entry.isSibling === true) {
      if (previous?.equals(key) !== true) {
        const loss =
          "the sibling does not follow a line with its key, so it replaces the key's values";
        decoder.lose(loss, entry);
      } else if (decoder.options.handlesSiblings !== true) decoder.lose(SIBLINGS_LOST, entry);
    }
    const { isBatch, isPlain, ignoresRepeats } = decoder.options;
    if (isBatch === true || isPlain === true || ignoresRepeats === true) return;
    if (entry.isSibling === true) {
      // The key now has several values, which no later entry repeats.
      seen.add(key);
      return;
    }
    const expiry = `${entry.ttlMs ?? ""} ${entry.expiresAtMs ?? ""}`;
    if (seen.put(key, entry.value, expiry) !== "changed") return;
    if (decoder.keyName === "key") {
      decoder.lose("the key occurs earlier in the input, and only its last value is kept", entry);
    } else {
      decoder.lose("the key field is not unique, so only the last record of a key is kept", entry);
    }
  }
}
