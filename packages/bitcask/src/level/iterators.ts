/** Level's iterators over entries, keys and values. Each reads a snapshot of the store. */
import {
  AbstractIterator,
  AbstractKeyIterator,
  AbstractSnapshot,
  AbstractValueIterator,
} from "abstract-level";
import type { Bitcask } from "../api/bitcask.js";
import { markAsScan, type Snapshot } from "../engine/read/snapshot.js";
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
type AnySnapshot = Snapshot | SharedSnapshot<Uint8Array, Uint8Array>;

/** What abstract-level hands to `_iterator`, `_keys` and `_values`. */
export interface IteratorRequest extends LevelRange, SnapshotRequest {
  readonly keyEncoding: LevelFormat;
  readonly valueEncoding: LevelFormat;
  readonly keys?: boolean | undefined;
  readonly values?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly limit: number;
  readonly consistent?: unknown;
}

/** A stored key, and its value unless the scan is of keys only. */
interface Row {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
}

/** A range of a snapshot that can be walked, and sought in both directions. */
export class SnapshotScan {
  readonly request: IteratorRequest;
  readonly #range: ScanOptions;
  readonly #snapshot: AnySnapshot;
  readonly #hasValues: boolean;
  #rows: AsyncIterableIterator<Row>;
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
    // abstract-level takes any other value for no limit.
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
    this.#endWalk();
    this.#rows = this.#walk({ ...this.#range, ...start });
  }

  /** @returns `undefined` at the end of the range */
  async next(): Promise<Row | undefined> {
    if (this.#isOutside) return undefined;
    const result = await this.#rows.next();
    if (result.done === true) return undefined;
    // A caller that asks for one row takes one step, and often never closes the iterator.
    if (--this.#remaining <= 0) this.close();
    return result.value;
  }

  close(): void {
    this.#isOutside = true;
    this.#endWalk();
    if (!this.request.snapshot) this.#snapshot.release();
  }

  #endWalk(): void {
    this.#rows.return?.().catch(() => undefined);
  }

  #walk(range: ScanOptions): AsyncIterableIterator<Row> {
    return this.#hasValues ? this.#snapshot.entries(range) : keysOnly(this.#snapshot.keys(range));
  }
}

async function* keysOnly(keys: AsyncIterable<Uint8Array>): AsyncIterableIterator<Row> {
  for await (const key of keys) yield { key };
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

    async _next(): Promise<unknown> {
      let row: Row | undefined;
      try {
        row = await this.#scan.next();
      } catch (error) {
        throw toLevelError(error);
      }
      const { request } = this.#scan;
      if (request.signal?.aborted !== true) return row && toItem(row, request);
      const message = "the read was aborted";
      throw new BitcaskLevelError({ code: "LEVEL_ABORTED", message, cause: request.signal.reason });
    }

    async _nextv(size: number): Promise<unknown[]> {
      const items: unknown[] = [];
      while (items.length < size) {
        const item = await this._next();
        if (item === undefined) break;
        items.push(item);
      }
      return items;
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
  if (value === undefined) throw new Error("assertion: the scan returned no value");
  return inFormat(value, valueEncoding);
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
  readonly source: AnySnapshot;

  /** @param options as abstract-level hands them over: they name the owner */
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
