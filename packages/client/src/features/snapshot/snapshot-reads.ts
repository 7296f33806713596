/** Reads keys and ranges of a snapshot, in as many calls as they need. */

import { PART_OF, type PartOptions, withTimeLeft } from "@titan/kv-common";
import type { GetResponse, KeyValue, ScanRequest } from "@titan/proto";
import { forMany } from "../../call/many.js";
import { nothing, wholeMs } from "../../model/call-scope.js";
import { isClientError, notApplied } from "../../model/errors.js";
import type { CallOptions } from "../../model/requests.js";
import type { SnapshotHandle } from "./snapshot-lease.js";

const KEYS_PER_CALL = 1_000;
const KEY_BYTES_PER_CALL = 128 * 1024;
/** How many requests one `getMany` sends concurrently. */
const LANES = 4;
/** Large values are fetched one after the other, so a batch stays small. */
const KEYS_PER_BATCH = 64;
/**
 * Errors that a single key can cause. After one of them, the keys of a batch are retried separately.
 */
const KEY_ERRORS: ReadonlySet<string> = new Set([
  "CLIENT_INVALID_ARGUMENT",
  "CLIENT_PERMISSION_DENIED",
  "CLIENT_DATA_LOSS",
]);

interface Batch {
  readonly keyspace: string;
  readonly keysOnly: boolean;
  readonly keys: Uint8Array[];
  readonly results: Promise<GetResponse[]>;
}

/** The batch of each snapshot that has not been sent yet. */
const gathering = new WeakMap<SnapshotHandle, Batch>();

/** Reads one key. Reads in the same tick are batched, unless they have their own timeout or signal. */
export async function readKey(
  handle: SnapshotHandle,
  request: Pick<Batch, "keyspace" | "keysOnly">,
  key: Uint8Array,
  options: CallOptions,
): Promise<GetResponse> {
  if (options.timeoutMs === undefined && options.signal === undefined) {
    const { keys, results } = batchFor(handle, request);
    const at = keys.push(key) - 1;
    try {
      return (await results)[at] as GetResponse;
    } catch (error) {
      if (keys.length === 1 || !isClientError(error) || !KEY_ERRORS.has(error.code)) throw error;
    }
  }
  return (await readKeys(handle, { ...request, keys: [key] }, options))[0] as GetResponse;
}

function batchFor(
  handle: SnapshotHandle,
  { keyspace, keysOnly }: Pick<Batch, "keyspace" | "keysOnly">,
): Batch {
  const open = gathering.get(handle);
  const isAlike = open?.keyspace === keyspace && open.keysOnly === keysOnly;
  if (isAlike && open.keys.length < KEYS_PER_BATCH) return open;
  const keys: Uint8Array[] = [];
  const results = Promise.resolve().then(() => {
    if (gathering.get(handle)?.keys === keys) gathering.delete(handle);
    return readKeys(handle, { keyspace, keysOnly, keys }, {});
  });
  const batch = { keyspace, keysOnly, keys, results };
  gathering.set(handle, batch);
  return batch;
}

/** @returns one result for each key, within one deadline */
export async function readKeys(
  handle: SnapshotHandle,
  request: { readonly keyspace: string; readonly keys: Uint8Array[]; readonly keysOnly: boolean },
  { timeoutMs, signal, [PART_OF]: whole }: PartOptions,
): Promise<GetResponse[]> {
  const { keys } = request;
  const { caller } = handle.lease;
  const { clock } = caller.context;
  handle.check({ timeoutMs, signal });
  const totalMs = timeoutMs ?? caller.options.timeoutMs;
  const endMs = clock.monotonicMs() + totalMs;
  const readPart = async (part: Uint8Array[]): Promise<GetResponse[]> => {
    const found: GetResponse[] = [];
    while (found.length < part.length) {
      const some = firstKeys(part, found.length);
      const leftMs = wholeMs(endMs - clock.monotonicMs());
      const options = withTimeLeft({ signal, [PART_OF]: whole }, totalMs, leftMs);
      const call = { ...request, keys: some };
      const { results } = await handle.read("readSnapshot", call, options);
      if (results.length === 0 || results.length > some.length) {
        throw notApplied("CLIENT_PROTOCOL", "the server did not return one result for each key");
      }
      found.push(...results);
    }
    return found;
  };
  if (keys.length <= KEYS_PER_CALL) return readPart(keys);
  const size = Math.ceil(keys.length / LANES);
  const parts = Array.from({ length: LANES }, (_, at) => keys.slice(at * size, (at + 1) * size));
  return (await forMany(caller, parts, readPart, { timeoutMs, [PART_OF]: whole })).flat();
}

function firstKeys(keys: readonly Uint8Array[], from: number): Uint8Array[] {
  const some = keys.slice(from, from + KEYS_PER_CALL);
  let bytes = 0;
  const last = some.findIndex(({ length }) => (bytes += length) >= KEY_BYTES_PER_CALL);
  return last < 0 ? some : some.slice(0, last + 1);
}

/** Yields the pages of a range. A scan that has gone beyond its first page reads one ahead. */
export async function* readPages(
  handle: SnapshotHandle,
  request: ScanRequest,
  { timeoutMs, signal }: CallOptions,
): AsyncGenerator<KeyValue[], void> {
  const { keyspace, range, reverse, keysOnly } = request;
  const options = { timeoutMs, signal };
  let wanted = request.limit || Infinity;
  const fetchPage = (cursor: Uint8Array) => {
    const pageSize = Math.min(request.pageSize || Infinity, wanted);
    const page = { keyspace, range, reverse, keysOnly, cursor };
    const size = pageSize < 2 ** 32 ? pageSize : 0;
    return handle.read("scanSnapshot", { ...page, pageSize: size }, options);
  };
  let next = fetchPage(request.cursor);
  for (let isFirst = true; ; isFirst = false) {
    const { entries, cursor } = await next;
    if (entries.length > wanted || (entries.length === 0 && cursor.length > 0)) {
      throw notApplied("CLIENT_PROTOCOL", "the server returned a page of the wrong size");
    }
    wanted -= entries.length;
    const isLast = wanted === 0 || cursor.length === 0;
    const ahead = isFirst || isLast ? undefined : fetchPage(cursor);
    // The reader may stop before it awaits this page, which must not cause an unhandled rejection.
    ahead?.catch(nothing);
    if (entries.length > 0) yield entries;
    if (isLast) return;
    if (!handle.isOpen) handle.check(options);
    next = ahead ?? fetchPage(cursor);
  }
}
