/**
 * Holds what an import must remember beyond its memory. SQLite creates the file only when its cache is
 * full, and the operating system removes it even after a crash. The import's target may be
 * encrypted, so callers store only digests and ciphertext, whose secret never leaves this process.
 */
import { Buffer } from "node:buffer";
import type { DatabaseSync, SQLInputValue, StatementSync } from "node:sqlite";
import { InputError } from "./input-error.js";

const CACHE_KIB = 32 * 1024;
/** 128 bits, so that no two keys of an input have the same digest. */
export const DIGEST_DIGITS = 32;
const CIPHER = "aes-256-ctr";
const IV_BYTES = 16;

/** Its constructor and queries throw an `InputError` if the database cannot be used. */
export class TemporaryDatabase implements Disposable {
  // Modules are loaded on demand, since most commands and inputs need none of them.
  readonly #crypto = process.getBuiltinModule("node:crypto");
  readonly #secret = this.#crypto.randomBytes(32);
  readonly #salt = this.#crypto.randomBytes(16).toString("base64");
  readonly #statements = new Map<string, StatementSync>();
  readonly #database: DatabaseSync;

  constructor(schema: string) {
    try {
      this.#database = openDatabase(schema);
    } catch (cause) {
      throw failure(cause);
    }
  }

  /** @returns the number of changed rows */
  run(sql: string, ...values: SQLInputValue[]): number {
    try {
      return Number(this.#prepared(sql).run(...values).changes);
    } catch (cause) {
      throw failure(cause);
    }
  }

  /** @returns the first row, if any */
  get(sql: string, ...values: SQLInputValue[]): Record<string, unknown> | undefined {
    try {
      return this.#prepared(sql).get(...values);
    } catch (cause) {
      throw failure(cause);
    }
  }

  /** @returns a salted digest in hexadecimal */
  digest(text: string): string {
    return this.#crypto.hash("sha256", this.#salt + text).slice(0, DIGEST_DIGITS);
  }

  encrypt(text: string): Uint8Array {
    const iv = this.#crypto.randomBytes(IV_BYTES);
    return Buffer.concat([iv, this.#crypto.createCipheriv(CIPHER, this.#secret, iv).update(text)]);
  }

  decrypt(bytes: Uint8Array): string {
    const iv = bytes.subarray(0, IV_BYTES);
    const decipher = this.#crypto.createDecipheriv(CIPHER, this.#secret, iv);
    return decipher.update(bytes.subarray(IV_BYTES)).toString();
  }

  [Symbol.dispose](): void {
    this.#database.close();
  }

  #prepared(sql: string): StatementSync {
    return this.#statements.getOrInsertComputed(sql, () => this.#database.prepare(sql));
  }
}

function openDatabase(schema: string): DatabaseSync {
  const sqlite = process.getBuiltinModule("node:sqlite");
  const open = (path: string): DatabaseSync => {
    const database = new sqlite.DatabaseSync(path);
    // Nothing is ever committed or rolled back.
    database.exec(`PRAGMA journal_mode = OFF; PRAGMA cache_size = -${CACHE_KIB}; BEGIN; ${schema}`);
    return database;
  };
  if (!("deno" in process.versions) || process.platform === "win32") return open("");
  // Deno needs a path to check its permissions. The open file outlives its name.
  const { mkdtempSync, rmSync } = process.getBuiltinModule("node:fs");
  const directory = mkdtempSync(`${process.getBuiltinModule("node:os").tmpdir()}/titan-import-`);
  try {
    return open(`${directory}/keys`);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function failure(cause: unknown): InputError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return new InputError(
    `the temporary file that finds repeats in a large input failed (${reason}); set TMPDIR to a writable directory with more room`,
    undefined,
    { cause },
  );
}
