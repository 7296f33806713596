import { TemporaryDatabase } from "./temporary-database.js";

/** About a million short entries. */
const MAX_BYTES = 128 * 1024 * 1024;
const ENTRY_OVERHEAD_BYTES = 64;
const SCHEMA = "CREATE TABLE entries (digest BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID";

/**
 * A map of any size. The first entries are kept in memory, and the others encrypted in a temporary
 * database. Its methods throw an `InputError` if that fails.
 */
export class TextMemory implements Disposable {
  readonly #first = new Map<string, string>();
  #freeBytes: number;
  #database: TemporaryDatabase | undefined;

  constructor(maxBytes: number = MAX_BYTES) {
    this.#freeBytes = maxBytes;
  }

  get(key: string): string | undefined {
    const value = this.#first.get(key);
    const database = this.#database;
    if (value !== undefined || database === undefined) return value;
    const digest = database.digest(key);
    const row = database.get("SELECT value FROM entries WHERE digest = unhex(?)", digest);
    return row && database.decrypt(row["value"] as Uint8Array);
  }

  set(key: string, value: string): void {
    this.#freeBytes -= key.length + value.length + ENTRY_OVERHEAD_BYTES;
    if (this.#freeBytes >= 0) {
      this.#first.set(key, value);
      return;
    }
    this.#first.delete(key);
    this.#database ??= new TemporaryDatabase(SCHEMA);
    const database = this.#database;
    const digest = database.digest(key);
    database.run("REPLACE INTO entries VALUES (unhex(?), ?)", digest, database.encrypt(value));
  }

  delete(key: string): void {
    if (this.#first.delete(key)) return;
    this.#database?.run("DELETE FROM entries WHERE digest = unhex(?)", this.#database.digest(key));
  }

  [Symbol.dispose](): void {
    this.#database?.[Symbol.dispose]();
  }
}
