/** Level's iterators over entries, keys and values. Each reads a snapshot of the store. */
import { isThenable, ownCopy } from "@titan/kv-common";
import {
  AbstractIterator,
  AbstractKeyIterator,
  AbstractSnapshot,
  AbstractValueIterator,
} from "abstract-level";
import type { Bitcask } from "../api/bitcask.js";
import type { Row, RowSource } from "../engine/read/scan.js";
import { END } from "../engine/read/scan-iterators.js";
import { accessToSnapshot, markAsScan, Snapshot } from "../engine/read/snapshot.js";
import type { ScanOptions } from "../model/options.js";
import type { SharedSnapshot } from "../shared/api/reads.js";
import type { SharedBytes } from "../shared/api/signatures.js";
import { BitcaskLevelError, toLevelError } from "./level-error.js";
import { type LevelRange, toScanOptions } from "./level-options.js";
import {
  fromStoredKey,
  inFormat,
  type LevelFormat,
  type LevelKey,
  storedBytes,
} from "./stored-key.js";

export type LevelStore = Bitcask | SharedBytes;
export type AnySnapshot = Snapshot | SharedSnapshot<Uint8Array, Uint8Array>;

/** What abstract-level hands to `_iterator`, `_keys` and `_values`. */
export interface IteratorRequest extends LevelRange, SnapshotRequest {
  readonly keyEncoding: LevelFormat;
  readonly valueEncoding: LevelFormat;
  readonly keys?: boolean | undefined;
  readonly values?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly limit: number;
  readonly consistent?: unknown;
  readonly highWaterMarkBytes?: unknown;
}

/** A range of a snapshot that can be walked, and sought in both directions. */
export class SnapshotScan {
  readonly request: IteratorRequest;
  readonly #range: ScanOptions;
  readonly #snapshot: AnySnapshot;
  readonly #hasValues: boolean;
  #rows: RowSource;
  #isOutside = false;
  #remaining: number;

