/** Point reads: from the value cache, or else by the keydir and one checked read of the disk. */

import { isThenable } from "@titan/kv-common";
import type { DataFile } from "../../files/data-file.js";
import type { FileSet } from "../../files/file-set.js";
import { ByteView } from "../../files/format/byte-view.js";
import { crc32Of } from "../../files/format/crc32.js";
import {
  COMPRESSED,
  createRecordHeader,
  decodeRecordHeader,
  ENCRYPTED,
  headerFault,
  TOMBSTONE,
} from "../../files/format/record-format.js";
import {
  createLocation,
  type IdRange,
  type KeyIndex,
  type Location,
  PREFETCH_KEYS,
} from "../../index/key-index.js";
import { isKeyAt, toBytes } from "../../model/bytes.js";
import type { ValueUnpacker } from "../../model/compression/value-packer.js";
import type { Entry, Key } from "../../model/entries.js";
import { BitcaskError } from "../../model/errors.js";
import type { ReadOptions } from "../../model/options.js";
import { isDamage, toBitcaskError } from "../../model/system/io-errors.js";
import type { StoreTime } from "../../model/time/store-time.js";
import type { StoreParts } from "../store-parts.js";
import {
  AdaptiveReader,
  type BasicReads,
  type OnFound,
  type SoonValue,
} from "./adaptive-reader.js";
import type { Address, CachedVersion } from "./cache-entries.js";
import { DiskLatency } from "./disk-latency.js";
import { ReadAhead, type ScanProgress } from "./read-ahead.js";
import { MAX_SLAB_RECORD_BYTES, type ReadSlab } from "./read-slab.js";
import type { FrozenView } from "./scan.js";
import type { ValueCache } from "./value-cache.js";

/** Even asynchronous calls block for records up to this size, because that is faster. */
const BLOCKING_READ_BYTES = 64 * 1024;
/** A scan's first rows are cached when they are read repeatedly, as those of listings are. */
const LISTING_ROWS = 64;

export class RecordReader {
  readonly #keydir: KeyIndex;
  readonly #files: FileSet;
  readonly #time: StoreTime;
  readonly #cache: ValueCache | undefined;
  readonly #unpacker: ValueUnpacker;
  readonly #verifyChecksums: boolean;
  readonly #location = createLocation();
  readonly #header = createRecordHeader();
  readonly #slab: ReadSlab;
  readonly #inSlab: ReadBytes;
  readonly #parts: StoreParts;
  #readAhead: ReadAhead | undefined;
  /** The view that reads see; without one, they see the current state. */
  readonly #view: FrozenView | undefined;
  /** The cache's count of hits when values were last prefetched. */
  #hitsAtPrefetch = 0;
  /** Only with a disk index. */
  readonly #adaptive: AdaptiveReader | undefined;

  constructor(
    parts: StoreParts,
    cache: ValueCache | undefined,
    slab: ReadSlab,
    view?: FrozenView,
    latency?: DiskLatency,
  ) {
    this.#parts = parts;
    this.#view = view;
    this.#adaptive =
      parts.keydir.persistent && this.#adapt(latency ?? new DiskLatency(parts.options.clock));
    this.#slab = slab;
    this.#inSlab = { source: slab.source, at: 0, count: 0 };
    this.#keydir = parts.keydir;
    this.#files = parts.files;
    this.#time = parts.time;
    this.#cache = cache;
    this.#unpacker = parts.options.unpacker;
    this.#verifyChecksums = parts.options.verifyChecksums;
  }

