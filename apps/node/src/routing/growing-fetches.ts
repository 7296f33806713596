/** Lets a long scan fetch several pages at once where each fetch waits for a distant node. */

import { type Clock, PageGrowth } from "@titan/platform";
import type { KvLimits } from "../model/kv/limits.js";
import type { PageSize, ShardPage } from "../shard/shard-replica.js";
import { ENTRY_OVERHEAD_BYTES } from "./merged-scan.js";
import type { FetchPage } from "./scan-cursor.js";

const SCAN_BYTES = 4 * 1024 * 1024;

/** A scan holds at most about this many bytes of pages for all shards together. */
export function scanBytesOf({ scanBytes = SCAN_BYTES }: KvLimits): number {
  return Math.min(SCAN_BYTES, scanBytes);
}

/**
 * Wraps `fetch` so that later calls get a `pages` option, which adapts to the timing of earlier
 * fetches.
 */
export function growing(
  clock: Pick<Clock, "monotonicMs">,
  pageBytes: number,
  maxBytes: number,
  fetch: FetchPage,
): FetchPage {
  let growth: PageGrowth | undefined;
  return (range, options) => {
    if (growth !== undefined)
      return growth.step((pages) => fetch(range, { ...options, pages }), bytesOf);
    // Most scans end with their first fetch, so it is not timed.
    growth = new PageGrowth(clock, pageBytes, maxBytes / pageBytes);
    return fetch(range, options);
  };
}

/** The size of several pages together, with no more than `wanted` keys. */
export function joined(page: PageSize, pages: number, wanted: number): PageSize {
  const maxKeys = Math.min(pages * page.maxKeys, wanted);
  return { maxKeys, maxBytes: pages * page.maxBytes, keysOnly: page.keysOnly };
}

function bytesOf({ entries }: ShardPage): number {
  let bytes = 0;
  for (const { key, value } of entries) bytes += key.length + value.length + ENTRY_OVERHEAD_BYTES;
  return bytes;
}