  constructor(store: LevelStore, request: IteratorRequest, hasValues: boolean) {
    const { limit, snapshot } = request;
    this.request = request;
    this.#range = { ...toScanOptions(request), consistent: request.consistent !== false };
    this.#snapshot =
      snapshot?.source ??
      ("isRaw" in store ? store.snapshotForScan() : markAsScan(store.snapshot()));
    this.#hasValues = hasValues;
    // abstract-level treats any other value as no limit.
    this.#remaining = Number.isInteger(limit) && limit >= 0 ? limit : Infinity;
    this.#rows = this.#walk(this.#range);
    if (this.#remaining === 0) this.close();
  }

  /** Goes to `target` or, if that is absent, to the next key in the scan's direction. */
  seek(target: Uint8Array): void {
    this.#isOutside = !isInRange(target, this.#range);
    if (this.#isOutside) return;
    const start = this.#range.reverse
      ? { lt: undefined, lte: target }
      : { gt: undefined, gte: target };
    this.#rows.end();
    this.#rows = this.#walk({ ...this.#range, ...start });
  }

  /** The next row, as a promise only if it has to be waited for. @throws BitcaskLevelError */
  next(): Row | typeof END | Promise<Row | typeof END> {
    const row = this.#isOutside ? END : this.#rows.take();
    return isThenable(row) || this.request.signal ? this.#awaited(row) : this.#counted(row);
  }

  close(): void {
    this.#isOutside = true;
    this.#rows.end();
    if (!this.request.snapshot) this.#snapshot.release();
  }

  async #awaited(next: ReturnType<RowSource["take"]>): Promise<Row | typeof END> {
    let row: Row | typeof END;
    try {
      row = this.#counted(await next);
    } catch (error) {
      throw toLevelError(error);
    }
    const { signal } = this.request;
    if (signal?.aborted !== true) return row;
    const message = "the read was aborted";
    throw new BitcaskLevelError({ code: "LEVEL_ABORTED", message, cause: signal.reason });
  }

  #counted(row: Row | typeof END): Row | typeof END {
    // Close at the limit, since a caller that asks for one row often never closes the iterator.
    if (row !== END && --this.#remaining <= 0) this.close();
    return row;
  }

  #walk(range: ScanOptions): RowSource {
    const snapshot = this.#snapshot;
    if (snapshot instanceof Snapshot) {
      return accessToSnapshot(snapshot).scans().rows(range, this.#hasValues);
    }
    // A shared store fetches its rows in pages.
    const rows = this.#hasValues ? snapshot.entries(range) : keysOnly(snapshot.keys(range));
    return {
      take: () => rows.next().then((result) => (result.done === true ? END : result.value)),
      end: () => void rows.return?.().catch(() => undefined),
    };
  }
}

const NO_VALUE = new Uint8Array(0);

async function* keysOnly(keys: AsyncIterable<Uint8Array>): AsyncIterableIterator<Row> {
  for await (const key of keys) yield { key, value: NO_VALUE };
}

function isInRange(key: Uint8Array, { gt, gte, lt, lte }: ScanOptions): boolean {
  const order = (bound: LevelKey) => Buffer.compare(key, Buffer.from(bound));
  if (gt !== undefined && order(gt) <= 0) return false;
  if (gte !== undefined && order(gte) < 0) return false;
  if (lt !== undefined && order(lt) >= 0) return false;
  return lte === undefined || order(lte) <= 0;
}

type IteratorClass = new (db: object, scan: SnapshotScan) => object;

/** Extends one of abstract-level's three iterator classes, which all have the same hooks. */
function overScan(
  base: unknown,
  toItem: (row: Row, request: IteratorRequest) => unknown,
): IteratorClass {
  return class BitcaskIterator extends (base as new (db: object, options: object) => object) {
    readonly #scan: SnapshotScan;

    constructor(db: object, scan: SnapshotScan) {
      super(db, scan.request);
      this.#scan = scan;
    }

    /** abstract-level awaits the result, so it need not be a promise. */
    _next(): unknown {
      const row = this.#scan.next();
      return isThenable(row) ? row.then((read) => this.#itemOf(read)) : this.#itemOf(row);
    }

    /** As in classic-level, a batch ends with the row that exceeds `highWaterMarkBytes`. */
    async _nextv(size: number): Promise<unknown[]> {
      const { highWaterMarkBytes: mark } = this.#scan.request;
      let room = typeof mark === "number" && mark >= 0 ? mark : Infinity;
      const items: unknown[] = [];
      while (items.length < size && room >= 0) {
        const next = this.#scan.next();
        const row = isThenable(next) ? await next : next;
        if (row === END) break;
        items.push(this.#itemOf(row));
        room -= row.key.length + row.value.length;
      }
      return items;
    }

    #itemOf(row: Row | typeof END): unknown {
      return row === END ? undefined : toItem(row, this.#scan.request);
    }

    _seek(target: LevelKey): void {
      this.#scan.seek(storedBytes(target));
    }

    async _close(): Promise<void> {
      this.#scan.close();
    }
  };
}

function keyOf({ key }: Row, { keyEncoding }: IteratorRequest): string | Uint8Array {
  return inFormat(fromStoredKey(key), keyEncoding);
}

function valueOf({ value }: Row, { valueEncoding }: IteratorRequest): string | Uint8Array {
  return inFormat(valueEncoding === "utf8" ? value : ownCopy(value), valueEncoding);
}

export const EntryIterator = overScan(AbstractIterator, (row, request) => [
  request.keys === false ? undefined : keyOf(row, request),
  request.values === false ? undefined : valueOf(row, request),
]);
export const KeyIterator = overScan(AbstractKeyIterator, keyOf);
export const ValueIterator = overScan(AbstractValueIterator, valueOf);

/** abstract-level's class, with the constructor that its types leave out. */
const ResourceSnapshot = AbstractSnapshot as unknown as new (options: object) => AbstractSnapshot;

/** What `db.snapshot()` gives: the store's snapshot, released when it is closed. */
export class BitcaskLevelSnapshot extends ResourceSnapshot {
  /** The store's snapshot, which reads go through. */
  readonly source: Snapshot | SharedSnapshot<Uint8Array, Uint8Array>;

  /** @internal @param options as abstract-level hands them over: they name the owner */
  constructor(options: object, source: AnySnapshot) {
    super(options);
    this.source = source;
  }

  /** Called by abstract-level once nobody uses the snapshot. */
  protected async _close(): Promise<void> {
    this.source.release();
  }
}

/** The explicit snapshot among a read's options, or else the store. */
export function sourceOf(
  store: LevelStore,
  { snapshot }: SnapshotRequest,
): LevelStore | AnySnapshot {
  return snapshot?.source ?? store;
}

/** Options of a read, as abstract-level hands them over. */
export interface SnapshotRequest {
  readonly snapshot?: BitcaskLevelSnapshot | null | undefined;
}