  /** A reader of the store as `view` sees it. */
  at(view: FrozenView): RecordReader {
    return new RecordReader(this.#parts, this.#cache, this.#slab, view, this.#adaptive?.latency);
  }

  /** Whether the store has a disk index, and its reads go to the device. */
  get isSlow(): boolean {
    return this.#adaptive?.isSlow === true;
  }

  /** See {@link AdaptiveReader.warm}. */
  warm(keys: readonly Key[]): Promise<void> | undefined {
    return this.#adaptive?.warm(keys, (key) => this.getSoon(key));
  }

  has(key: Key): boolean {
    this.#keydir.probe.load(key);
    return this.#find() !== undefined;
  }

  getSync(key: Key): Uint8Array | undefined {
    this.#keydir.probe.load(key);
    const address = this.#findCached();
    if (address !== 0) return this.#cache?.read(address, this.#slab);
    const location = this.#find();
    return location && this.#valueSync(key, location);
  }

  /** The value as text, if it is cached and valid UTF-8. That spares a copy of its bytes. */
  cachedText(key: Key, mayExpire = true): string | undefined {
    if (this.#cache?.isEmpty !== false) return undefined;
    this.#keydir.probe.load(key);
    return this.#cache.readText(this.#findCached(mayExpire));
  }

  /** As {@link RecordReader.cachedText}, for a location as in {@link RecordReader.readSync}. */
  cachedTextAt(key: Uint8Array, location: Readonly<Location>): string | undefined {
    if (this.#cache?.isEmpty !== false || !location.isNewest) return undefined;
    const { probe } = this.#keydir;
    probe.load(key);
    return this.#cache.readText(this.#cache.find(probe));
  }

  /** As {@link RecordReader.getSync}; a large or slow read returns a promise. */
  getSoon(key: Key): SoonValue {
    this.#keydir.probe.load(key);
    const address = this.#findCached();
    if (address !== 0) return this.#cache?.read(address, this.#slab);
    return this.#adaptive === undefined ? this.#getUncached(key) : this.#adaptive.get(key);
  }

  #adapt(latency: DiskLatency): AdaptiveReader {
    const basic: BasicReads = {
      get: (key, onFound) => this.#getUncached(key, onFound),
      find: () => this.#find(),
      fileOf: (location) => this.#fileOf(location),
      read: (key, location, file) => this.#readPooled(key, location, file),
    };
    return new AdaptiveReader(this.#parts, latency, basic, this.#view);
  }

  #readPooled(
    key: Key,
    location: Readonly<Location>,
    file: DataFile,
  ): Uint8Array | Promise<Uint8Array> {
    const cache = location.isNewest ? this.#cache : undefined;
    if (cache === undefined) return this.#readRecord(key, location, file);
    const { probe, persistent } = this.#keydir;
    probe.load(key);
    const address = cache.find(probe);
    if (address !== 0) return cache.read(address, this.#slab);
    cache.misses += 1;
    const kept = { ...location };
    const copy = typeof key === "string" ? key : Uint8Array.from(key);
    const changes = persistent?.changes;
    return this.#readRecord(copy, kept, file).then((value) => {
      // After any change, the value may be outdated.
      if (changes !== persistent?.changes) return value;
      probe.load(copy);
      cache.add(probe, versionOf(value, kept));
      return value;
    });
  }

  #getUncached(key: Key, onFound?: OnFound): SoonValue {
    const location = this.#find();
    if (location === undefined) return undefined;
    onFound?.(location);
    if (location.size <= BLOCKING_READ_BYTES) return this.#valueSync(key, location);
    return this.#readRecord(key, location, this.#fileOf(location));
  }

  /** Looks up all keys, and begins all reads, before it returns. */
  getMany(
    keys: readonly Key[],
    onDamage?: ReadOptions["onDamage"],
  ): Promise<(Uint8Array | undefined)[]> {
    if (onDamage !== undefined) return this.#getReadable(keys, onDamage);
    const values: (Uint8Array | undefined)[] = [];
    const large: Promise<void>[] = [];
    for (const [index, key] of keys.entries()) {
      if (index % PREFETCH_KEYS === 0 && keys.length > 1) this.#prefetch(keys, index);
      const found = this.getSoon(key);
      if (isThenable(found)) {
        const read = found.then((value) => {
          values[index] = value;
        });
        // If a later key throws, this promise is never awaited.
        read.catch(() => undefined);
        large.push(read);
        values.push(undefined);
      } else {
        values.push(found);
      }
    }
    return large.length === 0 ? Promise.resolve(values) : Promise.all(large).then(() => values);
  }

