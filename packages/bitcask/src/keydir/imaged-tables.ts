import type { HashIndex } from "./hash-index.js";
import type { KeyOrder } from "./key-order.js";
import type { RecordTable } from "./record-table.js";
import { renumber } from "./renumbering.js";
import type { TableReader, TableWriter } from "./table-image.js";
import type { VersionHistory } from "./version-history.js";

/**
 * A keydir's tables on their way into an image and out of it. What takes long goes in steps, each some
 * tenths of a millisecond to some milliseconds: the caller lets others have their turn in between.
 */
export class ImagedTables {
  readonly #records: RecordTable;
  /** The keydir's, or when they are about to be saved a smaller one. */
  #hash: HashIndex;
  readonly #order: KeyOrder | undefined;
  readonly #history: VersionHistory;

  constructor(tables: {
    readonly records: RecordTable;
    readonly hash: HashIndex;
    readonly order: KeyOrder | undefined;
    readonly history: VersionHistory;
  }) {
    this.#records = tables.records;
    this.#hash = tables.hash;
    this.#order = tables.order;
    this.#history = tables.history;
  }

  save(image: TableWriter): void {
    this.#records.save(image);
    this.#hash.save(image);
    this.#order?.save(image);
  }

  /** Their memory stays in the image until it is needed. @throws BitcaskError `BITCASK_INDEX_FULL` */
  restore(image: TableReader): void {
    this.#records.restore(image);
    this.#hash.restore(image);
    this.#order?.restore(image);
  }

  /** Puts fresh keys into their leaves now, which may read those from the image. */
  settle(): void {
    this.#order?.settle();
  }

  /** Reads what is still in the image that the tables were restored from, so that it may go. */
  *readRest(): Generator<void> {
    yield* this.#records.readRest();
    yield* this.#hash.readRest();
    if (this.#order !== undefined) yield* this.#order.readRest();
  }

  /**
   * Gets the tables ready to be saved: all of them read, without old versions, and in the order of keys for
   * the first scans to come. Gives up all snapshots. Until it is through, and after an error, the keydir
   * must not be used.
   */
  *prepare(): Generator<void> {
    yield* this.readRest();
    yield* this.#history.giveUpAll();
    if (this.#hash.isSparse) this.#hash = yield* this.#hash.compacted();
    const records = this.#records;
    const hash = this.#hash;
    const order = this.#order;
    if (order === undefined) return;
    yield* order.sortAll();
    yield* renumber({ records, hash, order });
  }
}
