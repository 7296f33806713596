/** The calls on ranges of keys: reading, counting and deleting them. */
import type * as kv from "@titan/kv-common";
import { checkDeletedRange, ORDERED_RANGE, skippingErrors, withOwnBounds } from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import type { KeyValue, ScanRequest } from "@titan/proto";
import { partlyDone } from "../../call/many.js";
import { type ClientError, isClientError } from "../../model/errors.js";
import { BOUNDS, type Key, NO_BYTES, toKeyRange } from "../../model/keys.js";
import { freshness } from "../../model/messages.js";
import { CALL_OPTIONS, checkFlag, checkOptional } from "../../model/options.js";
import { QUORUM_OPTIONS, readQuorum, writeQuorum } from "../../model/quorum-options.js";
import type { QuorumOptions, ReadOptions, WithQuorum } from "../../model/requests.js";
import type { View } from "../view/view.js";
import { countInSnapshot } from "./count-in-snapshot.js";
import { isWeakRead } from "./get-many.js";
import { type Page, PageRows } from "./page-rows.js";

/** Which keys are read, in byte order. Without bounds: all of them. */
export interface RangeOptions
  extends kv.ScanOptions<ClientError>,
    Pick<ReadOptions, "consistency" | "maxStalenessMs"> {
  /** The most keys in a page, which bounds memory. @default the server's choice */
  readonly pageSize?: number | undefined;
  /** The deadline of each page, without the consumer's time. @default the client's `timeoutMs` */
  readonly timeoutMs?: number | undefined;
}

/** The options of `scan`, whose `limit` is at least 1. */
export interface ScanOptions extends RangeOptions {
  /** The same as `gte`. */
  readonly start?: Key | undefined;
  /** The same as `lt`, but an empty one means no bound. */
  readonly end?: Key | undefined;
  /** Leave the values out. @default false */
  readonly keysOnly?: boolean | undefined;
  /** Reads from this result of `client.snapshot()`. @default the latest data */
  readonly snapshot?: { readonly takenAt: Date } | undefined;
}

/** At least one bound is needed. The deadline holds for each step of the deletion. */
export interface DeleteRangeOptions extends kv.DeleteRangeOptions, QuorumOptions {}

export type CountOptions = WithQuorum<Omit<RangeOptions, "onError">>;

const COUNT_OPTIONS: OptionNames<CountOptions> = {
  ...ORDERED_RANGE,
  pageSize: true,
  consistent: true,
  consistency: true,
  maxStalenessMs: true,
  r: true,
  ...CALL_OPTIONS,
};
const RANGE_OPTIONS: OptionNames<WithQuorum<RangeOptions>> = { ...COUNT_OPTIONS, onError: true };
export const SCAN_OPTIONS: OptionNames<ScanOptions> = {
  ...RANGE_OPTIONS,
  start: true,
  end: true,
  keysOnly: true,
  snapshot: true,
};
const DELETE_RANGE_OPTIONS: OptionNames<DeleteRangeOptions> = {
  ...BOUNDS,
  ...CALL_OPTIONS,
  ...QUORUM_OPTIONS,
};

/** A view of the client, or a snapshot. */
export interface RangeSource {
  readonly keyspace: string;
  readonly caller: Pick<View["caller"], "checkCallable">;
  readonly scanner: Pick<View["scanner"], "pages">;
  readonly transactions: Pick<View["transactions"], "guardSteps">;
}

export function scanRange<Row>(
  view: RangeSource,
  options: WithQuorum<ScanOptions>,
  toRow: (found: KeyValue) => Row,
  quorum?: ScanRequest["quorum"],
): AsyncIterableIterator<Row> {
  return view.transactions.guardSteps(
    new PageRows(pagesOf(view, withOwnBounds(options), toRow, quorum)),
  );
}

