import { toLatin1 } from "../keys/key-span.js";
import { DIGEST_DIGITS, TemporaryDatabase } from "./temporary-database.js";

/** About 150,000 short keys. */
const MAX_BYTES = 16 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 64;
const RUN_DIGESTS = 4096;

/** How a key compares with its last occurrence. */
type Occurrence = "new" | "same" | "changed";

/**
 * A set of any number of keys, each with a digest of its last value if it has one. The first are kept in
 * memory, and digests of the others in a temporary database. Its methods throw an `InputError` if that fails.
 */
export class KeyMemory implements Disposable {
  readonly #first = new Map<string, string>();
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
    return this.#note(key, "") === "new";
  }

  /** @param label what else tells two values apart, such as their expiry */
  put(key: Uint8Array, value: Uint8Array | string, label = ""): Occurrence {
    return this.#note(
      key,
      label + process.getBuiltinModule("node:crypto").hash("sha256", value, "binary"),
    );
  }

  has(key: Uint8Array): boolean {
    const text = toLatin1(key);
    if (text > this.#greatest || this.#isLongest(text)) return false;
    return this.#first.has(text) || this.#further?.has(text) === true;
  }

  [Symbol.dispose](): void {
    this.#further?.[Symbol.dispose]();
  }

  #note(key: Uint8Array, content: string): Occurrence {
    const text = toLatin1(key);
    const isLast = this.#noteOrder(text);
    const earlier = isLast ? undefined : this.#first.get(text);
    if (earlier !== undefined) {
      this.#first.set(text, content);
      return earlier === content ? "same" : "changed";
    }
    this.#freeBytes -= text.length + content.length + KEY_OVERHEAD_BYTES;
    if (this.#freeBytes >= 0) {
      this.#first.set(text, content);
      return "new";
    }
    this.#further ??= new DigestSet();
    if (!isLast) return this.#further.put(text, content);
    this.#further.addNew(text, content);
    return "new";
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

/** The columns of a *row*, which is the digest of a key, followed by that of its content if it has any. */
const columnsOf = (row: string): string =>
  `unhex(substr(${row}, 1, ${DIGEST_DIGITS})), unhex(substr(${row}, ${DIGEST_DIGITS + 1}))`;
const INSERT = `INSERT OR IGNORE INTO digests SELECT ${columnsOf("row")} FROM (SELECT ? AS row)`;
const INSERT_RUNS = `INSERT OR IGNORE INTO digests SELECT ${columnsOf("value")} FROM runs, json_each(runs.list)`;
const CHANGE = `UPDATE digests SET content = new FROM (SELECT unhex(?) AS new)
  WHERE digest = unhex(?) AND content != new`;

/**
 * Digests of keys that are known to be new are only appended, in *runs*. They are indexed at the next
 * search, which an input in key order never needs.
 */
class DigestSet implements Disposable {
  readonly #database = new TemporaryDatabase(
    "CREATE TABLE digests (digest BLOB PRIMARY KEY, content BLOB) WITHOUT ROWID; CREATE TABLE runs (list TEXT)",
  );
  #run: string[] = [];
  #hasStoredRuns = false;

  addNew(key: string, content: string): void {
    if (this.#run.push(this.#rowOf(key, content)) < RUN_DIGESTS) return;
    this.#database.run("INSERT INTO runs VALUES (?)", JSON.stringify(this.#run));
    this.#run = [];
    this.#hasStoredRuns = true;
  }

  put(key: string, content: string): Occurrence {
    this.#indexRuns();
    const row = this.#rowOf(key, content);
    if (this.#database.run(INSERT, row) > 0) return "new";
    const changed = this.#database.run(
      CHANGE,
      row.slice(DIGEST_DIGITS),
      row.slice(0, DIGEST_DIGITS),
    );
    return changed > 0 ? "changed" : "same";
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

  #rowOf(key: string, content: string): string {
    const digest = this.#database.digest(key);
    return content === "" ? digest : digest + this.#database.digest(digest + content);
  }

  #indexRuns(): void {
    while (this.#run.length > 0) this.#database.run(INSERT, this.#run.pop() as string);
    if (!this.#hasStoredRuns) return;
    this.#database.run(INSERT_RUNS);
    this.#database.run("DELETE FROM runs");
    this.#hasStoredRuns = false;
  }
}
