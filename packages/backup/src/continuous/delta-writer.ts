/**
 * Copies the changes between two cuts (consistent moments of the cluster) into the objects of one
 * delta.
 *
 * For example, 20 MiB have changed since cut 41. The first 16 MiB are written as two *parts* while
 * they arrive. `close` then creates the object of cut 42, with its record and the last 4 MiB.
 */

import { ByteReader } from "@titan/platform";
import type { ListChangesRequest, ListChangesResponse, TakeCutResponse } from "@titan/proto";
import { deltaName, partName } from "../format/feed-names.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import type { CutRecord, FeedStore } from "./feed-store.js";
import type { Spool } from "./spool.js";

/** The shards that are being read share this many pages, which bounds the follower's memory. */
const PAGES_AT_ONCE = 16;
const PAGE_BYTES = 1024 * 1024;
const FRAME_BYTES = 1024 * 1024;
/** A delta that is larger than this has parts, which bounds the follower's memory. */
const PART_BYTES = 8 * 1024 * 1024;
const NOTHING = new Uint8Array(0);

type Page = Pick<ListChangesResponse, "changes" | "count" | "bytes">;

/** Until {@link DeltaWriter.close} has succeeded, no reader knows of the delta. */
export class DeltaWriter {
  changes = 0;
  bytes = 0;
  parts = 0;
  /**
   * Each shard's *era*: the time of the log entry that marks this cut. It identifies the cut even
   * if a rollback makes the shard repeat its revisions.
   */
  readonly eras: number[] = [];
  /** Whether a shard's history lacks the previous cut, as after a rollback. */
  hasDiverged = false;
  /**
   * Whether the cut's object may have been written, in which case its parts must not be deleted.
   */
  isClosed = false;
  readonly #store: FeedStore;
  readonly #spool: Spool;
  readonly #sequence: number;
  readonly #id: string;
  #pages: Uint8Array[] = [];
  #pendingBytes = 0;

  constructor(store: FeedStore, spool: Spool, sequence: number, id: string) {
    this.#store = store;
    this.#spool = spool;
    this.#sequence = sequence;
    this.#id = id;
  }

  /**
   * Copies the changes of all shards.
   * @param eras the eras of the previous cut
   * @returns false if the cluster's history does not reach back to that cut
   */
  async copy(
    calls: ClusterCalls,
    { snapshotId, since }: Pick<TakeCutResponse, "snapshotId" | "since">,
    eras: readonly number[],
    wanted: Pick<ListChangesRequest, "keyspaces" | "prefix">,
  ): Promise<boolean> {
    const shards = [...since];
    const failures: unknown[] = [];
    let hasOverflowed = false;
    const isUseless = (): boolean => hasOverflowed || this.hasDiverged;
    let lanes = Math.min(PAGES_AT_ONCE, shards.length);
    const list = (
      request: ListChangesRequest,
      wantedPages: number,
    ): Promise<ListChangesResponse> => {
      const pages = Math.min(wantedPages, Math.floor(PAGES_AT_ONCE / lanes));
      return calls.read("listChanges", pages > 1 ? { ...request, pages } : request);
    };
    const copyShards = async (): Promise<void> => {
      for (let next = shards.pop(); next !== undefined; next = shards.pop()) {
        const { shard, revision } = next;
        const growth = calls.createGrowth(PAGE_BYTES);
        let position: ListChangesResponse["next"];
        position = { after: revision, through: 0, lastKey: NOTHING };
        // The first page is read in any case, for its era.
        for (let era = eras[shard]; position !== undefined && failures.length === 0;) {
          const request: ListChangesRequest = { ...wanted, snapshotId, shard, position, era };
          if (isUseless()) request.keyspaces = [];
          const page = await growth.step(
            (pages) => list(request, pages),
            ({ changes }) => changes.length,
            calls.options.timeoutMs,
          );
          this.eras[shard] = page.era;
          if (page.diverged) this.hasDiverged = true;
          if (page.overflowed) hasOverflowed = true;
          if (isUseless()) break;
          await this.add(page);
          [position, era] = [page.next, undefined];
        }
      }
      lanes -= 1;
    };
    const lane = () => copyShards().catch((error: unknown) => void failures.push(error));
    await Promise.all(Array.from({ length: lanes }, lane));
    if (failures.length > 0) throw failures[0];
    return !hasOverflowed;
  }

  /**
   * Writes the cut's object, with its record and the remaining changes.
   * @param isDirect whether the target is known to have everything that the cut builds on
   * @returns false if the feed already has a cut of that number
   */
  async close(record: CutRecord, isDirect: () => boolean): Promise<boolean> {
    const name = deltaName(this.#sequence);
    const bytes = await this.#store.encode(name, record, this.#takeFrames());
    this.isClosed = true;
    return this.#spool.put(name, bytes, isDirect());
  }

  /** Forgets all changes. It never fails, since retention also removes parts that are left. */
  async discard(): Promise<void> {
    this.#takeFrames();
    for (; this.parts > 0; this.parts -= 1) {
      const name = partName(this.#sequence, this.#id, this.parts - 1);
      await this.#spool.discard(name);
    }
    this.changes = 0;
    this.bytes = 0;
  }

  async add({ changes, count, bytes }: Page): Promise<void> {
    if (count === 0) return;
    this.changes += count;
    this.bytes += bytes;
    this.#pages.push(...(changes.length > FRAME_BYTES ? fieldsOf(changes) : [changes]));
    this.#pendingBytes += changes.length;
    if (this.#pendingBytes < PART_BYTES) return;
    const name = partName(this.#sequence, this.#id, this.parts);
    this.parts += 1;
    await this.#spool.put(name, await this.#store.encode(name, {}, this.#takeFrames()), true);
  }

  /** Joins the buffered pages into frames. Concatenated protobuf messages decode as one. */
  #takeFrames(): Uint8Array[] {
    const frames: Uint8Array[][] = [];
    let bytes = Infinity;
    for (const page of this.#pages) {
      if (bytes + page.length > FRAME_BYTES) {
        frames.push([]);
        bytes = 0;
      }
      frames.at(-1)?.push(page);
      bytes += page.length;
    }
    this.#pages = [];
    this.#pendingBytes = 0;
    return frames.map((pages) => Buffer.concat(pages));
  }
}

/**
 * Splits a response of several joined pages, which a distant node sends to save round trips.
 * Otherwise a restore's memory use would depend on that distance. Each field of the message has the
 * changes of one keyspace in one page, and is a valid message by itself.
 */
function* fieldsOf(changes: Uint8Array): Generator<Uint8Array> {
  const reader = new ByteReader(changes);
  while (reader.remaining > 0) {
    const start = changes.length - reader.remaining;
    // The field's tag, and then its content.
    reader.varint();
    reader.sizedBytes();
    yield changes.subarray(start, changes.length - reader.remaining);
  }
}