function toRequest(
  view: RangeSource,
  options: WithQuorum<ScanOptions>,
  quorum?: ScanRequest["quorum"],
): ScanRequest {
  const { reverse = false, limit, keysOnly = false, pageSize } = options;
  if (![undefined, null, false].includes(options.consistent))
    throw new TypeError(
      "consistent can only be false; a count reads one instant by default, and a scan does in a snapshot()",
    );
  return {
    range: toKeyRange(options),
    keyspace: view.keyspace,
    reverse: checkFlag("reverse", reverse),
    limit: checkOptional(limit, "limit"),
    keysOnly: checkFlag("keysOnly", keysOnly),
    cursor: NO_BYTES,
    pageSize: checkOptional(pageSize, "pageSize", 2 ** 32 - 1),
    read: freshness(options, view.keyspace),
    quorum: quorum ?? readQuorum(options),
  };
}

async function* pagesOf<Row>(
  view: RangeSource,
  options: WithQuorum<ScanOptions>,
  toRow: (found: KeyValue) => Row,
  quorum?: ScanRequest["quorum"],
): AsyncGenerator<Page<KeyValue, Row>, void> {
  const request = toRequest(view, options, quorum);
  const convert = skippingErrors(toRow, options.onError);
  const decode: typeof convert = (item) => {
    if (options.signal?.aborted) view.caller.checkCallable(options);
    return convert(item);
  };
  if (request.range === undefined) return view.caller.checkCallable(options);
  for await (const items of view.scanner.pages(request, options)) yield { items, decode };
}

export function readRange<Row>(
  view: RangeSource,
  call: "entries" | "keys" | "values",
  options: WithQuorum<RangeOptions> | undefined,
  toRow: (found: KeyValue) => Row,
  quorum?: ScanRequest["quorum"],
): AsyncIterableIterator<Row> {
  checkOptions(options, RANGE_OPTIONS, `${call}()`);
  return scanRange(view, toScanOptions(options, call === "keys"), toRow, quorum);
}

/** Converts the limits that the embedded store takes, which include 0 and `Infinity`. */
function toScanOptions(
  options: WithQuorum<RangeOptions> | undefined,
  keysOnly: boolean,
): WithQuorum<ScanOptions> {
  const all = { ...options, keysOnly };
  if (all.limit === 0) return { ...all, limit: undefined, lt: "" };
  return all.limit === Number.POSITIVE_INFINITY ? { ...all, limit: undefined } : all;
}

/**
 * Counts the keys of a range at one instant. It counts what a scan would return only if the caller
 * asks for that or for a weaker read, and in a quorum keyspace, where no write covers two keys.
 */
export async function count(view: View, given?: CountOptions): Promise<number> {
  checkOptions(given, COUNT_OPTIONS, "count()");
  const options = toScanOptions(given, true);
  const request = { ...toRequest(view, options), reverse: false, countOnly: true };
  const { range, limit } = request;
  view.caller.checkCallable(options);
  if (range === undefined) return 0;
  if (options.consistent !== false && !isWeakRead(options)) {
    try {
      return await countInSnapshot(view, range, limit, options);
    } catch (error) {
      if (!isClientError(error) || error.reason !== "NEEDS_CONSENSUS") throw error;
    }
  }
  // A node that ignores `countOnly` sends the keys, so those count too.
  let total = 0;
  const add = (keys: number): void => void (total += keys);
  for await (const { length } of view.scanner.pages(request, options, add)) add(length);
  return total;
}

export async function deleteRange(view: View, options: DeleteRangeOptions): Promise<number> {
  checkOptions(options, DELETE_RANGE_OPTIONS, "deleteRange()");
  checkDeletedRange(options, DELETE_RANGE_OPTIONS, "deleteRange()");
  const { caller, keyspace } = view;
  const range = toKeyRange(options);
  if (range === undefined) {
    caller.checkCallable(options);
    return 0;
  }
  const quorum = writeQuorum(options);
  let deleted = 0;
  let cursor = NO_BYTES;
  try {
    do {
      const request = { range, keyspace, cursor, quorum };
      const { answer } = await caller.call("deleteRange", request, options);
      deleted += answer.deleted;
      cursor = answer.cursor;
    } while (cursor.length > 0);
  } catch (error) {
    throw deleted > 0 ? partlyDone(error) : error;
  }
  return deleted;
}
