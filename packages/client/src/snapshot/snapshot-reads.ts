/** Reads keys and ranges of a snapshot, in as many calls as they need. */

import type { GetResponse, KeyValue, ScanRequest } from "@titan/proto";
import { notApplied } from "../errors.js";
import { forMany } from "../many.js";
import type { CallOptions } from "../requests.js";
import { nothing, wholeMs } from "../retry/call-scope.js";
import type { SnapshotHandle } from "./snapshot-lease.js";

const KEYS_PER_CALL = 1_000;
const KEY_BYTES_PER_CALL = 128 * 1024;
/** The number of calls of one `getMany` at a time. */
const LANES = 4;

/** @returns one result for each key, within one deadline */
export async function readKeys(
  handle: SnapshotHandle,
  request: { readonly keyspace: string; readonly keys: Uint8Array[]; readonly keysOnly: boolean },
  { timeoutMs, signal }: CallOptions,
): Promise<GetResponse[]> {
  const { keys } = request;
  const { caller } = handle.lease;
  const { clock } = caller.context;
  handle.check({ timeoutMs, signal });
  const endMs = clock.monotonicMs() + (timeoutMs ?? caller.options.timeoutMs);
  const readPart = async (part: Uint8Array[]): Promise<GetResponse[]> => {
    const found: GetResponse[] = [];
    while (found.length < part.length) {
      const some = firstKeys(part, found.length);
      const options = { timeoutMs: wholeMs(endMs - clock.monotonicMs()), signal };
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
  return (await forMany(caller, parts, readPart, {})).flat();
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
    // The reader may leave before it gets there.
    ahead?.catch(nothing);
    if (entries.length > 0) yield entries;
    if (isLast) return;
    if (!handle.isOpen) handle.check(options);
    next = ahead ?? fetchPage(cursor);
  }
}
