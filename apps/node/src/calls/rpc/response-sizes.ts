/** Estimates the size of each kind of response, so that a call can reserve it in the memory budget. */

import { fetchedBytes } from "@titan/kv-common";
import type {
  GetManyRequest,
  GetManyResponse,
  KeyValue,
  ScanSnapshotResponse,
  TxnRequest,
  TxnResponse,
} from "@titan/proto";
import type { KvLimits } from "../../model/kv/limits.js";

type Limits = Pick<KvLimits, "valueBytes" | "responseBytes">;

export interface ResponseSize<Request = unknown, Response = unknown> {
  readonly of: (response: Response) => number;
  /** Replaces `of` in a pipeline, which adds its own overhead to each response. */
  readonly inPipeline?: (response: Response) => number;
  /**
   * The bytes to reserve before the call starts. Unlike a read, a write cannot be run again if its
   * response turns out not to fit, so it reserves the largest response that it can return.
   */
  readonly before?: (request: Request, limits: Limits) => number;
  /** The bytes that a multi-key read reserves for its retry after it has run out of memory. */
  readonly atMost?: (request: Request, limits: Limits) => number;
}

type Valued = Pick<KeyValue, "value" | "versions"> & { readonly key?: Uint8Array };

/** The overhead of an entry, in addition to its key and values. */
const ENTRY_BYTES = 48;
/** The overhead of a result in a pipeline (a stream of calls), in addition to its value. */
const RESULT_BYTES = 24;
/** A page of a backup has 1 MiB, and is held both decoded and as a peer sent it. */
export const BACKUP_PAGE_BYTES = 2 * 1024 * 1024;

/** For a response without keys or values. */
export const SMALL: ResponseSize = { of: () => 0 };

export const ENTRIES: ResponseSize<unknown, { readonly entries: readonly Valued[] }> = {
  of: ({ entries }) => sum(entries, bytesOfEntry),
};

export const RESULTS: ResponseSize<unknown, { readonly results: readonly Valued[] }> = {
  of: ({ results }) => sum(results, bytesOfEntry),
};

export const GET_MANY_RESULTS: ResponseSize<GetManyRequest, GetManyResponse> = {
  of: (response) => RESULTS.of(response) + bytesOfPage(response.page),
  inPipeline: ({ results, page }) =>
    sum(results, ({ value }) => value.length + RESULT_BYTES) + bytesOfPage(page),
  // A scan asks for all of its memory at once, so its need is known when it is refused.
  atMost: ({ gets, scan }, limits) => (scan ? 0 : mostOfGets(gets.length, limits)),
};

function bytesOfPage(page: GetManyResponse["page"]): number {
  return page?.packed?.length ?? sum(page?.rows ?? [], fetchedBytes);
}

export const SNAPSHOT_PAGE: ResponseSize<unknown, ScanSnapshotResponse> = {
  of: (response) =>
    ENTRIES.of(response) + (response.fetched ? GET_MANY_RESULTS.of(response.fetched) : 0),
};

export const TXN_RESULTS: ResponseSize<TxnRequest, TxnResponse> = {
  of: (response) => sumOfGets(response, bytesOfEntry),
  inPipeline: (response) => sumOfGets(response, bytesOfValues),
  before: ({ then, otherwise }, limits) =>
    mostOfGets(Math.max(countGets(then), countGets(otherwise)), limits),
};

export function mostOfGets(count: number, { valueBytes, responseBytes }: Limits): number {
  return Math.min(count * valueBytes, responseBytes);
}

function countGets(steps: TxnRequest["then"]): number {
  return sum(steps, ({ operation }) => (operation?.$case === "get" ? 1 : 0));
}

function sumOfGets({ results }: TxnResponse, bytesOf: (entry: Valued) => number): number {
  return sum(results, ({ result }) => (result?.$case === "get" ? bytesOf(result.value) : 0));
}

export function bytesOfEntry(entry: Valued | undefined): number {
  return entry === undefined ? 0 : ENTRY_BYTES + (entry.key?.length ?? 0) + bytesOfValues(entry);
}

export function bytesOfValues({ value, versions }: Valued): number {
  return value.length + (versions ? sum(versions.siblings, (one) => one.value.length) : 0);
}

export function sum<Item>(items: readonly Item[], amountOf: (item: Item) => number): number {
  let total = 0;
  for (const item of items) total += amountOf(item);
  return total;
}
