/**
 * Sends a shard's state to another replica: the files of a frozen store, and the change history.
 *
 *     head      "TSHD", version 1
 *     section   kind (1 byte), name's length (1), name, content's length (8), content, CRC-32
 *
 * A snapshot without its end section has been cut short. Names are checked, so that none leads out
 * of its directory.
 */

import { crc32 } from "node:zlib";
import { closeAfter, type FileSystem, syncNames } from "@titan/platform";
import { removeTree } from "./shard-directory.js";
import type { ShardStore } from "./shard-store.js";
import { synced } from "./store-errors.js";

const MAGIC = Buffer.from("TSHD\u0001", "latin1");
const END = 0;
const FILE = 1;
const HISTORY = 2;
const CHUNK_BYTES = 256 * 1024;
const CRC_BYTES = 4;
const NAME = /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,127}$/u;
/** The history is held in memory and so is bounded; files are not. */
const MAX_HISTORY_BYTES = 1024 * 1024 * 1024;

/**
 * Yields a frozen store and its history as chunks. `directory` must exist until they have all been
 * read.
 */
async function* writeSnapshot(
  fileSystem: FileSystem,
  directory: string,
  history: Uint8Array,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield MAGIC;
  yield* section(HISTORY, history);
  for (const name of [...(await fileSystem.list(directory))].sort()) {
    const path = fileSystem.join(directory, name);
    const handle = await fileSystem.open(path, "read");
    try {
      const size = await handle.size();
      const head = headOf(FILE, name, size);
      let crc = crc32(head);
      yield head;
      for (let at = 0; at < size;) {
        const chunk = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, size - at));
        const count = await handle.read(chunk, at);
        if (count === 0) throw new Error(`${path} was truncated while being read`);
        const read = chunk.subarray(0, count);
        crc = crc32(read, crc);
        yield read;
        at += count;
      }
      yield crcBytes(crc);
    } finally {
      // The file was only read, so a failure to close it loses nothing.
      await handle.close().catch(() => undefined);
    }
  }
  yield* section(END, new Uint8Array(0));
}

/**
 * Writes the files of a snapshot into `directory`, which is empty, and makes them durable.
 * @returns the history's bytes
 * @throws DamagedSnapshot; what `chunks` and the file system throw
 */
export async function readSnapshot(
  fileSystem: FileSystem,
  directory: string,
  chunks: AsyncIterable<Uint8Array>,
): Promise<Uint8Array> {
  const source = new ByteSource(chunks);
  return closeAfter(source, async () => {
    const magic = await source.take(MAGIC.length);
    if (Buffer.compare(magic, MAGIC) !== 0) throw new DamagedSnapshot("invalid header");
    let history: Uint8Array | undefined;
    let head = await readHead(source);
    for (; head.kind !== END; head = await readHead(source)) {
      if (head.kind === HISTORY) history = await readHistory(source, head);
      else if (head.kind === FILE) await readFile(source, head, fileSystem, directory);
      else throw new DamagedSnapshot(`unknown section kind ${head.kind}`);
    }
    await expectCrc(source, head.crc);
    if (head.length !== 0) throw new DamagedSnapshot("the end section is not empty");
    if (history === undefined) throw new DamagedSnapshot("the history section is missing");
    await source.expectEnd();
    await synced(syncNames(fileSystem, directory), directory);
    return history;
  });
}

interface Head {
  readonly kind: number;
  readonly name: string;
  readonly length: number;
  readonly crc: number;
}

async function readHead(source: ByteSource): Promise<Head> {
  const first = await source.take(2);
  const kind = first[0] ?? 0;
  const name = (await source.take(first[1] ?? 0)).toString("latin1");
  const length = Number((await source.take(8)).readBigUInt64LE());
  if (!Number.isSafeInteger(length)) throw new DamagedSnapshot("a section is too large");
  return { kind, name, length, crc: crc32(headOf(kind, name, length)) };
}

async function readHistory(source: ByteSource, head: Head): Promise<Uint8Array> {
  if (head.length > MAX_HISTORY_BYTES) throw new DamagedSnapshot("the history is too large");
  const history = Uint8Array.from(await source.take(head.length));
  await expectCrc(source, crc32(history, head.crc));
  return history;
}

