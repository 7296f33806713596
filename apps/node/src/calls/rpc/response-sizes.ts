/** How much memory the answer to a call takes, or may take. */

import type { GetResponse, KeyValue, TxnRequest } from "@titan/proto";
import { type KvLimits, MAX_TAKE_BYTES } from "../../model/kv/limits.js";
import type { MethodName, RequestOf, ResponseOf } from "./calls.js";

type Limits = Pick<KvLimits, "valueBytes" | "responseBytes">;

export interface AnswerSize<Request = unknown, Response = unknown> {
  of(response: Response): number;
  /**
   * What is reserved before the call starts. A write cannot start again once it knows its answer,
   * so this is the most that it can return.
   */
  before?(request: Request, limits: Limits): number;
  /** What a read of many keys waits for, having found too little memory for some of them. */
  atMost?(request: Request, limits: Limits): number;
}

type Valued = Pick<KeyValue, "value" | "versions"> & { readonly key?: Uint8Array };

/** What an entry takes beside its key and values. */
const ENTRY_BYTES = 48;
/** A page of a backup has 1 MiB, and is held both decoded and as a peer sent it. */
const BACKUP_PAGE_BYTES = 2 * 1024 * 1024;

const SIZES: { readonly [Name in MethodName]?: AnswerSize<RequestOf<Name>, ResponseOf<Name>> } = {
  get: { of: bytesOfEntry },
  getMany: {
    of: ({ results }) => bytesOfEntries(results),
    atMost: ({ gets }, limits) => mostOfGets(gets.length, limits),
  },
  compareAndSet: {
    of: ({ current }) => bytesOfEntry(current),
    before: (_request, { valueBytes }) => valueBytes,
  },
  txn: {
    of: ({ results }) =>
      sum(results, ({ result }) => (result?.$case === "get" ? bytesOfEntry(result.value) : 0)),
    before: ({ then, otherwise }, limits) =>
      mostOfGets(Math.max(countGets(then), countGets(otherwise)), limits),
  },
  commit: { of: ({ conflicts }) => sum(conflicts, ({ length }) => length) },
  take: {
    of: ({ entries }) => bytesOfEntries(entries),
    before: (_request, { valueBytes }) => Math.max(MAX_TAKE_BYTES, valueBytes),
  },
  readPin: { of: ({ entries }) => bytesOfEntries(entries), before: () => BACKUP_PAGE_BYTES },
  listChanges: { of: ({ changes }) => changes.length, before: () => BACKUP_PAGE_BYTES },
  readSnapshot: { of: ({ results }) => bytesOfEntries(results) },
  scanSnapshot: { of: ({ entries }) => bytesOfEntries(entries) },
  scan: { of: ({ entries }) => bytesOfEntries(entries) },
  watch: { of: ({ changes }) => sum(changes, ({ entry }) => bytesOfEntry(entry)) },
};

/** Undefined for a call whose answer is always small. */
export function answerSizeOf(method: MethodName): AnswerSize | undefined {
  return SIZES[method];
}

function mostOfGets(count: number, { valueBytes, responseBytes }: Limits): number {
  return Math.min(count * valueBytes, responseBytes);
}

function countGets(steps: TxnRequest["then"]): number {
  return sum(steps, ({ operation }) => (operation?.$case === "get" ? 1 : 0));
}

function bytesOfEntries(entries: readonly Valued[]): number {
  return sum(entries, bytesOfEntry);
}

function bytesOfEntry(entry: Valued | GetResponse | undefined): number {
  if (entry === undefined) return 0;
  const { key, value, versions } = entry as Valued;
  const siblings = versions === undefined ? 0 : sum(versions.siblings, (one) => one.value.length);
  return ENTRY_BYTES + (key?.length ?? 0) + value.length + siblings;
}

function sum<Item>(items: readonly Item[], amountOf: (item: Item) => number): number {
  let total = 0;
  for (const item of items) total += amountOf(item);
  return total;
}
