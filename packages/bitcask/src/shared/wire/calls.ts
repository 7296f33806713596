/**
 * The arguments and result of each request to a shared store's *owner*, the process that has it
 * open. Arguments are listed in the order in which they are sent.
 */

import type { ByteEntry } from "../../api/atomic/latest-state.js";
import type {
  DeleteRangeOptions,
  IncrementOptions,
  IncrementResult,
  TakeOptions,
  TxnRequest,
} from "../../api/atomic/requests.js";
import type { ByteResult } from "../../api/atomic/transaction.js";
import type { MergeResult } from "../../engine/merge/merge-runner.js";
import type { ViewOptions } from "../../model/coding.js";
import type { ScanOptions, SyncMode } from "../../model/options.js";
import type { BitcaskStats } from "../../model/stats.js";
import type { WireFetch, WirePage } from "./fetched-page.js";
import type {
  Mark,
  Operation,
  Page,
  Receipt,
  Ticket,
  WireRange,
  WireRead,
  WireWrite,
} from "./protocol.js";
import type { TextAsBytes } from "./values.js";

type Bytes = Uint8Array;
type Keys = readonly Bytes[];
type Expiry = [ttlMs?: number | undefined, expiresAtMs?: number | undefined];
/**
 * The keys and ranges that a retried transaction has read, and that others must not write during
 * its next attempt.
 */
export type Claim = readonly [reads: (readonly [key: Bytes])[], ranges: WireRange[]];
/** A step of a count. It has the last key if it has reached its limit. */
export type Counted = readonly [count: number, last: Bytes | undefined];

/**
 * An `id` argument identifies a resource, such as a cursor, that the owner keeps for the caller
 * until `release`.
 */
interface Calls {
  ping(): number;
  release(id: number): void;
  get(key: Bytes, snapshotId?: number): Bytes | undefined;
  getEntry(key: Bytes): readonly [value: Bytes, ttlMs: number | undefined] | undefined;
  getMany(keys: Keys, snapshotId: number | undefined, consistent: boolean): (Bytes | undefined)[];
  has(key: Bytes, snapshotId?: number): boolean;
  /** @returns the snapshot's log position */
  snapshot(id: number, isScan: boolean): number;
  /** With `since`, it fails unless the range is as it was at that position. */
  scan(
    id: number,
    range: ScanOptions,
    values: boolean,
    snapshotId?: number,
    since?: number,
    countOnly?: boolean,
    isForDeletion?: boolean,
  ): Page;
  nextRows(id: number, countOnly?: boolean): Page;
  /** `markedBy` is the id of the owner that sent the mark. */
  watch(
    id: number,
    from: string,
    to: string,
    keysOnly: boolean,
    maxBytes: number,
    ...rest: [cursorId: number | undefined, mark: Mark | undefined, markedBy: string | undefined]
  ): number;
  stats(): BitcaskStats;
  readLatest(id: number, keys: Keys, isFrozen?: boolean): WireRead[];
  /**
   * With `fetch`, the span is empty, and an owner that declines it sends no `page`. With
   * `countUpTo`, a read-only transaction gets `counted` instead of entries.
   */
  scanLatest(
    id: number,
    from: Bytes,
    to: Bytes,
    ...rest: [
      reverse: boolean,
      limit: number,
      isFrozen: boolean,
      fetch?: WireFetch | undefined,
      keysOnly?: boolean,
      countUpTo?: number,
    ]
  ): readonly [
    entries: WireRead[],
    hasMore: boolean,
    page?: WirePage | undefined,
    counted?: Counted,
  ];
  freeze(id: number, isQuery: boolean): void;
  /** @returns the keys in conflict, if any */
  validate(id: number, reads: WireRead[], ranges: WireRange[]): Keys | undefined;
  awaitTurn(
    id: number,
    ...rest: [keys: Keys, contested: Keys, expectedMs: number, maxMs: number, Claim | undefined]
  ): WireRead[];
  awaitEntry(from: string, to: string): void;
  merge(all: boolean): MergeResult;
  sync(): void;
  put(
    key: Bytes | TextAsBytes,
    value: Bytes | TextAsBytes,
    sync: SyncMode,
    ...expiry: Expiry
  ): void;
  delete(key: Bytes, sync: SyncMode): boolean;
  batch(rows: (readonly [key: Bytes, value: Bytes | undefined, ...Expiry])[], sync: SyncMode): void;
  /** `rounded` marks the conditions of a JSON view. */
  txn(request: TxnRequest<Bytes>, sync: SyncMode, rounded?: boolean[]): ByteResult;
  increment(key: Bytes, delta: number, options: IncrementOptions): IncrementResult;
  expire(key: Bytes, ttlMs: number | undefined, sync: SyncMode): boolean;
  deleteRange(options: DeleteRangeOptions, allowOvertaking: boolean): number;
  /**
   * With a `view` of built-in types, it removes only the entries that decode. With `isForRemoval`,
   * the hold is a step of a take without `holdMs`, and need not be recorded.
   */
  take(options: TakeOptions & { readonly view?: ViewOptions }, isForRemoval?: true): ByteEntry[];
  /** @returns the keys in conflict, if any */
  commit(
    id: number,
    reads: WireRead[],
    ranges: WireRange[],
    ...rest: [writes: WireWrite[], sync: SyncMode, yields?: boolean, wantsNotice?: boolean]
  ): Keys | undefined;
  /** @returns a receipt for each write that has happened; nothing if the receipts are lost */
  settle(ticket: Ticket, ids: readonly number[]): (Receipt | undefined)[] | undefined;
  /** Tells the owner that it can drop the receipts (recorded write results) of these calls. */
  confirm(upToId: number, except: readonly number[]): void;
}

export type Arguments<O extends Operation> = Readonly<Parameters<Calls[O]>>;
export type Result<O extends Operation> = ReturnType<Calls[O]>;

type Unchecked<List> = { readonly [At in keyof List]: unknown };
/** The arguments as the owner receives them: it has to check each before use. */
export type Received<O extends Operation> = Unchecked<Parameters<Calls[O]>>;
