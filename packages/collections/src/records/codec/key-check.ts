/**
 * Refuses a record whose primary key the schema changes on reading. For example, `z.coerce.number()`
 * reads an older record's "7" as 7. Writing that record back with `put` would add a second record
 * instead of replacing the first.
 */
import { attempt, isSameJson, toJsonData } from "@titan/kv-common";
import { keyOf, type Layout } from "../../format/layout.js";
import { show } from "../../model/errors.js";

interface KeyWriter {
  /** The stored form of a key, if it has a codec. */
  toStored(key: unknown): unknown;
  /** The ID under which `put` would store a record. */
  idOf(record: unknown): string;
}

export class KeyCheck {
  readonly #layout: Layout;
  readonly #writer: KeyWriter;

  constructor(layout: Layout, writer: KeyWriter) {
    this.#layout = layout;
    this.#writer = writer;
  }

  keyIn(record: unknown): unknown {
    return attempt(() => this.#layout.keyField.valueIn(record));
  }

  /**
   * @param record the schema's output for the record `id`, whose stored primary key is `storedKey`
   * @throws TypeError if `put` would store `record` under another key
   */
  check(id: string, storedKey: unknown, record: unknown): void {
    const key = this.keyIn(record);
    if (isSameJson(key, storedKey)) return;
    if (attempt(() => toJsonData(this.#writer.toStored(key), "plain")) === storedKey) return;
    const writtenId = attempt(() => this.#writer.idOf(record)) ?? id;
    if (writtenId === id) return;
    throw new TypeError(
      `the schema changes its primary key to ${show(keyOf(writtenId))}, so a put() of what was read would add a second record. Let the schema return the key as it is stored, or open the collection without a schema and copy its records to a new collection`,
    );
  }
}
