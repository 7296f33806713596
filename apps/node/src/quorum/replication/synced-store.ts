/**
 * Stores the records and hints of quorum keyspaces, with group commit. One batch is synced at a time,
 * while the next one collects changes. A change is visible to `latest` at once, so updates of a key
 * need no lock.
 *
 * A corrupt store is *salvaged*: its readable entries are kept, but the older ones stay hidden until
 * the other replicas have *refilled* it (`salvage.ts`). An *actor* is an ID under which this node
 * appears in a record's version vector (`actors.ts`).
 */

import {
  ByteReader,
  ByteWriter,
  MalformedBytes,
  type Random,
  replaceFile,
  syncNames,
  unlinkIfPresent,
} from "@titan/platform";
import { toKvError } from "../../model/kv/engine-failure.js";
import { toMapKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { MAX_KEY_BYTES } from "../../model/kv/limits.js";
import { resolveShardOptions, type ShardOptions, storeOptions } from "../../shard/shard-options.js";
import {
  type EnginePorts,
  openShardStore,
  salvageStore,
  wasSalvaged,
} from "../../shard/store/bitcask-store.js";
import type {
  KeyRange,
  ShardStore,
  StoreChange,
  StoreStats,
} from "../../shard/store/shard-store.js";
import { Actors } from "./actors.js";
import { Journal, type JournalPage } from "./journal.js";
import {
  NO_BYTES,
  type QuorumRecord,
  readRecord,
  sizeOfRecord,
  writeRecord,
} from "./record-codec.js";
import type { Salvage } from "./salvage.js";
import { AREA, indexKeyOf } from "./store-keys.js";

const FORMAT = 1;
const MAX_BATCH_BYTES = 64 * 1024 * 1024;
const MAX_KEY_OVERHEAD_BYTES = 16;
const INDEX_PAGE_KEYS = 1024;
const HIDDEN_PAGE = { keys: 256, bytes: 1024 * 1024 };
/** A file next to the store, which is created before a salvage and removed after the refill. */
const SALVAGE_MARKER = "quorum-salvaged";
const ACTORS_KEY = Uint8Array.of(AREA.actors);
const SYNC = { sync: "always" } as const;
const DONE = Promise.resolve();

export interface Stored {
  readonly record: QuorumRecord;
  /** This node's actor for the record, or 0. It is never replicated. */
  readonly incarnation: number;
}

export interface QuorumEngine extends ShardStore {
  /** Present if the store was salvaged and has not been refilled since. */
  readonly endSalvage?: () => Promise<void>;
}

interface Change {
  readonly key: Uint8Array;
  readonly before: Stored | undefined;
  after: Stored | undefined;
}

interface AreaObserver {
  onSynced(change: Change): void;
  onDamage(key: Uint8Array): void;
}

interface SyncedStoreDeps {
  readonly random: Random;
  readonly openEngine: (onIndexDamage: () => void) => Promise<QuorumEngine>;
  readonly salvage: Salvage;
  /** Returns the oldest cluster map epoch that is still accepted. It is stored with each entry. */
  readonly fence: () => number;
  /** Runs before each batch is written. */
  readonly beforeCommit: () => Promise<void>;
  readonly onWriteFailed: (error: unknown) => void;
  /** See `RaftHost.watchWrite`. */
  readonly watchWrite?: (write: Promise<unknown>) => void;
}

/** A damaged store is salvaged rather than replaced, since it may have the only copy of a write. */
export async function openQuorumEngine(
  path: string,
  shard: ShardOptions,
  ports: EnginePorts,
  onSalvaged?: (damage: unknown) => void,
): Promise<QuorumEngine> {
  const { fileSystem } = ports;
  const parent = fileSystem.join(path, "..");
  const maxKeyBytes = MAX_KEY_BYTES + MAX_KEY_OVERHEAD_BYTES;
  // A sync on the event loop would let a slow disk stall the whole node.
  const options = {
    ...storeOptions(resolveShardOptions(shard), ports),
    maxKeyBytes,
    blockingSyncs: false,
  };
  const engine = await openShardStore(path, options).catch(async (error: unknown) => {
    if (toKvError(error)?.code !== "CORRUPT") throw error;
    await replaceFile(fileSystem, parent, SALVAGE_MARKER, NO_BYTES);
    await salvageStore(path, options);
    onSalvaged?.(error);
    return openShardStore(path, options);
  });
  try {
    if (await wasSalvaged(path, fileSystem)) {
      // A record may have reverted to an older state, whose actor would reuse version counters.
      await engine.batch([{ type: "delete", key: ACTORS_KEY }], SYNC);
      await restoreIndex(engine);
    }
    const marker = fileSystem.join(parent, SALVAGE_MARKER);
    if ((await fileSystem.stat(marker)) === undefined) return engine;
    const endSalvage = async (): Promise<void> => {
      await unlinkIfPresent(fileSystem, marker);
      await syncNames(fileSystem, parent);
    };
    return { ...engine, endSalvage };
  } catch (error) {
    await engine.close();
    throw error;
  }
}

/**
 * Recreates missing entries of the scan index. Such an entry is written only with the first version of
 * its record, so a salvage can lose it while it keeps a later version.
 */
async function restoreIndex(engine: ShardStore): Promise<void> {
  const prefix = Uint8Array.of(AREA.records);
  for (let gt: Uint8Array | undefined = prefix; gt !== undefined;) {
    const keys = firstKeys(engine, { prefix, gt }, INDEX_PAGE_KEYS);
    const missing = keys.map(indexKeyOf).filter((key) => !engine.has(key));
    if (missing.length === 0) await new Promise((resolve) => setImmediate(resolve));
    else
      await engine.batch(
        missing.map((key) => ({ type: "put", key, value: NO_BYTES })),
        SYNC,
      );
    gt = keys[INDEX_PAGE_KEYS - 1];
  }
}

function firstKeys(engine: ShardStore, range: KeyRange, limit: number): Uint8Array[] {
  const keys: Uint8Array[] = [];
  for (const key of engine.keysSync(range)) if (keys.push(key) >= limit) break;
  return keys;
}

class Batch {
  readonly changes = new Map<string, Change>();
  bytes = 0;
  readonly #outcome = Promise.withResolvers<void>();
  readonly synced = this.#outcome.promise;
  readonly resolve = this.#outcome.resolve;
  readonly reject = this.#outcome.reject;

  constructor() {
    // Avoid an unhandled rejection, since nobody waits for the removal of a damaged record.
    this.synced.catch(() => undefined);
  }
}

export class SyncedStore {
  readonly actors: Actors;
  /** Why the last batch failed; undefined once one succeeds. */
  failure: KvError | undefined;
  readonly #deps: SyncedStoreDeps;
  readonly #observers = new Map<number | undefined, AreaObserver>();
  #engine: ShardStore | undefined;
  /**
   * The journal is loaded on first use, so that a damaged index fails a batch rather than `open`.
   */
  #journal: Journal | undefined;
  #opening: Promise<void> | undefined;
  #isClosed = false;
  #isIndexDamaged = false;
  #collecting: Batch | undefined;
  #syncing: Batch | undefined;

  constructor(deps: SyncedStoreDeps) {
    this.#deps = deps;
    this.actors = new Actors(deps.random);
  }

  get isOpen(): boolean {
    return this.#engine !== undefined && !this.#isClosed && !this.#isIndexDamaged;
  }

  /** Idempotent. After a failure, the next call tries again. */
  open(): Promise<void> {
    if (this.#isClosed) return Promise.reject(notOpen());
    if (this.isOpen) return DONE;
    this.#opening ??= this.#open().finally(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }

  observe(area: number, observer: AreaObserver): void {
    this.#observers.set(area, observer);
  }

  stats(): StoreStats | undefined {
    try {
      return this.isOpen ? this.#engine?.stats() : undefined;
    } catch (error) {
      // The engine stops after any failed sync, including one in its background work.
      this.#deps.onWriteFailed(error);
      return undefined;
    }
  }

  /** See {@link ShardStore.prefetch}. `keys` is called only with a disk index. */
  prefetch(keys: () => readonly Uint8Array[]): Promise<void> | undefined {
    return this.#engine?.prefetch?.(keys());
  }

  keys(range: KeyRange, limit: number): Uint8Array[] {
    try {
      return firstKeys(this.#openEngine(), range, limit);
    } catch (error) {
      throw this.#readFailure(error) ?? error;
    }
  }

  synced(key: Uint8Array): Stored | undefined {
    const name = toMapKey(key);
    const change = this.#syncing?.changes.get(name) ?? this.#collecting?.changes.get(name);
    return change === undefined ? this.#load(key, name) : change.before;
  }

  latest(key: Uint8Array, name: string = toMapKey(key)): Stored | undefined {
    const change = this.#collecting?.changes.get(name) ?? this.#syncing?.changes.get(name);
    return change === undefined ? this.#load(key, name) : change.after;
  }

  /**
   * Applies `change`, and resolves when its result is durable, even if that is the unchanged input.
   * @throws synchronously if the update is refused, in which case nothing was changed
   */
  update(
    key: Uint8Array,
    change: (stored: Stored | undefined) => Stored | undefined,
  ): Promise<void> {
    this.#openEngine();
    if ((this.#collecting?.bytes ?? 0) >= MAX_BATCH_BYTES) {
      throw new KvError({
        code: "OVERLOADED",
        message: "too many writes are waiting for the disk",
      });
    }
    const name = toMapKey(key);
    const before = this.latest(key, name);
    const after = change(before);
    if (after !== before) return this.#stage(name, { key, before, after });
    return this.#batchWith(name)?.synced ?? DONE;
  }

  /** Durably keeps or removes the entries that a salvage hides. @returns how many there were */
  async resolveHidden(
    range: KeyRange,
    keeps: boolean,
    pause: () => Promise<void>,
  ): Promise<number> {
    let count = 0;
    for (let rest = range; ; await pause()) {
      const keys = this.keys(rest, HIDDEN_PAGE.keys);
      if (keys.length === 0) return count;
      const writes: Promise<void>[] = [];
      for (const key of keys) {
        const name = toMapKey(key);
        rest = { ...range, gte: undefined, gt: key };
        // A write in flight replaces the entry only if it succeeds.
        const batch = this.#batchWith(name);
        if (batch !== undefined) writes.push(batch.synced);
        const stored = batch === undefined ? this.#read(key, name) : undefined;
        if (stored === undefined || !this.#deps.salvage.hides(key, stored.fence)) continue;
        count += 1;
        writes.push(
          this.#stage(name, { key, before: undefined, after: keeps ? stored : undefined }),
        );
        if ((this.#collecting?.bytes ?? 0) >= HIDDEN_PAGE.bytes) break;
      }
      await Promise.all(writes);
    }
  }

  /** Reads the journal of changed keys, for a continuous backup. The first call starts the journal. */
  async readJournal(after: Uint8Array, maxBytes: number): Promise<JournalPage> {
    const journal = (this.#journal ??= new Journal(this.#openEngine(), this.#deps.random));
    journal.isWanted = true;
    if (journal.last === undefined) await this.#nextBatch().synced;
    return journal.read(after, maxBytes);
  }

  /** Resolves when all earlier updates are durable or have failed. */
  async settled(): Promise<void> {
    await (this.#collecting ?? this.#syncing)?.synced.catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#opening?.catch(() => undefined);
    await this.settled();
    const engine = this.#engine;
    this.#engine = undefined;
    try {
      await engine?.batch([{ type: "put", key: ACTORS_KEY, value: this.actors.encode() }], SYNC);
    } catch (error) {
      await engine?.close().catch(() => undefined);
      throw error;
    }
    await engine?.close();
  }

  /** Opens the engine, and reopens it while its index is damaged, which rebuilds the index. */
  async #open(): Promise<void> {
    do {
      if (this.#engine !== undefined) {
        await this.settled();
        await this.#engine.close().catch(this.#deps.onWriteFailed);
        this.#engine = undefined;
      }
      if (this.#isClosed) throw notOpen();
      await this.#startEngine();
    } while (this.#isIndexDamaged);
  }

  async #startEngine(): Promise<void> {
    this.#isIndexDamaged = false;
    const engine = await this.#deps.openEngine(() => {
      this.#isIndexDamaged = true;
      // `openEngine` reports a failure, and the next request tries again.
      this.open().catch(() => undefined);
    });
    this.failure = undefined;
    if (engine.endSalvage !== undefined) this.#deps.salvage.begin(engine.endSalvage);
    this.actors.retireAll();
    try {
      const saved = engine.getSync(ACTORS_KEY);
      await engine.batch([{ type: "delete", key: ACTORS_KEY }], SYNC);
      if (saved !== undefined) this.actors.restore(saved);
    } catch (error) {
      // New actors are always safe, and a full disk must not prevent reads.
      this.#deps.onWriteFailed(error);
    }
    this.#engine = engine;
    this.#journal = undefined;
  }

  #openEngine(): ShardStore {
    if (this.#engine === undefined || !this.isOpen) throw notOpen();
    return this.#engine;
  }

  /**
   * Converts a read error. If a background sync has stopped the engine, a read may be the first to
   * notice, so that failure is reported here too.
   */
  #readFailure(error: unknown): KvError | undefined {
    const known = toKvError(error);
    if (known?.code === "STORE_FAILED") this.#deps.onWriteFailed(error);
    return known;
  }

  #batchWith(name: string): Batch | undefined {
    return [this.#collecting, this.#syncing].find((batch) => batch?.changes.has(name));
  }

  #load(key: Uint8Array, name: string): Stored | undefined {
    const stored = this.#read(key, name);
    return stored === undefined || this.#deps.salvage.hides(key, stored.fence) ? undefined : stored;
  }

  /** A damaged entry is removed, so that repair can replace it. */
  #read(key: Uint8Array, name: string): ReturnType<typeof decodeStored> | undefined {
    try {
      const bytes = this.#openEngine().getSync(key);
      return bytes && decodeStored(bytes);
    } catch (error) {
      const known = this.#readFailure(error);
      if (known?.code !== "CORRUPT") throw known ?? error;
      void this.#stage(name, { key, before: undefined, after: undefined });
      this.#observers.get(key[0])?.onDamage(key);
      return undefined;
    }
  }

  #nextBatch(): Batch {
    if (this.#collecting === undefined) {
      this.#collecting = new Batch();
      if (this.#syncing === undefined) this.#commitSoon();
    }
    return this.#collecting;
  }

  #stage(name: string, change: Change): Promise<void> {
    const batch = this.#nextBatch();
    const earlier = batch.changes.get(name);
    if (earlier === undefined) batch.changes.set(name, change);
    else earlier.after = change.after;
    // The old record stays in memory until the batch is synced.
    if (earlier === undefined && change.before !== undefined)
      batch.bytes += sizeOfRecord(change.before.record);
    batch.bytes +=
      name.length + (change.after === undefined ? 0 : sizeOfRecord(change.after.record));
    return batch.synced;
  }

  #commitSoon(): void {
    setImmediate(() => void this.#commit());
  }

  async #commit(): Promise<void> {
    const batch = this.#collecting;
    const engine = this.#engine;
    if (batch === undefined || engine === undefined) return;
    this.#collecting = undefined;
    this.#syncing = batch;
    this.#deps.watchWrite?.(batch.synced);
    try {
      await this.#deps.beforeCommit();
      const changes = toEngineChanges(batch, this.#deps.fence());
      const journal = (this.#journal ??= new Journal(engine, this.#deps.random));
      const last = journal.append(batch.changes.values(), changes);
      await engine.batch(changes, SYNC);
      journal.last = last;
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#finish(batch);
  }

  #finish(batch: Batch): void {
    this.failure = undefined;
    this.#syncing = undefined;
    if (this.#collecting !== undefined) this.#commitSoon();
    batch.resolve();
    for (const change of batch.changes.values())
      this.#observers.get(change.key[0])?.onSynced(change);
  }

  /** Fails the batch that was being synced, and also the next one, which was computed from it. */
  #fail(cause: unknown): void {
    const message = "the quorum store could not be written; see the node's log for details";
    this.failure =
      toKvError(cause) ??
      new KvError({ code: "NOT_SERVING", message, outcome: "unknown" }, { cause });
    this.actors.retireAll();
    this.#syncing?.reject(this.failure);
    this.#collecting?.reject(this.failure);
    this.#syncing = undefined;
    this.#collecting = undefined;
    this.#deps.onWriteFailed(cause);
  }
}

function notOpen(): KvError {
  return new KvError({ code: "NOT_SERVING", message: "the node's quorum store is not open" });
}

function toEngineChanges({ changes }: Batch, fence: number): StoreChange[] {
  const result: StoreChange[] = [];
  for (const { key, before, after } of changes.values()) {
    result.push(
      after === undefined
        ? { type: "delete", key }
        : { type: "put", key, value: encodeStored(after, fence) },
    );
    if (key[0] !== AREA.records) continue;
    if (after === undefined) result.push({ type: "delete", key: indexKeyOf(key) });
    else if (before === undefined)
      result.push({ type: "put", key: indexKeyOf(key), value: NO_BYTES });
  }
  return result;
}

function encodeStored({ record, incarnation }: Stored, fence: number): Uint8Array {
  const writer = new ByteWriter(sizeOfRecord(record));
  writer.u8(FORMAT);
  writer.varint(incarnation);
  writeRecord(writer, record);
  writer.varint(fence);
  return writer.finish();
}

function decodeStored(bytes: Uint8Array): Stored & { readonly fence: number } {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== FORMAT) throw new MalformedBytes("unknown quorum record format");
  const incarnation = reader.varint();
  const record = readRecord(reader);
  return { record, incarnation, fence: reader.remaining > 0 ? reader.varint() : 0 };
}
