/**
 * The streaming reader of `titan import`, `titan batch` and `bitcask load`. It decodes the input to
 * text (`text.ts`), detects its format, and yields its entries. On the way it collects warnings, such
 * as for duplicate keys.
 */
import { isExport, mayBeExport, SAMPLE_LENGTH } from "./export-detection.js";
import { InputError, type Position } from "./input-error.js";
import { jsonEntries } from "./json-entries.js";
import { LiveCollections } from "./live-collections.js";
import { type ImportEntry, type ImportOptions, RecordDecoder } from "./records.js";
import { decodeText, peek } from "./text.js";

/** Reads an input that is not JSON. */
type TableReader = (
  text: AsyncIterable<string>,
  decoder: RecordDecoder,
) => AsyncIterable<ImportEntry>;

/** The store or cluster into which the entries go. */
interface Target {
  keys(range: { prefix: Buffer; limit: 1 }): AsyncIterable<unknown>;
  /** Omitted in a dry run. */
  put?(key: Buffer, value: Buffer): Promise<unknown>;
}

const MAX_LEADING_BLANKS = 64 * 1024;
/** Memory for the keys that are remembered to report duplicates, and the overhead of each. */
const SEEN_BYTES = 16 * 1024 * 1024;
const SEEN_OVERHEAD_BYTES = 64;

/**
 * Returns the last line that is completely read once the entry at this position has been read. An
 * entry of a JSON array or object may share its line with the next entry, so that line does not
 * count.
 */
export function lastCompleteLine({ line, item }: Position): number {
  return item === undefined ? line : line - 1;
}

/** Reads one input. Callers check the sizes of keys and values, since their limits differ. */
export class EntryReader {
  readonly #decoder: RecordDecoder;
  readonly #readTable: TableReader | undefined;
  readonly #seen = new Set<string>();
  #collections: LiveCollections | undefined;
  #seenBytes = 0;
  #lastKey: string | undefined;

  constructor(options: ImportOptions = {}, readTable?: TableReader) {
    this.#decoder = new RecordDecoder(options);
    this.#readTable = readTable;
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
    if (isBatch) return;
    if (this.#seenBytes === 0) this.#decoder.warn("the input has no entries");
    const keys = [...this.#seen];
    const isBase64 = (key: string): boolean => key.length % 4 === 0 && /^[\w+/]+=?=?$/.test(key);
    if (
      keys.every(isBase64) &&
      keys.some((key) => key.endsWith("=")) &&
      !this.#decoder.hasTextStrings
    ) {
      this.#decoder.warn("the keys look like base64 and are taken as text; --base64 decodes them");
    }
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
    if (!isTable) return jsonEntries(await this.#detectExport(text), this.#decoder);
    if (this.#readTable !== undefined) return this.#readTable(text, this.#decoder);
    throw new InputError(
      "not JSON: expected JSON lines, an array, an object, or an export of etcd (-w json) or " +
        "Consul; only titan import reads CSV and TSV",
      { line: 1 },
    );
  }

  async #detectExport(source: AsyncIterable<string>): Promise<AsyncIterable<string>> {
    const { options } = this.#decoder;
    if (!mayBeExport(options)) return source;
    let length = 0;
    const [head, text] = await peek(source, (chunk) => (length += chunk.length) >= SAMPLE_LENGTH);
    this.#decoder.hasTextStrings = isExport(head.join(""), options);
    return text;
  }

  #remember(entry: ImportEntry): void {
    const key = entry.key.toString("latin1", 0, SEEN_BYTES);
    const isSibling = entry.isSibling === true && key === this.#lastKey;
    this.#lastKey = key;
    if (entry.isSibling === true && !isSibling) {
      this.#decoder.warn(
        "the sibling does not follow a line with its key, so it replaces the key's values",
        entry,
      );
    }
    if (isSibling && this.#decoder.options.handlesSiblings === true) return;
    const { length } = key;
    if (this.#seen.has(key)) {
      this.#decoder.warn("the key occurs earlier in the input; the last value is kept", entry);
    } else if ((this.#seenBytes += length + SEEN_OVERHEAD_BYTES) <= SEEN_BYTES) this.#seen.add(key);
  }
}
