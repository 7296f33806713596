/**
 * Reads and writes the objects of a feed. Each is a JSON record followed by frames of data.
 *
 * The record includes the object's own name, and the checksums continue from the feed's header. For
 * example, if delta 7 is copied over delta 8, or comes from another feed, it reads as corrupt.
 */

import {
  BASES,
  type BaseEntry,
  DELTAS,
  deltaName,
  entryName,
  FEED_FILE,
  IDLE_FILE,
  INDEX,
  parseDeltaName,
  parseEntryName,
} from "../format/feed-names.js";
import { FORMAT_VERSION, Frames, HEADER_BYTES, type ReadBytes } from "../format/frames.js";
import { bytesOf, DATA_FILE, MANIFEST_FILE } from "../format/sources.js";
import { closing } from "../model/closing.js";
import { BackupError, corrupt, hasCode, isDamage } from "../model/errors.js";
import type { BackupManifest, BackupSite } from "../model/manifest.js";
import type { VerifyOptions } from "../model/options.js";
import { type BackupStorage, listNames, locationOf } from "../model/storage.js";
import type { FeedBase, FeedCatalog, FeedCut, FeedIdentity } from "./types.js";

/** The process that wrote a cut. */
export interface Writer {
  readonly id: string;
  /** The first sequence number that it tried to write. */
  readonly since: number;
}

/** The addresses that the cluster had before it moved, or before a copy took its place. */
export interface FormerSite {
  readonly addresses: readonly string[];
  /** When the first cut was taken at another site. */
  readonly leftMs: number;
  /** Set if the addresses include the follower's endpoints, as in releases up to 0.3.0. */
  readonly isMixed?: true | undefined;
}

/** The record of a cut. Its object also holds the last data of the cut's delta. */
export interface CutRecord {
  readonly cut: FeedCut;
  /** A random ID. The next record repeats it as `previous.id`. */
  readonly id: string;
  /** The cut before, and until when it was current. Absent if there is none or it was unreadable. */
  readonly previous?: { readonly id: string; readonly throughMs: number } | undefined;
  readonly writer: Writer;
  /**
   * The time of each shard's mark for this cut. With the revisions, it lets the cluster confirm
   * that the cut is part of its history.
   */
  readonly eras: readonly number[];
  /**
   * The first cut since the last rollback. An incremental base cannot build on an earlier backup.
   */
  readonly lineage: number;
  /** The number of gaps so far, and when the last one ended. */
  readonly gaps: { readonly count: number; readonly lastMs?: number | undefined };
  /** The most recent earlier cut that may have ended a pause, which is a period without cuts. */
  readonly resumedAt?: number | undefined;
  readonly asOfMs: number;
  /** The number of parts: additional objects that hold the delta's data. */
  readonly parts: number;
  /** The sequence number of the record that has this cut's catalog. */
  readonly catalogAt: number;
  readonly catalog?: FeedCatalog | undefined;
  /** Set if the follower took this cut in order to stop, so that no further one is due. */
  readonly isLast?: true | undefined;
  /** Where the cluster was running. Releases up to 0.3.0 omit this field and the next two. */
  readonly site?: BackupSite | undefined;
  /** A value that changes whenever a keyspace is created or dropped. */
  readonly keyspaces?: string | undefined;
  /** Set if `keyspaces` differs from that of the previous cut. */
  readonly hasOtherKeyspaces?: true | undefined;
  /**
   * The cluster's former sites, oldest first. A cluster at one of them may take the feed back from
   * any later site.
   */
  readonly formerSites?: readonly FormerSite[] | undefined;
  /**
   * How late this cut may be without counting as the end of a pause, if that is not the default.
   */
  readonly maxLagMs?: number | undefined;
}

/** Says that nothing has changed since a cut. */
export interface IdleRecord {
  readonly id: string;
  readonly throughMs: number;
  /** How long the follower may wait before it renews this record, beyond its interval. */
  readonly pauseMs?: number | undefined;
}

export interface BaseRecord {
  readonly manifest: BackupManifest;
  readonly parent?: string | undefined;
  readonly size?: number | undefined;
}

interface Opened<Record> {
  readonly record: Record;
  /** The frames after the record. */
  data(): AsyncGenerator<Buffer>;
  close(): Promise<void>;
}

