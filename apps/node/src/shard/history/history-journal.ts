/**
 * Keeps a shard's latest changes on disk while a continuous backup follows it. The log does not show
 * what an expiry or a conditional write did, so without this a crash would leave a gap in the backup.
 *
 * A *chunk* has the changes of one write to the store, and is appended before that write. After a
 * crash with the store at revision 20, the chunks (5, 12] and (12, 20] give the history from 5 on.
 * A chunk (20, 26] is dropped, since the log applies those commands again.
 *
 * Chunks are not synced, and a failed append fails no write. Unless intact chunks end exactly at
 * the store's revision, the history is rebuilt from the log.
 */

import { crc32 } from "node:zlib";
import {
  type FileHandle,
  type FileSystem,
  readSmallFile,
  syncNames,
  unlinkIfPresent,
} from "@titan/platform";
import type { ResolvedShardOptions } from "../shard-options.js";
import { type ChangeHistory, ENCODED_HEADER_BYTES } from "../state/change-history.js";
import { lastMarkMsOf } from "../state/transaction-records.js";
import { JOURNALS } from "../store/shard-directory.js";
import type { StoreReader } from "../store/shard-store.js";
import { synced } from "../store/store-errors.js";
import { INDEX_BYTES, toHistoryFile } from "./earlier-history.js";

/** Journaling stops this long after a backup's last snapshot: twice the longest backup interval. */
const FOLLOWED_MS = 7_200_000;
const MIN_FILE_BYTES = 256 * 1024;
/** A chunk's length and CRC-32. */
const FRAME_BYTES = 8;
const PLACE = "history journal";

export class HistoryJournal {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #paths: readonly [older: string, newer: string];
  readonly #history: ChangeHistory;
  readonly #cipher: ResolvedShardOptions["cipher"];
  #file: FileHandle | undefined;
  #bytes = 0;
  /** The revision at which the last chunk ends. */
  #through: number | undefined;
  /** The latest file operation. The next one waits for it. */
  #appending: Promise<void> | undefined;

  constructor(
    fileSystem: FileSystem,
    directory: string,
    history: ChangeHistory,
    cipher: ResolvedShardOptions["cipher"],
  ) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#paths = [
      fileSystem.join(directory, JOURNALS[0]),
      fileSystem.join(directory, JOURNALS[1]),
    ];
    this.#history = history;
    this.#cipher = cipher;
  }

  /**
   * Truncates the journal to the store's revision.
   * @returns its contents in the format of a history file, or undefined if it does not reach that
   *   revision
   */
  async recover(revision: number): Promise<Uint8Array | undefined> {
    let parts: Buffer[] = [];
    let through: number | undefined;
    for (const path of this.#paths) {
      const bytes = await readSmallFile(this.#fileSystem, path).catch(() => undefined);
      for (const chunk of this.#chunksOf(bytes ?? Buffer.alloc(0))) {
        if (chunk.readDoubleLE(0) > revision) break;
        const changes = chunk.subarray(INDEX_BYTES);
        if (changes.readDoubleLE(1) === through) parts.push(changes.subarray(ENCODED_HEADER_BYTES));
        else parts = [changes];
        through = chunk.readDoubleLE(0);
      }
    }
    await this.#remove();
    // If the log has lost its end, later chunks describe commands that will never be applied.
    await synced(syncNames(this.#fileSystem, this.#directory), this.#directory);
    if (through !== revision) return undefined;
    const file = toHistoryFile(revision, Buffer.concat(parts));
    await this.#append(file, revision);
    return file;
  }

  /** Appends the changes up to `revision`. @returns undefined if there is nothing to wait for */
  record(store: StoreReader, revision: number, nowMs: number): Promise<void> | undefined {
    // The history is ahead while a snapshot replaces the store.
    if (this.#history.latest > revision) return undefined;
    try {
      const markMs = lastMarkMsOf(store);
      if (markMs === 0 || nowMs - markMs > FOLLOWED_MS) return this.clear();
      const options = { withReferences: true, after: this.#through ?? "recent" } as const;
      const changes = this.#history.encode((key) => store.getSync(key), options);
      return this.#append(toHistoryFile(revision, changes), revision);
    } catch {
      // The store reports its damage to the commands that need those records.
      return undefined;
    }
  }

  /** Removes the files. It never fails. */
  clear(): Promise<void> | undefined {
    if (this.#through === undefined) return undefined;
    this.#through = undefined;
    this.#appending = this.#appending?.then(() => this.#remove()).catch(() => {});
    return this.#appending;
  }

  /** Closes the journal, and keeps its files for the next start. It never fails. */
  close(): Promise<void> | undefined {
    return this.#appending?.then(() => this.#closeFile()).catch(() => {});
  }

  #append(chunk: Uint8Array, through: number): Promise<void> {
    this.#through = through;
    this.#appending = Promise.resolve(this.#appending)
      .then(() => this.#write(this.#cipher?.seal(chunk, PLACE) ?? chunk))
      // If the write fails, remove the journal. On a full disk, the store needs the space more.
      .catch(() => this.#remove().catch(() => {}));
    return this.#appending;
  }

  async #write(chunk: Uint8Array): Promise<void> {
    const [older, newer] = this.#paths;
    if (this.#bytes > Math.max(MIN_FILE_BYTES, this.#history.size.bytes / 2)) {
      await this.#closeFile();
      await this.#fileSystem.rename(newer, older);
    }
    const frame = Buffer.concat([Buffer.alloc(FRAME_BYTES), chunk]);
    frame.writeUInt32LE(chunk.length, 0);
    frame.writeUInt32LE(crc32(chunk), 4);
    this.#file ??= await this.#fileSystem.open(newer, "create-exclusive");
    await this.#file.write(frame, this.#bytes);
    this.#bytes += frame.length;
  }

  /**
   * Yields the chunks of a file, up to the first that is torn, damaged or encrypted differently.
   */
  *#chunksOf(bytes: Buffer): Generator<Buffer> {
    for (let at = 0; at + FRAME_BYTES < bytes.length;) {
      const end = at + FRAME_BYTES + bytes.readUInt32LE(at);
      const stored = bytes.subarray(at + FRAME_BYTES, end);
      if (stored.length === 0 || crc32(stored) !== bytes.readUInt32LE(at + 4)) return;
      const chunk = this.#cipher === undefined ? stored : this.#cipher.unseal(stored, PLACE);
      if (chunk === undefined) return;
      yield chunk;
      at = end;
    }
  }

  async #remove(): Promise<void> {
    await this.#closeFile();
    for (const path of this.#paths) await unlinkIfPresent(this.#fileSystem, path);
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    this.#bytes = 0;
    await file?.close();
  }
}
