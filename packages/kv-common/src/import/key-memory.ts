import { toLatin1 } from "../keys/key-span.js";
import { TemporaryDatabase } from "./temporary-database.js";

/** About 200,000 short keys. */
const MAX_BYTES = 16 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 64;
const RUN_DIGESTS = 4096;

/**
 * A set of any number of keys. The first are kept in memory, and digests of the others in a
 * temporary database. Its methods throw an `InputError` if that fails.
 */
export class KeyMemory implements Disposable {
  readonly #first = new Set<string>();
  #freeBytes: number;
  #further: DigestSet | undefined;
  /** The last key in byte order, as exports have it. */
  #greatest = "";
  /** The last key in order of length and then bytes, as numbered keys have it. */
  #longest = "";

  constructor(maxBytes: number = MAX_BYTES) {
    this.#freeBytes = maxBytes;
  }

  /** @returns whether the key is new */
  add(key: Uint8Array): boolean {
    const text = toLatin1(key);
    const isLast = this.#noteOrder(text);
    if (!isLast && this.#first.has(text)) return false;
    this.#freeBytes -= text.length + KEY_OVERHEAD_BYTES;
    if (this.#freeBytes >= 0) {
      this.#first.add(text);
      return true;
    }
    this.#further ??= new DigestSet();
    if (!isLast) return this.#further.add(text);
    this.#further.addNew(text);
    return true;
  }

  has(key: Uint8Array): boolean {
    const text = toLatin1(key);
    if (text > this.#greatest || this.#isLongest(text)) return false;
    return this.#first.has(text) || this.#further?.has(text) === true;
  }

  [Symbol.dispose](): void {
    this.#further?.[Symbol.dispose]();
  }

  /** @returns whether the key follows all earlier ones in either order, which proves it new */
  #noteOrder(text: string): boolean {
    const isGreatest = text > this.#greatest;
    const isLongest = this.#isLongest(text);
    if (isGreatest) this.#greatest = text;
    if (isLongest) this.#longest = text;
    return isGreatest || isLongest;
  }

  #isLongest(text: string): boolean {
    const longest = this.#longest;
    return text.length === longest.length ? text > longest : text.length > longest.length;
  }
}

/**
 * Digests of keys that are known to be new are only appended, in *runs*. They are indexed at the next
 * search, which an input in key order never needs.
 */
class DigestSet implements Disposable {
  readonly #database = new TemporaryDatabase(
    "CREATE TABLE digests (digest BLOB PRIMARY KEY) WITHOUT ROWID; CREATE TABLE runs (list TEXT)",
  );
  #run: string[] = [];
  #hasStoredRuns = false;

  addNew(key: string): void {
    if (this.#run.push(this.#database.digest(key)) < RUN_DIGESTS) return;
    this.#database.run("INSERT INTO runs VALUES (?)", JSON.stringify(this.#run));
    this.#run = [];
    this.#hasStoredRuns = true;
  }

  /** @returns whether the key is new */
  add(key: string): boolean {
    this.#indexRuns();
    return this.#insert(this.#database.digest(key));
  }

  has(key: string): boolean {
    this.#indexRuns();
    const digest = this.#database.digest(key);
    const row = this.#database.get("SELECT 1 FROM digests WHERE digest = unhex(?)", digest);
    return row !== undefined;
  }

  [Symbol.dispose](): void {
    this.#database[Symbol.dispose]();
  }

  #insert(digest: string): boolean {
    return this.#database.run("INSERT OR IGNORE INTO digests VALUES (unhex(?))", digest) > 0;
  }

  #indexRuns(): void {
    while (this.#run.length > 0) this.#insert(this.#run.pop() as string);
    if (!this.#hasStoredRuns) return;
    this.#database.run(
      "INSERT OR IGNORE INTO digests SELECT unhex(value) FROM runs, json_each(runs.list)",
    );
    this.#database.run("DELETE FROM runs");
    this.#hasStoredRuns = false;
  }
}