async function readFile(
  source: ByteSource,
  head: Head,
  fileSystem: FileSystem,
  directory: string,
): Promise<void> {
  if (!NAME.test(head.name)) throw new DamagedSnapshot("invalid file name");
  const path = fileSystem.join(directory, head.name);
  const handle = await fileSystem.open(path, "create-exclusive");
  await closeAfter(handle, async () => {
    let { crc } = head;
    for (let at = 0; at < head.length;) {
      const piece = await source.takeSome(Math.min(CHUNK_BYTES, head.length - at));
      crc = crc32(piece, crc);
      await handle.write(piece, at);
      at += piece.length;
    }
    await expectCrc(source, crc);
    await synced(handle.sync(), path);
  });
}

async function expectCrc(source: ByteSource, crc: number): Promise<void> {
  const bytes = await source.take(CRC_BYTES);
  if (bytes.readUInt32LE(0) !== crc) throw new DamagedSnapshot("checksum mismatch");
}

function headOf(kind: number, name: string, length: number): Buffer {
  const head = Buffer.alloc(2 + name.length + 8);
  head[0] = kind;
  head[1] = name.length;
  head.write(name, 2, "latin1");
  head.writeBigUInt64LE(BigInt(length), 2 + name.length);
  return head;
}

function crcBytes(crc: number): Buffer {
  const bytes = Buffer.alloc(CRC_BYTES);
  bytes.writeUInt32LE(crc);
  return bytes;
}

function* section(kind: number, content: Uint8Array): Generator<Uint8Array, void, undefined> {
  const head = headOf(kind, "", content.length);
  yield head;
  if (content.length > 0) yield content;
  yield crcBytes(crc32(content, crc32(head)));
}

/** The received data is not a complete, valid snapshot. */
class DamagedSnapshot extends Error {
  override readonly name: string = "DamagedSnapshot";
  readonly code = "SHARD_SNAPSHOT_DAMAGED";

  constructor(what: string) {
    super(`the snapshot of a shard is damaged: ${what}`);
  }
}

class ByteSource {
  readonly #iterator: AsyncIterator<Uint8Array>;
  #chunk: Uint8Array = new Uint8Array(0);
  #at = 0;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#iterator = chunks[Symbol.asyncIterator]();
  }

  /** Exactly `length` bytes, as a copy. @throws DamagedSnapshot at the end */
  async take(length: number): Promise<Buffer> {
    const parts: Uint8Array[] = [];
    // Collect the parts as they arrive, so that a corrupt length allocates no memory.
    for (let left = length; left > 0;) {
      const part = await this.takeSome(left);
      parts.push(part);
      left -= part.length;
    }
    return Buffer.concat(parts, length);
  }

  /** Takes 1 to `most` bytes, as a view that is valid until the next call. */
  async takeSome(most: number): Promise<Uint8Array> {
    while (this.#at >= this.#chunk.length) {
      const next = await this.#iterator.next();
      if (next.done === true) throw new DamagedSnapshot("unexpected end of data");
      this.#chunk = next.value;
      this.#at = 0;
    }
    const part = this.#chunk.subarray(this.#at, this.#at + most);
    this.#at += part.length;
    return part;
  }

  /** @throws DamagedSnapshot if more data follows, or any error that the chunk stream ends with */
  async expectEnd(): Promise<void> {
    if (this.#at < this.#chunk.length) throw new DamagedSnapshot("trailing bytes");
    for (;;) {
      const next = await this.#iterator.next();
      if (next.done === true) return;
      if (next.value.length > 0) throw new DamagedSnapshot("trailing bytes");
    }
  }

  async close(): Promise<void> {
    await this.#iterator.return?.();
  }
}

/** Nothing may be written to `db` until this resolves. The chunks may be read during writes. */
export async function takeSnapshot(
  fileSystem: FileSystem,
  path: string,
  db: ShardStore,
  history: Uint8Array,
): Promise<AsyncIterable<Uint8Array>> {
  const complete = await db.checkpoint(path);
  async function* chunks(): AsyncGenerator<Uint8Array, void, undefined> {
    let hasFailed = false;
    try {
      await complete();
      yield* writeSnapshot(fileSystem, path, history);
    } catch (error) {
      hasFailed = true;
      throw error;
    } finally {
      await removeTree(fileSystem, path).catch((error: unknown) => {
        if (!hasFailed) throw error;
      });
    }
  }
  return chunks();
}