  /** As {@link RecordReader.getMany}, but an unreadable value is reported and counts as absent. */
  #getReadable(
    keys: readonly Key[],
    onDamage: (error: BitcaskError) => void,
  ): Promise<(Uint8Array | undefined)[]> {
    const read = async (key: Key): Promise<Uint8Array | undefined> => {
      try {
        return await this.getSoon(key);
      } catch (error) {
        if (!isLostValue(error)) throw error;
        onDamage(error);
        return undefined;
      }
    };
    return Promise.all(keys.map(read));
  }

  getEntrySync(key: Key): Entry | undefined {
    this.#keydir.probe.load(key);
    const location = this.#find();
    if (location === undefined) return undefined;
    const expiresAtMs = this.#time.shown(location.expiresAt);
    return { value: this.#valueSync(key, location), expiresAtMs };
  }

  async getEntry(key: Key): Promise<Entry | undefined> {
    this.#keydir.probe.load(key);
    let expiresAtMs: number | undefined;
    const onFound: OnFound = ({ expiresAt }) => {
      expiresAtMs = this.#time.shown(expiresAt);
    };
    const read = this.#adaptive
      ? this.#adaptive.get(key, onFound)
      : this.#getUncached(key, onFound);
    const value = isThenable(read) ? await read : read;
    return value && { value, expiresAtMs };
  }

  /**
   * Reads the value at `location`, blocking, and caches it only where there is free room.
   * The file must be in use or pinned.
   * @param location as the keydir gave it in this turn of the event loop
   */
  readSync(
    key: Uint8Array,
    location: Readonly<Location>,
    file: DataFile,
    scan?: ScanProgress,
  ): Uint8Array {
    const cache = location.isNewest ? this.#cache : undefined;
    const isListed = scan !== undefined && scan.rows <= LISTING_ROWS;
    // Without an entry to find or room to leave one, hashing the key would be in vain.
    if (cache === undefined || (cache.waitsForGets && !isListed)) {
      if (cache !== undefined) cache.misses += 1;
      return this.#readRecordSync(key, location, file, scan);
    }
    const { probe } = this.#keydir;
    probe.load(key);
    const address = cache.find(probe);
    if (address !== 0) return cache.read(address, this.#slab);
    const mayFill = !cache.waitsForGets;
    cache.misses += 1;
    const value = this.#readRecordSync(key, location, file, scan);
    if (isListed) cache.addIfRepeated(probe, versionOf(value, location));
    if (mayFill) cache.addToFreeRoom(probe, versionOf(value, location));
    return value;
  }

  /** As {@link RecordReader.readSync}, but caches the value as a get does. */
  readAndCacheSync(key: Uint8Array, location: Readonly<Location>, file: DataFile): Uint8Array {
    this.#keydir.probe.load(key);
    return this.#valueSync(key, location, file);
  }

  /** As {@link RecordReader.readSync}, but a large or slow value comes as a promise. */
  readSoon(
    key: Uint8Array,
    location: Readonly<Location>,
    file: DataFile,
    scan: ScanProgress,
  ): Uint8Array | Promise<Uint8Array> {
    if (location.size > BLOCKING_READ_BYTES) return this.#readRecord(key, location, file);
    if (this.#adaptive === undefined) return this.readSync(key, location, file, scan);
    return this.#adaptive.row(key, location, file, () => this.readSync(key, location, file, scan));
  }

  /** Prefetches the cached values that a scan is about to read, if there were hits lately. */
  readonly prefetchValues = (records: Int32Array, range: IdRange): void => {
    const cache = this.#cache;
    if (cache === undefined || cache.hits === this.#hitsAtPrefetch) return;
    this.#hitsAtPrefetch = cache.hits;
    const hashes = this.#keydir.prefetcher?.hashesOfRecords(records, range);
    if (hashes !== undefined) cache.touch(hashes, range.to - range.from);
  };

  /** Prefetches the cached values of the next keys, or else their keydir records. */
  #prefetch(keys: readonly Key[], from: number): void {
    const { prefetcher } = this.#keydir;
    if (prefetcher === undefined) return;
    const count = Math.min(PREFETCH_KEYS, keys.length - from);
    const hashes = prefetcher.hashesOf(keys, from, count);
    prefetcher.fetchHashed(hashes, this.#cache?.touch(hashes, count) ?? count);
  }

  /** The value of the key in the probe. */
  #valueSync(key: Key, location: Readonly<Location>, file = this.#fileOf(location)): Uint8Array {
    const cache = this.#cache;
    if (cache === undefined || !location.isNewest) return this.#readRecordSync(key, location, file);
    const { probe } = this.#keydir;
    const address = cache.find(probe);
    if (address !== 0) return cache.read(address, this.#slab);
    cache.misses += 1;
    const value = this.#readRecordSync(key, location, file);
    cache.offer(probe, versionOf(value, location));
    return value;
  }

  /**
   * The cached entry of the key in the probe, which needs no look at the keydir: it is the newest
   * version.
   * @returns 0 when there is none, it has expired, or reads see an earlier state
   */
  #findCached(mayExpire = true): Address {
    const cache = this.#cache;
    if (cache === undefined || this.#view !== undefined) return 0;
    const address = cache.find(this.#keydir.probe);
    const expiresAt = address === 0 ? 0 : cache.expiresAt(address);
    // Reading the time may correct expiries, which empties the cache of a disk index.
    if (expiresAt === 0) return address;
    return !mayExpire || this.#time.hasExpired(expiresAt) || cache.isEmpty ? 0 : address;
  }

  #readRecordSync(
    key: Key,
    location: Readonly<Location>,
    file: DataFile,
    scan?: ScanProgress,
  ): Uint8Array {
    const { size, position } = location;
    const read = this.#placeFor(size);
    const handle = this.#files.handleOf(file);
    const ahead = scan && (this.#readAhead ??= new ReadAhead()).find(scan, location, file, handle);
    try {
      if (ahead !== undefined) read.source.bytes.set(ahead, read.at);
      read.count =
        ahead?.length ?? handle.readSync(read.source.bytes, position, read.at, read.at + size);
    } catch (error) {
      throw failedRead(error, key, location, file);
    }
    return this.#valueOf(read, key, location, file);
  }

  /** Where to read a record of `size` bytes; valid until the next call. */
  #placeFor(size: number): ReadBytes {
    if (size > MAX_SLAB_RECORD_BYTES) return { source: ByteView.allocate(size), at: 0, count: 0 };
    const read = this.#inSlab;
    read.at = this.#slab.claim(size);
    read.source = this.#slab.source;
    return read;
  }

  #readRecord(key: Key, location: Readonly<Location>, file: DataFile): Promise<Uint8Array> {
    const kept = { ...location };
    // The caller's buffer may change while the read is in progress.
    const sought = typeof key === "string" ? key : Uint8Array.from(key);
    return this.#files.read(file, async (handle) => {
      const source = ByteView.allocate(kept.size);
      const count = await handle.read(source.bytes, kept.position).catch((error: unknown) => {
        throw failedRead(error, sought, kept, file);
      });
      return this.#valueOf({ source, at: 0, count }, sought, kept, file);
    });
  }

  /** The location of the key in the probe unless it is absent; valid until the next call. */
  #find(): Location | undefined {
    const location = this.#location;
    const view = this.#view;
    if (!this.#keydir.find(location, view?.snapshot)) return undefined;
    const { expiresAt } = location;
    if (expiresAt === 0) return location;
    const hasExpired = view?.hasExpired(expiresAt) ?? this.#time.hasExpired(expiresAt);
    return hasExpired ? undefined : location;
  }

  #fileOf({ fileId }: Readonly<Location>): DataFile {
    return this.#view === undefined ? this.#files.get(fileId) : this.#view.file(fileId);
  }

  /** Checks a record and returns its value. @throws BitcaskError `BITCASK_CORRUPT` */
  #valueOf(read: ReadBytes, key: Key, location: Readonly<Location>, file: DataFile): Uint8Array {
    const fault = this.#faultOf(read, location, file) ?? this.#decoded(read, key, location, file);
    if (typeof fault !== "string") return fault;
    throw new BitcaskError({
      code: "BITCASK_CORRUPT",
      message:
        `${file.path} is damaged at offset ${location.position}: ${fault}; the value of key ` +
        `${JSON.stringify(Buffer.from(key.slice(0, 64)).toString("latin1"))} is lost`,
      file: file.path,
      offset: location.position,
      key: Uint8Array.from(toBytes(key, "key")),
    });
  }

  /** Decrypts and decompresses a checked record. @returns its value, or why there is none */
  #decoded(
    { source: read, at }: ReadBytes,
    key: Key,
    location: Readonly<Location>,
    file: DataFile,
  ): Uint8Array | string {
    const header = this.#header;
    const { flags, keySize, valueSize } = header;
    let source = read;
    let keyStart = at + header.keyStart;
    if (flags & ENCRYPTED || file.cipher !== undefined) {
      const body = flags & ENCRYPTED ? file.cipher?.open(read.bytes, at, header) : undefined;
      if (body === undefined) return "it was not encrypted with the key of its file";
      source = new ByteView(body);
      keyStart = 0;
    }
    if (!isKeyAt(source.bytes, keyStart, keySize, key))
      return "a different record is at that offset";
    const start = source.byteOffset + keyStart + keySize;
    const value = new Uint8Array(source.buffer, start, valueSize);
    if (!(flags & COMPRESSED)) return value;
    return this.#unpacker.unpack(value, { file: file.path, offset: location.position });
  }

  #faultOf(
    { source, at, count }: ReadBytes,
    location: Readonly<Location>,
    file: DataFile,
  ): string | undefined {
    const header = this.#header;
    const { size } = location;
    if (count < size) return "the file ends inside the record";
    decodeRecordHeader(source, at, header);
    const fault = headerFault(header, size);
    if (fault !== undefined) return fault;
    if (header.recordSize !== size) return "its size does not match the index";
    if (this.#verifyChecksums && crc32Of(source, at + 4, at + size, file.salt) !== header.crc) {
      return "checksum does not match";
    }
    const isOurs = header.sequence === location.sequence && (header.flags & TOMBSTONE) === 0;
    return isOurs ? undefined : "a different record is at that offset";
  }
}

/** A record as it was read: `count` bytes of it, at `at`. */
interface ReadBytes {
  source: ByteView;
  at: number;
  count: number;
}

function versionOf(value: Uint8Array, { expiresAt }: Readonly<Location>): CachedVersion {
  return { value, expiresAt, isBuffer: Buffer.isBuffer(value) };
}

/** Whether `error` says that one value cannot be read, while others can. */
export function isLostValue(error: unknown): error is BitcaskError {
  return isDamage(error) && error.key !== undefined;
}

function failedRead(
  error: unknown,
  key: Key,
  { position }: Readonly<Location>,
  file: DataFile,
): BitcaskError {
  return toBitcaskError(error, {
    action: "read",
    file: file.path,
    otherwise: "BITCASK_READ_FAILED",
    offset: position,
    key: Uint8Array.from(toBytes(key, "key")),
  });
}