type Secret = VerifyOptions["encryptionKey"];

const VERSIONS = [FORMAT_VERSION.feed];

export class FeedStore {
  readonly storage: BackupStorage;
  readonly identity: FeedIdentity;
  readonly #frames: Frames;

  private constructor(storage: BackupStorage, frames: Frames, identity: FeedIdentity) {
    this.storage = storage;
    this.identity = identity;
    this.#frames = frames;
  }

  /** @returns undefined if the storage has no feed */
  static async open(storage: BackupStorage, secret: Secret): Promise<FeedStore | undefined> {
    const reader = await storage.open(FEED_FILE);
    if (reader === undefined) return undefined;
    await using _ = closing(reader);
    const read = bytesOf(reader);
    const frames = await Frames.open(await read(HEADER_BYTES), secret, storage.location, VERSIONS);
    const content = await decode(frames.rewound(), read, locationOf(storage, FEED_FILE));
    return new FeedStore(storage, frames, JSON.parse(content.toString()) as FeedIdentity);
  }

  /** Creates the feed's header, unless another process has already done so. */
  static async create(storage: BackupStorage, secret: Secret, identity: FeedIdentity) {
    const frames = await Frames.create(secret, FORMAT_VERSION.feed);
    await storage.create(FEED_FILE, await new FeedStore(storage, frames, identity).header());
  }

