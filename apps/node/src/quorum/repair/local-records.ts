/**
 * Gives repair access to this node's quorum store. It reads synced records as summaries (key, digest
 * and size) at a limited rate, and merges or removes records.
 */

import { createHash } from "node:crypto";
import { discard, encodeVersioned } from "@titan/versions";
import { decodeStart, encode } from "../../model/layout.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { type Timers, waitFor } from "../../model/waiting.js";
import type { Quorum } from "../replication/quorum.js";
import {
  mergeRecords,
  NO_BYTES,
  type QuorumRecord,
  RECORD,
  sizeOfRecord,
  splitForTransfer,
  valueBytesOf,
} from "../replication/record-codec.js";
import { END, fromHex, type KeyRange, successorOf, toHex } from "./key-range.js";
import { keyHashOf, type TreeEntry, treeEntryOf } from "./tree-entry.js";

export interface RecordVersion {
  readonly key: string;
  /**
   * A hash of the key and its version data. Values are left out, since their versions identify them.
   */
  readonly digest: string;
}

export interface RecordSummary extends RecordVersion, TreeEntry {
  readonly bytes: number;
}

/** The summaries of records that are consecutive in key order. */
export type Run = readonly RecordSummary[];

type ChangeListener = (
  key: string,
  before: TreeEntry | undefined,
  after: TreeEntry | undefined,
) => void;

export const PAGE_RECORDS = 256;
export const PAGE_BYTES: number = 1024 * 1024;
/** The pause for each full page that was read. */
const PAGE_PAUSE_MS = 10;
const DIGEST_DIGITS = 32;

export class LocalRecords {
  readonly #store: Quorum["store"];
  readonly #local: Quorum["parts"]["local"];
  readonly #clock: Timers;
  readonly #signal: AbortSignal;
  /** Pages read since the last pause. */
  #pages = 0;

  constructor({ store, parts }: Quorum, clock: Timers, signal: AbortSignal) {
    this.#store = store;
    this.#local = parts.local;
    this.#clock = clock;
    this.#signal = signal;
  }

  onChange(listener: ChangeListener): void {
    this.#store.onChange((storeKey, before, after) => {
      const key = toHex(storeKey);
      const hash = keyHashOf(key);
      listener(key, before && treeEntryOf(hash, before), after && treeEntryOf(hash, after));
    });
  }

  onDamage(listener: (key: string) => void): void {
    this.#store.onDamage((storeKey) => listener(toHex(storeKey)));
  }

  summary(key: string): RecordSummary | undefined {
    const record = this.#store.get(fromHex(key));
    return record && summarize(key, record);
  }

  /** Encodes the stored record for transfer. A very large one is split into several parts. */
  encoded(key: string): readonly Uint8Array[] {
    const record = this.#store.get(fromHex(key));
    if (record === undefined) return [];
    return splitForTransfer(record).map((part) => encode(RECORD, part, sizeOfRecord(part)));
  }

  /** Returns the summaries of a range's first records, and the key at which the rest begins. */
  page({ from, to }: KeyRange, limit: number = PAGE_RECORDS): { summaries: Run; next: string } {
    const keys = this.#store.keys(fromHex(from), to === END ? undefined : fromHex(to), limit);
    const summaries: RecordSummary[] = [];
    let bytes = 0;
    let next = to;
    for (const [at, storeKey] of keys.entries()) {
      const key = toHex(storeKey);
      const summary = this.summary(key);
      if (summary !== undefined) summaries.push(summary);
      bytes += summary?.bytes ?? 0;
      if (at + 1 < limit && bytes < PAGE_BYTES) continue;
      next = successorOf(key);
      break;
    }
    this.#pages += Math.max((summaries.length + 1) / PAGE_RECORDS, bytes / PAGE_BYTES);
    return { summaries, next };
  }

  /** Pauses if a page has been read since the last pause. @throws when repair has stopped */
  async pace(): Promise<void> {
    if (this.#pages >= 1) await this.pause();
    this.#signal.throwIfAborted();
  }

  /** @throws when repair has stopped */
  async pause(): Promise<void> {
    this.#pages = 0;
    await waitFor(this.#clock, PAGE_PAUSE_MS, this.#signal);
    this.#signal.throwIfAborted();
  }

  /** Reads ranges in batches of about one page, or as many as `wantedPages` returns. */
  async *scan(
    ranges: Iterable<KeyRange>,
    wantedPages: () => number = () => 1,
  ): AsyncGenerator<readonly Run[]> {
    let runs: Run[] = [];
    let pages = 0;
    for (const { from: first, to } of ranges) {
      for (let from = first; from < to;) {
        await this.pace();
        const { summaries, next } = this.page({ from, to });
        from = next;
        if (summaries.length > 0) runs.push(summaries);
        for (const { bytes } of summaries) pages += Math.max(1 / PAGE_RECORDS, bytes / PAGE_BYTES);
        if (pages < wantedPages()) continue;
        yield runs;
        runs = [];
        pages = 0;
      }
    }
    if (runs.length > 0) yield runs;
  }

  /** @returns how many records changed, as do the methods below */
  merge(records: readonly { key: string; bytes: Uint8Array }[]): Promise<number> {
    const decoded = records.map(({ key, bytes }) => ({ key, record: decodeStart(RECORD, bytes) }));
    return this.#update(decoded, (own, { record }) => {
      const merged = mergeRecords(own, record);
      if (merged !== own && merged.siblings.length > 0) this.#local.assertRoom(merged);
      return merged;
    });
  }

  removeUnchanged(versions: readonly RecordVersion[]): Promise<number> {
    return this.#update(versions, (own, { key, digest }) =>
      own !== undefined && summarize(key, own).digest === digest ? undefined : own,
    );
  }

  /** Removes expired values. The record keeps its version vector, so they count as deleted. */
  discardExpired(versions: readonly RecordVersion[], nowMs: number): Promise<number> {
    return this.#update(
      versions,
      (own) => own && discard(own, ({ value }) => (value.expiresAtMs ?? Infinity) <= nowMs),
    );
  }

  /** Applies all changes synchronously, and resolves when they are synced. */
  async #update<Item extends { readonly key: string }>(
    items: readonly Item[],
    change: (own: QuorumRecord | undefined, item: Item) => QuorumRecord | undefined,
  ): Promise<number> {
    let changed = 0;
    const apply = async (item: Item): Promise<void> =>
      this.#store.update(fromHex(item.key), (own) => {
        const next = change(own, item);
        if (next !== own) changed += 1;
        return next;
      });
    await Promise.all(items.map(apply));
    return changed;
  }
}

export function digestOf(run: readonly RecordVersion[]): string {
  const digests = run.map(({ digest }) => digest).join("");
  if (run.length === 1) return digests;
  return createHash("sha256").update(digests).digest("hex").slice(0, DIGEST_DIGITS);
}

/** Whether a keyspace was dropped. A number that `map` has not yet assigned may be a new keyspace's. */
export function isDropped(map: ClusterMap, keyspace: number): boolean {
  return (
    keyspace < map.nextKeyspaceNumber && !map.keyspaces.some(({ number }) => number === keyspace)
  );
}

function summarize(key: string, record: QuorumRecord): RecordSummary {
  const version = encodeVersioned(record, () => NO_BYTES);
  const digest = createHash("sha256")
    .update(version)
    .update(key)
    .digest("hex")
    .slice(0, DIGEST_DIGITS);
  return { key, digest, bytes: key.length + valueBytesOf(record), ...treeEntryOf(key, record) };
}
