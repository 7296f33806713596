/**
 * Warns if the schema changes a stored primary key on reading. For example, `z.coerce.number()`
 * reads an older record's "7" as 7. Writing that record back with `put` would add a second record
 * instead of replacing the first.
 */
import { attempt } from "@titan/kv-common";
import { keyOf, type Layout } from "../../format/layout.js";
import { show } from "../../model/errors.js";
import { toJsonData } from "./json-data.js";

/**
 * Encoding a record is slow, so the check stops after encoding this many records without finding a
 * changed key.
 */
const MAX_TRIALS = 100;

interface KeyWriter {
  /** The stored form of a key, if it has a codec. */
  toStored(key: unknown): unknown;
  /** The ID under which `put` would store a record. */
  idOf(record: unknown): string;
}

export class KeyCheck {
  readonly #layout: Layout;
  readonly #writer: KeyWriter;
  readonly #warn: (message: string) => void;
  #trialsLeft = MAX_TRIALS;

  constructor(layout: Layout, writer: KeyWriter, warn: (message: string) => void) {
    this.#layout = layout;
    this.#writer = writer;
    this.#warn = warn;
  }

  keyIn(record: unknown): unknown {
    return attempt(() => this.#layout.keyField.valueIn(record));
  }

  /**
   * @param record the schema's output for the record `id`, whose stored primary key is `storedKey`
   */
  check(id: string, storedKey: unknown, record: unknown): void {
    const key = this.keyIn(record);
    if (key === storedKey || this.#trialsLeft === 0) return;
    if (attempt(() => toJsonData(this.#writer.toStored(key))) === storedKey) return;
    this.#trialsLeft -= 1;
    const writtenId = attempt(() => this.#writer.idOf(record)) ?? id;
    if (writtenId === id) return;
    this.#trialsLeft = 0;
    this.#warn(
      `the schema changes the primary key of ${this.#layout.describe(id)} to ${show(keyOf(writtenId))}, so a put() of what was read adds a second record. Let the schema return the key as it is stored, or copy the records to a new collection`,
    );
  }
}
