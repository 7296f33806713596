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
 * they are at `places`. One part is in memory at a time. The same holds after each entry of a
 * part, so a position and the next key are enough to resume.
 */
import { type Change, ChangeKind, type KeyValue, type ShardRevision } from "@titan/proto";
import type { HistoryPlaces } from "../../call/history-places.js";
import { isTransient, type WatchBounds, type WatchSpec } from "../../call/watcher.js";
import { NO_BYTES, toLatin1 } from "../../model/keys.js";
import { WITHOUT_WAITING } from "../../routing/cluster-identity.js";
import type { Shared } from "../view/view.js";
import { WatchedShards } from "./watched-shards.js";

/** The shortest progress interval that servers grant, for streams that wait for a position. */
export const CATCH_UP_PROGRESS_MS = 100;
const PART_KEYS = 10_000;
const PART_BYTES = 4 * 1024 * 1024;

export type InitialStep =
  /** A frame of the history. Only `changes`, a subset of `all`, are passed on. */
  | {
      readonly type: "history";
      readonly changes: readonly Change[];
      readonly all: readonly Change[];
      readonly progress: readonly ShardRevision[];
    }
  /** The entries of a part, and the first key of the next part, if there is one. */
  | {
      readonly type: "entries";
      readonly changes: readonly Change[];
      readonly end: Uint8Array | undefined;
    };

/**
 * @param places empty, or with the `nextKey` to resume at; in the end it has the revisions from
 *   which the watch continues
 */
export async function* initialChanges(
  shared: Shared,
  watched: WatchSpec,
  places: HistoryPlaces,
  bounds: WatchBounds,
  shards: WatchedShards = new WatchedShards(watched),
): AsyncGenerator<InitialStep, void> {
  const { watcher } = shared;
  const request = { ...watched, progressIntervalMs: CATCH_UP_PROGRESS_MS };
  if (places.nextKey === undefined) places.reach(await watcher.now(request, places, bounds));
  await readMap(shared, bounds, shards);
  let next: Uint8Array | undefined = places.nextKey ?? request.range?.start ?? NO_BYTES;
  while (next !== undefined) {
    const start: Uint8Array = next;
    const part = await retrying(shared, bounds, () => scanPart(shared, request, start, bounds));
    const afterScan = await ownRevisions(shared, request, places, bounds, shards);
    if (!places.includes(afterScan)) {
      for await (const { changes, progress } of watcher.groups(request, places, bounds)) {
        yield { type: "history", changes: part.merge(changes), all: changes, progress };
        if (places.includes(afterScan)) break;
      }
    }
    const changes = part
      .sorted()
      .map((entry) => ({ kind: ChangeKind.PUT, entry, shard: shards.shardOf(entry.key) }));
    yield { type: "entries", changes, end: part.end };
    next = part.end;
  }
}

/** The current revisions of the shards that hold watched keys. It keeps `shards` up to date. */
export async function ownRevisions(
  shared: Shared,
  request: WatchSpec,
  places: HistoryPlaces,
  bounds: WatchBounds,
  shards: WatchedShards,
): Promise<readonly ShardRevision[]> {
  const now = await shared.watcher.now(request, places, bounds);
  if (shards.isOutdated(now)) await readMap(shared, bounds, shards);
  return shards.own(now);
}

async function scanPart(
  { scanner }: Shared,
  { range, keyspace, keysOnly }: WatchSpec,
  start: Uint8Array,
  { signal }: WatchBounds,
): Promise<InitialPart> {
  const part = new InitialPart(start);
  const request = {
    range: { prefix: NO_BYTES, end: NO_BYTES, ...range, start },
    keyspace,
    keysOnly,
    // The extra key shows where the next part starts.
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

/** Reads the cluster map, because events must name their shard and the entries of a scan do not. */
async function readMap(shared: Shared, bounds: WatchBounds, shards: WatchedShards): Promise<void> {
  const { signal } = bounds;
  const read = () => shared.caller.call("getClusterMap", WITHOUT_WAITING, { signal });
  shards.learn((await retrying(shared, bounds, read)).answer);
}

/** Repeats a read for as long as the watch would try to reconnect. */
async function retrying<Result>(
  { caller, watcher }: Shared,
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

/** The entries in `[start, end)`. */
export class InitialPart {
  readonly #start: Uint8Array;
  /** The first key of the next part; `undefined` when this one reaches to the end of the range. */
  end: Uint8Array | undefined;
  readonly #entries = new Map<string, KeyValue>();
  #bytes = 0;

  constructor(start: Uint8Array) {
    this.#start = start;
  }

  /** Adds entries that come in key order. @returns false when the part ends among them */
  fill(entries: readonly KeyValue[]): boolean {
    for (const entry of entries) {
      if (this.#entries.size >= PART_KEYS || this.#bytes >= PART_BYTES) {
        this.end = entry.key;
        return false;
      }
      this.#set(entry.key, entry);
    }
    return true;
  }

  /** Applies the changes of its own keys. @returns the changes of keys before it */
  merge(changes: readonly Change[]): Change[] {
    const earlier: Change[] = [];
    for (const change of changes) {
      const { kind, entry } = change;
      if (entry === undefined || Buffer.compare(entry.key, this.#start) < 0) {
        earlier.push(change);
      } else if (this.end === undefined || Buffer.compare(entry.key, this.end) < 0) {
        this.#set(entry.key, kind === ChangeKind.PUT ? entry : undefined);
      }
    }
    if (this.#entries.size > 2 * PART_KEYS || this.#bytes > 2 * PART_BYTES) this.#shorten();
    return earlier;
  }

  sorted(): KeyValue[] {
    return [...this.#entries.values()].sort((a, b) => Buffer.compare(a.key, b.key));
  }

  /** Leaves the entries beyond the limits to the next part. */
  #shorten(): void {
    const entries = this.sorted();
    this.#entries.clear();
    this.#bytes = 0;
    this.fill(entries);
  }

  #set(key: Uint8Array, entry: KeyValue | undefined): void {
    const name = toLatin1(key);
    this.#bytes += sizeOf(entry) - sizeOf(this.#entries.get(name));
    if (entry === undefined) this.#entries.delete(name);
    else this.#entries.set(name, entry);
  }
}

function sizeOf(entry: KeyValue | undefined): number {
  return entry === undefined ? 0 : entry.key.length + entry.value.length;
}
