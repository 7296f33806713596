/**
 * The entries that a watch or mirror begins with, consistent with a position in the history.
 *
 * Servers cannot scan as of a revision, so the range is read in parts, as in "DBLog: A Watermark
 * Based Change-Data-Capture Framework" (Andreakis and Papapanagiotou, 2020). After a part has been
 * scanned, the history is read from before the scan until after it, and each change is
 *
 * - passed on when its key is in an earlier part,
 * - merged into the part when its key is in this one,
 * - dropped when its key is in a later part, whose scan will see its effect.
 *
 * Invariant: after each part, what has been yielded adds up to the keys before the next part as
 * they are at `places`. One part is in memory at a time.
 */
import { type Change, ChangeKind, type WatchRequest } from "@titan/proto";
import { TokenRanges, toToken } from "@titan/ring";
import type { Caller } from "./caller.js";
import type { HistoryPlaces } from "./history-places.js";
import { InitialPart, PART_KEYS } from "./initial-part.js";
import type { Scanner } from "./scanner.js";
import { isTransient, type WatchBounds, type Watcher } from "./watcher.js";

export interface InitialDeps {
  readonly watcher: Watcher;
  readonly scanner: Scanner;
  readonly caller: Caller;
}

/** The shortest progress interval that servers grant, for streams that wait for a position. */
export const CATCH_UP_PROGRESS_MS = 100;
const NO_BYTES = new Uint8Array(0);

/** @param places empty at the call; in the end the position from which the watch continues */
export async function* initialChanges(
  deps: InitialDeps,
  watched: Omit<WatchRequest, "from">,
  places: HistoryPlaces,
  bounds: WatchBounds,
): AsyncGenerator<readonly Change[], void> {
  const { watcher } = deps;
  const request = { ...watched, progressIntervalMs: CATCH_UP_PROGRESS_MS };
  places.reach(await watcher.now(request, places, bounds));
  const shards = await retrying(deps, bounds, () => shardRanges(deps, bounds));
  let next: Uint8Array | undefined = request.range?.start ?? NO_BYTES;
  while (next !== undefined) {
    const start: Uint8Array = next;
    const part = await retrying(deps, bounds, () => scanPart(deps, request, start, bounds));
    const afterScan = await watcher.now(request, places, bounds);
    if (!places.includes(afterScan)) {
      for await (const { changes } of watcher.groups(request, places, bounds)) {
        yield part.merge(changes);
        if (places.includes(afterScan)) break;
      }
    }
    yield part
      .sorted()
      .map((entry) => ({ kind: ChangeKind.PUT, entry, shard: shards.rangeOf(entry.key) }));
    next = part.end;
  }
}

async function scanPart(
  { scanner }: InitialDeps,
  { range, keyspace, keysOnly }: Omit<WatchRequest, "from">,
  start: Uint8Array,
  { signal }: WatchBounds,
): Promise<InitialPart> {
  const part = new InitialPart(start);
  const request = {
    range: { prefix: NO_BYTES, end: NO_BYTES, ...range, start },
    keyspace,
    keysOnly,
    // The one key too many is where the next part starts.
    limit: PART_KEYS + 1,
    reverse: false,
    cursor: NO_BYTES,
    pageSize: 0,
    read: undefined,
  };
  for await (const page of scanner.pages(request, { signal })) {
    if (!part.fill(page)) break;
  }
  return part;
}

/** Events name their shard, which the entries of a scan do not. */
async function shardRanges({ caller }: InitialDeps, { signal }: WatchBounds): Promise<TokenRanges> {
  const request = { knownEpoch: 0, waitMs: 0 };
  const { answer } = await caller.call("getClusterMap", request, { signal });
  return new TokenRanges(answer.shards.map(({ start }) => toToken(BigInt(`0x${start}`))));
}

/** Repeats a read for as long as the watch would try to reconnect. */
async function retrying<Result>(
  { caller, watcher }: InitialDeps,
  { giveUpAfterMs, signal }: WatchBounds,
  read: () => Promise<Result>,
): Promise<Result> {
  const { clock } = caller.context;
  const giveUpAtMs = clock.monotonicMs() + giveUpAfterMs;
  for (let failures = 1; ; failures += 1) {
    try {
      return await read();
    } catch (error) {
      if (!isTransient(error) || clock.monotonicMs() >= giveUpAtMs) throw error;
    }
    await watcher.backOff(failures, signal);
  }
}