  /** The contents of {@link FEED_FILE}. */
  async header(): Promise<Buffer> {
    const frame = await this.#frames.rewound().encode(Buffer.from(JSON.stringify(this.identity)));
    return Buffer.concat([this.#frames.header, frame]);
  }

  /** Whether {@link FEED_FILE} is still this feed's, and intact. @returns undefined if it is missing */
  async hasOwnHeader(): Promise<boolean | undefined> {
    const reader = await this.storage.open(FEED_FILE);
    if (reader === undefined) return undefined;
    await using _ = closing(reader);
    const read = bytesOf(reader);
    if (!(await read(HEADER_BYTES)).equals(this.#frames.header)) return false;
    const content = await unlessDamaged(decode(this.#frames.rewound(), read, FEED_FILE));
    return content?.toString() === JSON.stringify(this.identity);
  }

  get isEncrypted(): boolean {
    return this.#frames.isEncrypted;
  }

  /** Returns a store that reads this feed's objects from another storage. */
  withStorage(storage: BackupStorage): FeedStore {
    return new FeedStore(storage, this.#frames, this.identity);
  }

  baseStorage(name: string): BackupStorage {
    return this.storage.at(BASES + name);
  }

  async encode(name: string, record: object, data: readonly Uint8Array[] = []): Promise<Buffer> {
    const frames = this.#frames.rewound();
    const head = JSON.stringify({ ...record, name, frames: data.length });
    const encoded = [await frames.encode(Buffer.from(head))];
    for (const bytes of data) encoded.push(await frames.encode(bytes));
    return Buffer.concat(encoded);
  }

  /** @returns undefined if there is no such object. @throws BackupError if it is damaged */
  async openObject<Record>(name: string): Promise<Opened<Record> | undefined> {
    const reader = await this.storage.open(name);
    if (reader === undefined) return undefined;
    const frames = this.#frames.rewound();
    const read = bytesOf(reader);
    const location = locationOf(this.storage, name);
    try {
      const content = await decode(frames, read, location);
      const record = JSON.parse(content.toString()) as Record & { name: string; frames: number };
      if (record.name !== name) throw corrupt(location, `it has the contents of ${record.name}`);
      async function* data(): AsyncGenerator<Buffer> {
        for (let at = 0; at < record.frames; at += 1) yield await decode(frames, read, location);
        if ((await read(1)).length > 0) throw corrupt(location, "there are bytes after its end");
      }
      return { record, data, close: () => reader.close() };
    } catch (error) {
      await reader.close().catch(() => {});
      throw error;
    }
  }

  async record<Record>(name: string): Promise<Record | undefined> {
    const opened = await this.openObject<Record>(name);
    await opened?.close();
    return opened?.record;
  }

  /** @throws BackupError if it is missing or damaged */
  async cutRecord(sequence: number): Promise<CutRecord> {
    const name = deltaName(sequence);
    return (await this.record<CutRecord>(name)) ?? this.missing(name);
  }

  /** @returns undefined if it is missing or damaged */
  readableCut(sequence: number): Promise<CutRecord | undefined> {
    return unlessDamaged(this.record<CutRecord>(deltaName(sequence)));
  }

  async catalogOf({ catalog, catalogAt }: CutRecord): Promise<FeedCatalog> {
    const found = catalog ?? (await this.cutRecord(catalogAt)).catalog;
    if (found !== undefined) return found;
    throw corrupt(locationOf(this.storage, deltaName(catalogAt)), "it has no catalog");
  }

  /** Until when the newest cut is known to have been current. */
  async idleThrough({ id, cut }: CutRecord): Promise<number> {
    const idle = await unlessDamaged(this.record<IdleRecord>(IDLE_FILE));
    return Math.max(cut.timeMs, idle?.id === id ? idle.throughMs : 0);
  }

  /** The sequence number of the newest cut, or 0. */
  async head(): Promise<number> {
    const directories = await listNames(this.storage, { prefix: DELTAS, shallow: true });
    for (const prefix of directories.filter((name) => name.endsWith("/")).reverse()) {
      const names = (await listNames(this.storage, { prefix })).map(parseDeltaName);
      const last = names.findLast((name) => name?.isPart === false);
      if (last !== undefined) return last.sequence;
    }
    return 0;
  }

  /** The finished bases, oldest first. */
  async entries(): Promise<BaseEntry[]> {
    const names = await listNames(this.storage, { prefix: INDEX });
    return names.flatMap((name) => parseEntryName(name) ?? []);
  }

  /** The names of all bases, finished or not, oldest first. */
  async baseNames(): Promise<string[]> {
    const listed = await listNames(this.storage, { prefix: BASES, shallow: true });
    return [...new Set(listed.map((one) => one.slice(BASES.length).split(/[./]/)[0] ?? ""))];
  }

  async base(entry: BaseEntry): Promise<FeedBase> {
    const name = entryName(entry);
    const { manifest, parent, size } = (await this.record<BaseRecord>(name)) ?? this.missing(name);
    return { ...entry, manifest, parent, size };
  }

  /** The size of a base's data file. @throws BackupError if the base lacks a file */
  async baseSize(base: string): Promise<number> {
    const sizes = new Map<string, number>();
    for await (const { name, size } of this.baseStorage(base).list()) sizes.set(name, size);
    const size = sizes.get(DATA_FILE) ?? this.missing(`${BASES}${base}/${DATA_FILE}`);
    return sizes.has(MANIFEST_FILE) ? size : this.missing(`${BASES}${base}/${MANIFEST_FILE}`);
  }

  /**
   * Finds the last cut from `first` to `last` for which `holds` is true, by binary search. An
   * unreadable cut counts as false.
   * @param holds must be true for `first`, and false for every cut after the first false one
   */
  async lastWhere(
    first: CutRecord,
    last: number,
    holds: (cut: FeedCut, record: CutRecord) => boolean,
  ): Promise<CutRecord> {
    let found = first;
    // The answer is often the last one.
    for (let high = last, probe = last; high > found.cut.sequence;) {
      const record = await this.readableCut(probe);
      if (record !== undefined && holds(record.cut, record)) found = record;
      else high = probe - 1;
      probe = Math.ceil((found.cut.sequence + high) / 2);
    }
    return found;
  }

  missing(name: string): never {
    throw this.missingError(name);
  }

  missingError(name: string): BackupError {
    const message = `${locationOf(this.storage, name)} is missing from the backup: use another copy`;
    return new BackupError("BACKUP_INCOMPLETE", message);
  }
}

export function unlessDamaged<Result>(work: Promise<Result>): Promise<Result | undefined> {
  return work.catch((error: unknown) => {
    if (isDamage(error)) return undefined;
    throw error;
  });
}

/**
 * Decodes a frame. Objects are written atomically, so a truncated one is damaged, not unfinished.
 */
function decode(frames: Frames, read: ReadBytes, location: string): Promise<Buffer> {
  return frames.decode(read, location).catch((error: unknown) => {
    throw hasCode(error, "BACKUP_INCOMPLETE") ? corrupt(location, "it is truncated") : error;
  });
}
