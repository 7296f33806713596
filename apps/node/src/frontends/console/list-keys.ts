/** Lists keys and folders. A folder costs one seek, however many keys it has. */

import { spanOf } from "@titan/kv-common";
import { Consistency, type KeyValue, type ScanResponse } from "@titan/proto";
import { z } from "zod";
import type { ConsoleApi, ListItem } from "./api.js";
import { toApiError } from "./api-error.js";
import { type Gateway, toBase64 } from "./gateway.js";
import { bytes, OF_PREFIX } from "./route.js";

/** A page ends early after this much work. */
const MAX_SEEKS = 100;
const MAX_VALUE_BYTES = 8 * 1024 * 1024;
/** The initial number of keys to read per seek. It doubles as long as the keys share no folders. */
const MIN_BATCH = 8;
const NOTHING = new Uint8Array(0);

export const LIST_REQUEST = {
  ...OF_PREFIX,
  stale: z.boolean().optional(),
  delimiter: bytes.optional(),
  hashFolders: z.boolean().optional(),
  namesOnly: z.boolean().default(false),
  start: bytes.optional(),
  limit: z.int().min(1).max(1000).default(100),
};
type ListRequest = z.output<z.ZodObject<typeof LIST_REQUEST>>;

export function readOptions(stale: boolean | undefined): { consistency: Consistency } {
  return { consistency: stale === true ? Consistency.STALE : Consistency.UNSPECIFIED };
}

export class KeyListing {
  readonly #gateway: Gateway;
  readonly #request: ListRequest;
  readonly #items: ListItem[] = [];
  /** The least key that is not listed yet; undefined if there can be none. */
  #next: Uint8Array | undefined;
  #batch = MIN_BATCH;
  #valueBytes = 0;

  constructor(gateway: Gateway, request: ListRequest) {
    this.#gateway = gateway;
    this.#request = request;
    this.#next = request.start ?? NOTHING;
  }

  async page(): Promise<ConsoleApi["list"]["response"]> {
    const { keyspace, limit } = this.#request;
    const items = this.#items;
    let seeks = 0;
    for (const prefix of this.#gateway.narrow(keyspace, this.#request.prefix)) {
      let hasMore = true;
      while (hasMore && this.#next !== undefined) {
        const start = spanOf({ prefix, start: this.#next, end: NOTHING })?.from;
        if (start === undefined) break;
        const shortPage = { items, next: toBase64(start) };
        if (items.length >= limit || seeks >= MAX_SEEKS || this.#valueBytes >= MAX_VALUE_BYTES) {
          return shortPage;
        }
        seeks += 1;
        try {
          hasMore = await this.#seek(prefix, start);
        } catch (error) {
          // Return a short page. Otherwise a page that needs more calls than the rate limit allows
          // could never load.
          if (items.length > 0 && toApiError(error)?.code === "RATE_LIMITED") return shortPage;
          throw error;
        }
      }
    }
    return { items };
  }

  /** @returns whether `prefix` may have more keys */
  async #seek(prefix: Uint8Array, start: Uint8Array): Promise<boolean> {
    const before = this.#items.length;
    const { namesOnly } = this.#request;
    const room = this.#request.limit - before;
    const hasFolders = (this.#request.delimiter?.length ?? 0) > 0;
    const limit = hasFolders ? Math.min(room, this.#batch) : room;
    let page = await this.#scan({ prefix, start }, limit, hasFolders || namesOnly);
    // Scan again with values, which are needed to show the sizes of keys. Folders need none.
    const hasKeys = page.entries.some(({ key }) => this.#folderOf(key) === undefined);
    if (hasFolders && hasKeys && !namesOnly) {
      page = await this.#scan({ prefix, start }, limit, false);
    }
    for (const entry of page.entries) this.#add(entry);
    this.#batch = Math.max(MIN_BATCH, 2 * (this.#items.length - before));
    return page.cursor.length > 0;
  }

  async #scan(
    range: { prefix: Uint8Array; start: Uint8Array },
    limit: number,
    keysOnly: boolean,
  ): Promise<ScanResponse> {
    const { keyspace, stale } = this.#request;
    const request = { keyspace, range, limit, keysOnly, read: readOptions(stale) };
    for await (const page of this.#gateway.stream("scan", request)) {
      if (page.entries.length > 0) return page;
    }
    return { entries: [], cursor: NOTHING };
  }

  #add({ key, value, revision, ttlMs, versions }: KeyValue): void {
    this.#valueBytes += value.length;
    if (this.#next === undefined || Buffer.compare(key, this.#next) < 0) return;
    const folder = this.#folderOf(key);
    if (folder === undefined) {
      const size = this.#request.namesOnly ? undefined : value.length;
      const details = { size, revision, ttlMs, siblings: versions?.count };
      this.#items.push({ kind: "key", key: toBase64(key), ...details });
      this.#next = Buffer.concat([key, Buffer.of(0)]);
      return;
    }
    this.#items.push({ kind: "folder", key: toBase64(folder) });
    const end = spanOf({ prefix: folder, start: NOTHING, end: NOTHING })?.to;
    this.#next = end?.length === 0 ? undefined : end;
  }

  #folderOf(key: Uint8Array): Uint8Array | undefined {
    const { prefix, delimiter = NOTHING, hashFolders } = this.#request;
    if (delimiter.length === 0) return undefined;
    const path = Buffer.from(key);
    const at = path.indexOf(delimiter, prefix.length);
    const hashAt = hashFolders === true ? path.indexOf("#", prefix.length + 1) : -1;
    if (hashAt >= 0 && (at < 0 || hashAt < at)) return key.subarray(0, hashAt + 1);
    return at < 0 ? undefined : key.subarray(0, at + delimiter.length);
  }
}
