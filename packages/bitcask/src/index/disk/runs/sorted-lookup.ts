/**
 * Looks up a sorted batch of keys in the disk index. It searches one *tier* at a time, which is a
 * sequence of sorted files (*runs*) with disjoint keys. Neighbouring keys share Bloom filter pages and
 * index blocks, and nearby data blocks are fetched with a single read that bypasses the cache.
 */
import { ByteView } from "../../../files/format/byte-view.js";
import { createLocation, type Location } from "../../key-index.js";
import { compareKeyWords, type KeyWords } from "../../keys/key-words.js";
import { DATA } from "./block-cache.js";
import { findValue } from "./block-reader.js";
import { filterHash } from "./bloom-filter.js";
import { readLocation } from "./entry-value.js";
import { ABSENT, FOUND, MissingBlock, type Run, runIndexFor, type Tier, UNCACHED } from "./run.js";
import { RunKey } from "./run-key.js";
import type { RunSet } from "./run-set.js";

/** Copying this much from the page cache costs about as much as another read. */
const MAX_GAP_BYTES = 12 * 1024;
const MAX_READ_BYTES = 64 * 1024;

export class SoughtKey extends RunKey {
  /** A number by which the caller identifies the key. */
  id = 0;
  hash = 0;
  isAnswered = false;
  /** The data block that may have the key. */
  offset = 0;
  size = 0;

  set(key: KeyWords, id: number): void {
    this.copy(key);
    this.id = id;
    this.hash = filterHash(key);
    this.isAnswered = false;
  }
}

/** @param location is reused; `undefined` if the key is absent or deleted */
type Answer = (key: SoughtKey, location: Location | undefined) => void;

const location = createLocation();
let sharedBuffer: ByteView | undefined;

/**
 * Looks up the keys with blocking reads. If the disk turns out to be slow, it stops and leaves the
 * remaining keys unanswered.
 * @throws BitcaskError
 */
export function findSorted(runs: RunSet, keys: readonly SoughtKey[], answer: Answer): void {
  let open = keys;
  for (const tier of runs.tiers) {
    if (!searchTier(tier, open, answer)) return;
    open = open.filter(({ isAnswered }) => !isAnswered);
  }
  for (const key of open) answer(key, undefined);
}

/** @returns false if it stopped because the disk is slow */
function searchTier(tier: Tier, keys: readonly SoughtKey[], answer: Answer): boolean {
  for (let from = 0; from < keys.length;) {
    if (tier[0]?.files.isSlow) return false;
    const run = tier[runIndexFor(tier, keys[from] as SoughtKey)];
    if (run === undefined) break;
    const { first, last } = run.tail;
    while (from < keys.length && compareKeyWords(keys[from] as SoughtKey, first) < 0) from++;
    let to = keys.length;
    if (compareKeyWords(keys[to - 1] as SoughtKey, last) > 0) {
      for (to = from; compareKeyWords(keys[to] as SoughtKey, last) <= 0;) to++;
    }
    if (!searchRun(run, keys.slice(from, to), answer)) return false;
    from = to;
  }
  return true;
}

function searchRun(run: Run, keys: readonly SoughtKey[], answer: Answer): boolean {
  const missing = new MissingBlock();
  const unread: SoughtKey[] = [];
  for (const key of keys) {
    let result = run.get(key, key.hash, location, missing);
    if (result === UNCACHED && missing.blockClass !== DATA) {
      if (run.files.isSlow) return false;
      result = run.get(key, key.hash, location, undefined);
    }
    if (result === UNCACHED) {
      key.offset = missing.offset;
      key.size = missing.size;
      unread.push(key);
    } else if (result !== ABSENT) {
      key.isAnswered = true;
      answer(key, result === FOUND ? location : undefined);
    }
  }
  for (let from = 0; from < unread.length;) {
    if (run.files.isSlow) return false;
    const to = endOfRead(unread, from);
    searchBlocks(run, unread.slice(from, to), answer);
    from = to;
  }
  return true;
}

/**
 * Returns the index of the first key after `from` whose block is too far away to share the same
 * read.
 */
function endOfRead(keys: readonly SoughtKey[], from: number): number {
  const start = (keys[from] as SoughtKey).offset;
  let to = from + 1;
  for (; to < keys.length; to++) {
    const before = keys[to - 1] as SoughtKey;
    const { offset, size } = keys[to] as SoughtKey;
    const gap = offset - before.offset - before.size;
    if (gap > MAX_GAP_BYTES || offset + size - start > MAX_READ_BYTES) break;
  }
  return to;
}

function searchBlocks(run: Run, keys: readonly SoughtKey[], answer: Answer): void {
  const { files } = run;
  const start = (keys[0] as SoughtKey).offset;
  const last = keys.at(-1) as SoughtKey;
  const bytes = last.offset + last.size - start;
  sharedBuffer ??= ByteView.allocate(MAX_READ_BYTES);
  const buffer = bytes > MAX_READ_BYTES ? ByteView.allocate(bytes) : sharedBuffer;
  files.counters.cacheMisses++;
  files.readSync(run.info.id, start, buffer.bytes, 0, bytes);
  let checked = -1;
  for (const key of keys) {
    const base = key.offset - start;
    if (base !== checked) run.unseal(buffer, base, key.size, key.offset);
    checked = base;
    const at = findValue(buffer.view, base, key, true);
    key.isAnswered = at >= 0;
    if (at < 0) files.counters.filterFalsePositives++;
    else answer(key, readLocation(buffer.view, at, location) ? location : undefined);
  }
}
