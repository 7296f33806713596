/**
 * Manages a shard replica's directory (docs/formats/shard.md). The file `current` names the active
 * store. It is replaced atomically, so a restored state takes the old one's place in one step. Whatever
 * else a crash has left is removed when the directory is next opened.
 */

import { crc32 } from "node:zlib";
import {
  closeAfter,
  type FileSystem,
  readSmallFile,
  syncNames,
  unlinkIfPresent,
} from "@titan/platform";
import { DamagedDirectory, synced } from "./store-errors.js";

const CURRENT = "current";
const HISTORY = "history";
/** The older and the newer file of the history's journal. */
export const JOURNALS = ["journal.old", "journal"] as const;
const CLONE_NOTE = "clone";
const DIVERGENT = "divergent";
const MAX_NOTE_BYTES = 256;
const STORE = /^store-([1-9][0-9]*)$/u;
const CRC_BYTES = 4;
/** An upper bound on the size of the file `current`. */
const MAX_CURRENT_BYTES = 64;

export class ShardDirectory {
  readonly path: string;
  /** Whether the last opening found a journal. */
  hasJournal = false;
  readonly #fileSystem: FileSystem;
  #number = 0;
  #nextNumber = 1;

  constructor(fileSystem: FileSystem, path: string) {
    this.#fileSystem = fileSystem;
    this.path = path;
  }

  get store(): string {
    return this.#join(`store-${this.#number}`);
  }

