/**
 * The store as it will be once every queued write is applied. Atomic changes read this state and
 * queue their records in one synchronous step, so no write can come between the two, and they share
 * group commits like any other write.
 *
 * A step may build on a write that later fails. That is safe because the write queue refuses
 * everything behind a refused write, and a crash leaves a prefix of the log. A step that writes
 * nothing waits in the queue too, so its answer never rests on a write that did not happen.
 */
import { turnOfEventLoop } from "@titan/platform";
import { asBuffer } from "../bytes.js";
import { BitcaskError, isBitcaskError } from "../errors.js";
import { createLocation } from "../keydir/location.js";
import type { SyncMode } from "../options.js";
import type { Store } from "../store.js";
import type { QueuedRecord } from "../write/write-backlog.js";
import { type QueuedWrite, QueuedWrites } from "./queued-writes.js";
import type { StoredEntry } from "./requests.js";

const IDLE_ANSWERS_PER_TURN = 256;

export type ByteEntry = StoredEntry<Uint8Array, Uint8Array>;

/** A key's value at one point in the order of writes. Valid only during the step that found it. */
export interface Version {
  readonly key: Uint8Array;
  /** In the store's time; 0 means never. */
  readonly expiresAt: number;
  /** Returns a copy of the value, blocking if it has to read the disk. */
  read(): Uint8Array;
}

export interface FoundVersion extends Version {
  /** The write that made it: its sequence number, or the write itself while it is queued. */
  readonly origin: number | QueuedWrite;
}

/** What a step has decided. */
export interface Decision<T> {
  readonly records: readonly QueuedRecord[];
  readonly result: T;
  /** Called within the step, once the queue has accepted the records. */
  readonly onQueued?: () => void;
}

export class LatestState {
  readonly store: Store;
  readonly queued: QueuedWrites;
  #idleAnswers = 0;

  constructor(store: Store) {
    this.store = store;
    this.queued = new QueuedWrites(store.queue.backlog, store.options.unpacker);
  }

  /**
   * Decides at the call's place in the order of writes, and answers when the decision is stored.
   * @param bytes size of the call's arguments, for the bounds of the queue
   */
  async change<T>(bytes: number, sync: SyncMode, decide: () => Decision<T>): Promise<T> {
    const { queue } = this.store;
    return this.inTurn(bytes, async () => {
      let decision: Decision<T>;
      try {
        decision = decide();
      } catch (error) {
        await queue.append([], "never");
        await this.pause();
        throw asNotApplied(error);
      }
      const { records, result, onQueued } = decision;
      const stored = queue.append(records, sync);
      onQueued?.();
      await stored;
      if (records.length === 0) await this.pause();
      return result;
    });
  }

  /**
   * Awaited before the answer of a call that wrote nothing. It gives the event loop a turn now and
   * then, or a loop that retries a `cas` would starve the code that it is waiting for.
   */
  pause(): Promise<void> | undefined {
    return ++this.#idleAnswers % IDLE_ANSWERS_PER_TURN === 0 ? turnOfEventLoop() : undefined;
  }

  /** Runs `step` at the call's place in the order of writes. Only a step may call `find`. */
  inTurn<T>(bytes: number, step: () => T): T | Promise<Awaited<T>> {
    this.store.health.assertSound();
    return this.store.queue.inTurn(bytes, () => {
      this.queued.catchUp();
      try {
        return step();
      } catch (error) {
        throw asNotApplied(error);
      }
    });
  }

  /** The latest version of `key`, or `undefined` if it is absent, deleted or expired. */
  find(key: Uint8Array, keyText = toKeyText(key)): FoundVersion | undefined {
    const { keydir, time, reader, files } = this.store;
    const write = this.queued.newest.get(keyText);
    if (write !== undefined) {
      if (write.isDelete || time.hasExpired(write.expiresAt)) return undefined;
      return {
        key,
        expiresAt: write.expiresAt,
        origin: write,
        read: () => this.queued.read(write),
      };
    }
    const location = createLocation();
    if (!keydir.get(key, location) || time.hasExpired(location.expiresAt)) return undefined;
    const read = () => reader.readSync(key, location, files.get(location.fileId));
    return { key, expiresAt: location.expiresAt, origin: location.sequence, read };
  }

  entryOf(version: Version): ByteEntry {
    const entry = { key: new Uint8Array(version.key), value: version.read() };
    if (version.expiresAt === 0) return entry;
    return { ...entry, ttlMs: Math.max(1, version.expiresAt - this.store.time.now()) };
  }
}

export function deletionOf(key: Uint8Array): QueuedRecord {
  return { key, value: undefined, expiresAt: 0 };
}

/** Errors of reads have no outcome. One that ends a change has to say that nothing was written. */
function asNotApplied(error: unknown): unknown {
  if (!isBitcaskError(error) || error.outcome !== undefined) return error;
  const { code, message, file, offset, key, cause } = error;
  return new BitcaskError({ code, message, file, offset, key, cause, outcome: "not-applied" });
}

/** Keys as Latin-1 strings, one character per byte: they sort in byte order and can index a Map. */
/** A key as a Latin-1 string, one character per byte: such strings sort in byte order and index a Map. */
export function toKeyText(key: Uint8Array): string {
  return asBuffer(key).toString("latin1");
}

export function fromKeyText(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "latin1"));
}
