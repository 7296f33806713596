/** The store's side of `ScanAndFetch`. It reads in one turn of the event loop, so it needs no view. */

import {
  type FetchedPage,
  type FetchedRow,
  type FetchRequest,
  fillPage,
  isThenable,
} from "@titan/kv-common";
import { ScanProgress } from "../../engine/read/read-ahead.js";
import { toRange } from "../../engine/read/scan.js";
import { createLocation, type IndexCursor } from "../../index/key-index.js";
import { checkKey, toBytes } from "../../model/bytes.js";
import { type Coding, createCoding } from "../../model/coding.js";
import { isBitcaskError } from "../../model/errors.js";
import type { LatestState } from "./latest-state.js";

const TEXT = /* @__PURE__ */ createCoding({}) as Coding<string, string, string>;
/** Only short pages are cached as listings. */
const LISTING_ROWS = 32;

/**
 * It sees the writes that were called before it.
 * @returns undefined if a transaction has to read instead, which waits for a slow disk and reports
 *   what cannot be read
 */
export async function scanAndFetch(
  state: LatestState,
  request: FetchRequest,
): Promise<FetchedPage | undefined> {
  const { store } = state;
  try {
    const earlier = () => store.queue.backlog.lastCohort?.promise.catch(() => undefined);
    const writes = store.isReadOnly ? undefined : state.inTurn(0, earlier);
    if (isThenable(writes)) await writes;
    store.assertReadable();
    const page = store.reader.isSlow ? undefined : new PageReader(state).read(request);
    const pause = state.pause();
    if (pause !== undefined) await pause;
    return page;
  } catch (error) {
    if (isBitcaskError(error)) return undefined;
    throw error;
  }
}

class PageReader {
  readonly #state: LatestState;
  readonly #location = createLocation();
  readonly #progress = new ScanProgress();
  #firstExpiry = Number.POSITIVE_INFINITY;

  constructor(state: LatestState) {
    this.#state = state;
  }

  read(request: FetchRequest): FetchedPage | undefined {
    const { keydir, reader, time } = this.#state.store;
    const range = toRange(request.range);
    if (range === undefined) return undefined;
    if (request.limit > LISTING_ROWS) this.#progress.rows = Number.POSITIVE_INFINITY;
    const values = request.keys.map((key) => this.#get(key));
    const { gt, gte, lt, lte, prefix, reverse = false } = range;
    const [expected, onPrefetch] = [request.limit + 1, reader.prefetchValues];
    const options = { gt, gte, lt, lte, prefix, reverse, time, expected, onPrefetch };
    const cursor = keydir.cursor(options);
    try {
      const toRow = (key: Uint8Array) => this.#toRow(key, request.fetchPrefix);
      const { rows, next } = fillPage(this.#keysOf(cursor), toRow, request);
      // The page shows the instant at its end, unless a key has expired since it was read.
      if (this.#firstExpiry < Infinity && time.hasExpired(this.#firstExpiry)) return undefined;
      return { values, rows, hasMore: next !== undefined };
    } finally {
      cursor.close();
    }
  }

  *#keysOf(cursor: IndexCursor): Generator<Uint8Array> {
    while (cursor.next()) {
      cursor.location(this.#location);
      this.#noteExpiry(this.#location.expiresAt);
      yield cursor.key();
    }
  }

  #toRow(key: Uint8Array, fetchPrefix: string | undefined): FetchedRow<string> {
    const { reader, files } = this.#state.store;
    const location = this.#location;
    const value =
      reader.cachedTextAt(key, location) ??
      TEXT.value(reader.readSync(key, location, files.get(location.fileId), this.#progress), key);
    const fetched = fetchPrefix === undefined ? undefined : this.#get(fetchPrefix + value);
    return { key: TEXT.key(key), value, fetched };
  }

  #get(key: string): string | undefined {
    const { reader, options } = this.#state.store;
    checkKey(key, options.maxKeyBytes);
    const cached = reader.cachedText(key, false);
    if (cached !== undefined) return cached;
    const version = this.#state.findStored(toBytes(key, "key"));
    if (version === undefined) return undefined;
    this.#noteExpiry(version.expiresAt);
    return TEXT.value(version.read(true), key);
  }

  #noteExpiry(expiresAt: number): void {
    if (expiresAt !== 0) this.#firstExpiry = Math.min(this.#firstExpiry, expiresAt);
  }
}