  /** Makes the directory, or removes what a crash has left. @returns whether there is a store */
  async open(): Promise<boolean> {
    await this.#fileSystem.makeDirectory(this.path);
    const names = await this.#fileSystem.list(this.path);
    const numbers = names.map((name) => Number(STORE.exec(name)?.[1] ?? 0));
    this.#nextNumber = Math.max(this.#nextNumber, ...numbers.map((number) => number + 1));
    const bytes = await this.#read(CURRENT, MAX_CURRENT_BYTES);
    const number = bytes === undefined ? 0 : parseCurrent(bytes, this.path);
    this.#number = number;
    const keep = new Set([CURRENT, HISTORY, CLONE_NOTE, DIVERGENT, `store-${number}`]);
    if (number > 0) for (const name of JOURNALS) keep.add(name);
    this.hasJournal = JOURNALS.some((name) => names.includes(name));
    const leftovers = names.filter((name) => !keep.has(name));
    // Sync first. Otherwise a power cut could bring back an older `current` that names a removed
    // store.
    if (leftovers.length > 0) await synced(syncNames(this.#fileSystem, this.path), this.path);
    for (const name of leftovers) await removeTree(this.#fileSystem, this.#join(name));
    return number > 0;
  }

  /** The path of the current store, if there is one. Changes nothing. */
  async findStore(): Promise<string | undefined> {
    const bytes = await this.#read(CURRENT, MAX_CURRENT_BYTES);
    return bytes && this.#join(`store-${parseCurrent(bytes, this.path)}`);
  }

  async hasStore(): Promise<boolean> {
    return (await this.#fileSystem.stat(this.#join(CURRENT))) !== undefined;
  }

  /** Records the split for which the store was cloned. Call it before {@link ShardDirectory.take}. */
  async saveCloneNote(bytes: Uint8Array): Promise<void> {
    await this.#replace(CLONE_NOTE, bytes);
  }

  /**
   * Reads the note from `saveCloneNote`. It returns undefined if the note is missing or damaged.
   */
  async readCloneNote(): Promise<Uint8Array | undefined> {
    const bytes = await this.#read(CLONE_NOTE, MAX_NOTE_BYTES);
    return bytes && checked(bytes);
  }

  /** Makes {@link removeShardDirectory} keep the data, which may be the only copy of some writes. */
  async markDivergent(): Promise<void> {
    await this.#replace(DIVERGENT, new Uint8Array(0));
  }

  /** Creates the directory for a new store. It becomes the current store only with `take`. */
  async begin(): Promise<{ readonly number: number; readonly path: string }> {
    const number = this.#nextNumber;
    this.#nextNumber += 1;
    const path = this.#join(`store-${number}`);
    await this.#fileSystem.makeDirectory(path);
    return { number, path };
  }

  /** Makes a store the current one, durably. The store must be durable already. */
  async take(number: number): Promise<void> {
    await this.#replace(CURRENT, Buffer.from(String(number), "latin1"));
    this.#number = number;
  }

  /** Returns an unused path for a checkpoint of the store. */
  beginCheckpoint(): string {
    const number = this.#nextNumber;
    this.#nextNumber += 1;
    return this.#join(`checkpoint-${number}`);
  }

  /** Saves the watch history, which the next start loads. */
  async saveHistory(bytes: Uint8Array): Promise<void> {
    await this.#replace(HISTORY, bytes);
  }

  /** Returns and removes the saved history; undefined if there is none or it is damaged. */
  async takeHistory(maxBytes: number): Promise<Uint8Array | undefined> {
    const bytes = await this.#read(HISTORY, maxBytes);
    if ((await this.#fileSystem.stat(this.#join(HISTORY))) !== undefined) {
      await this.#fileSystem.unlink(this.#join(HISTORY));
    }
    return bytes === undefined ? undefined : checked(bytes);
  }

  remove(path: string): Promise<void> {
    return removeTree(this.#fileSystem, path);
  }

  #join(name: string): string {
    return this.#fileSystem.join(this.path, name);
  }

  /** Reads a file, or returns undefined if it is missing or larger than `maxBytes`. */
  async #read(name: string, maxBytes: number): Promise<Buffer | undefined> {
    const stat = await this.#fileSystem.stat(this.#join(name));
    if (stat === undefined || stat.size > maxBytes) return undefined;
    return readSmallFile(this.#fileSystem, this.#join(name));
  }

  async #replace(name: string, bytes: Uint8Array): Promise<void> {
    const head = Buffer.alloc(CRC_BYTES);
    head.writeUInt32LE(crc32(bytes));
    // This is `replaceFile` written out, so that a failed sync can be distinguished from a full
    // disk.
    const aside = this.#join(`${name}.new`);
    await unlinkIfPresent(this.#fileSystem, aside);
    const file = await this.#fileSystem.open(aside, "create-exclusive");
    await closeAfter(file, async () => {
      await file.write(Buffer.concat([head, bytes]), 0);
      await synced(file.sync(), aside);
    });
    await this.#fileSystem.rename(aside, this.#join(name));
    await synced(syncNames(this.#fileSystem, this.path), this.path);
  }
}

/**
 * Removes a shard replica's directory. A crash in the middle leaves one that opens as empty.
 * A divergent replica is renamed instead.
 * @throws what the file system throws
 */
export async function removeShardDirectory(fileSystem: FileSystem, path: string): Promise<void> {
  if ((await fileSystem.stat(path)) === undefined) return;
  if ((await fileSystem.stat(fileSystem.join(path, DIVERGENT))) !== undefined) {
    const kept = await unusedDivergentPath(fileSystem, path);
    for (const name of [HISTORY, ...JOURNALS])
      await unlinkIfPresent(fileSystem, fileSystem.join(path, name));
    await fileSystem.rename(path, kept);
    await synced(syncNames(fileSystem, fileSystem.join(path, "..")), path);
    return;
  }
  await unlinkIfPresent(fileSystem, fileSystem.join(path, CURRENT));
  // Sync even if the file was gone: an earlier attempt may have removed it, and then failed to sync.
  await synced(syncNames(fileSystem, path), path);
  await removeTree(fileSystem, path);
}

/**
 * Each kept replica may have the only copy of a write, so none is replaced. The disk bounds their
 * number, since a node that is short of space gets no further replicas.
 */
async function unusedDivergentPath(fileSystem: FileSystem, path: string): Promise<string> {
  let kept = `${path}.${DIVERGENT}`;
  for (let count = 2; (await fileSystem.stat(kept)) !== undefined; count += 1)
    kept = `${path}.${DIVERGENT}.${count}`;
  return kept;
}

/** The names of the directories in which {@link removeShardDirectory} has kept replicas. */
export async function listDivergent(fileSystem: FileSystem, shardsPath: string): Promise<string[]> {
  const names = await fileSystem.list(shardsPath);
  return names.filter((name) => /^\d+\.divergent(?:\.\d+)?$/u.test(name)).toSorted();
}

export async function removeTree(fileSystem: FileSystem, path: string): Promise<void> {
  const stat = await fileSystem.stat(path);
  if (stat === undefined) return;
  if (stat.kind !== "directory") {
    await fileSystem.unlink(path);
    return;
  }
  for (const name of await fileSystem.list(path)) {
    await removeTree(fileSystem, fileSystem.join(path, name));
  }
  await fileSystem.removeDirectory(path);
}

function parseCurrent(bytes: Buffer, path: string): number {
  const text = Buffer.from(checked(bytes) ?? []).toString("latin1");
  const number = /^[1-9][0-9]{0,14}$/u.test(text) ? Number(text) : 0;
  if (number > 0) return number;
  throw new DamagedDirectory(`the file ${CURRENT} in ${path} is damaged`);
}

/** Returns the content that follows the checksum, or undefined if the checksum does not match. */
function checked(bytes: Buffer): Uint8Array | undefined {
  if (bytes.length < CRC_BYTES) return undefined;
  const content = bytes.subarray(CRC_BYTES);
  return crc32(content) === bytes.readUInt32LE(0) ? content : undefined;
}
