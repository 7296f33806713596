// Point lookups and expiry scans over one version of the disk index's LSM tree. A *run* is a sorted
// file, and a *tier* is a sequence of runs with disjoint keys. A lookup tries the tiers from newest to
// oldest. In each candidate run it first tests the key's *line*, the 64 bytes of the Bloom filter that
// hold its bits.

import type { RunLayout } from "../../../files/format/run-format.js";
import { createLocation, type Location } from "../../key-index.js";
import { compareKeyWords, type KeyWords } from "../../keys/key-words.js";
import { DATA, pageStart } from "./block-cache.js";
import { BlockReader } from "./block-reader.js";
import { filterHash, lineMayContain, lineOf } from "./bloom-filter.js";
import { fetchMissing } from "./cold-blocks.js";
import { expiryOf, readLocation } from "./entry-value.js";
import { canSeek, MergeCursor, type MergeCursorOptions } from "./merge-cursor.js";
import {
  ABSENT,
  type Lookup,
  MissingBlock,
  Run,
  runIndexFor,
  sumOf,
  type Tier,
  UNCACHED,
} from "./run.js";
import type { RunFiles } from "./run-files.js";
import { RunKey } from "./run-key.js";
import { TierScanner } from "./tier-scanner.js";

/** The tiers of each level. It has the shape of {@link RunLayout}, with `Run` objects. */
export type Levels = readonly (readonly Tier[])[];
/** @returns false to be offered the entry again by the next sweep */
type ExpiryVisitor = (key: KeyWords, location: Location) => boolean;

interface Sweep {
  readonly set: RunSet;
  readonly time: number;
  readonly visit: ExpiryVisitor;
}

/**
 * The run of a tier that may hold the current key, and the cache page and offset of its filter
 * line. -1 means none.
 */
interface Candidate {
  index: number;
  page: number;
  line: number;
  /** Keeps the load that prefetches the line from being optimized away. */
  touched: number;
}

/** Even the smallest cache keeps the blocks of this many keys until they are looked up. */
export const KEYS_PER_PREFETCH = 64;
const MAX_CONCURRENT_PREFETCHES = 32;
const scratch = createLocation();

/** An immutable view of the runs. Its files stay until it is released. */
export class RunSet {
  readonly levels: Levels;
  /** The tiers of all levels, newest first. */
  readonly tiers: readonly Tier[];
  readonly runs: readonly Run[];
  readonly bytes: number;
  readonly hasExpiries: boolean;
  readonly #files: RunFiles;
  readonly #missing = new MissingBlock();
  readonly #candidates: readonly Candidate[];
  #references = 1;

  constructor(files: RunFiles, levels: Levels) {
    this.#files = files;
    this.levels = levels;
    this.tiers = levels.flat();
    this.#candidates = this.tiers.map(() => ({ index: -1, page: -1, line: 0, touched: 0 }));
    this.runs = this.tiers.flat();
    this.bytes = sumOf(this.runs, "bytes");
    this.hasExpiries = this.runs.some(({ info }) => info.earliestExpiry !== 0);
    for (const run of this.runs) run.retain();
  }

  static of(files: RunFiles, layout: RunLayout): RunSet {
    return new RunSet(
      files,
      layout.map((level) => level.map((tier) => tier.map((info) => new Run(files, info)))),
    );
  }

  get layout(): RunLayout {
    return this.levels.map((level) => level.map((tier) => tier.map((run) => run.info)));
  }

  /** The earliest expiry that `due` would offer; Infinity for none. */
  get earliestExpiry(): number {
    return this.runs.reduce((earliest, run) => Math.min(earliest, run.nextExpiry), Infinity);
  }

  retain(): this {
    this.#references++;
    return this;
  }

  release(): void {
    if (--this.#references === 0) for (const run of this.runs) run.release();
  }

  /** Finds the newest entry of a key. May block on reads. @throws BitcaskError */
  get(key: KeyWords, out: Location): Lookup {
    return this.#find(key, out, undefined);
  }

  /** As `get`, but returns `UNCACHED` instead of reading. */
  getCached(key: KeyWords, out: Location): Lookup {
    return this.#findCached(key, out, this.#missing, true);
  }

  /** Reads the blocks that lookups of `keys` need. Never rejects: the lookups report failures. */
  async prefetch(keys: readonly KeyWords[]): Promise<void> {
    let next = 0;
    const work = async (): Promise<void> => {
      while (next < keys.length) await this.#prefetchOne(keys[next++] as KeyWords);
    };
    this.retain();
    if (keys.length === 1) await this.#prefetchOne(keys[0] as KeyWords);
    else await Promise.all(keys.slice(0, MAX_CONCURRENT_PREFETCHES).map(work));
    this.release();
  }

  /** As `prefetch`, for a cursor that goes to `key`, or to its first entry, in each of `tiers`. */
  async prefetchSeek(
    key: KeyWords | undefined,
    isInclusive: boolean,
    reverse: boolean,
    tiers: readonly Tier[] = this.tiers,
  ): Promise<void> {
    const { cache } = this.#files.options;
    const target = key && new RunKey().copy(key);
    const fetch = (tier: Tier): Promise<void> =>
      fetchMissing((missing) =>
        canSeek(tier, cache, { key: target, isInclusive, reverse }, missing),
      );
    this.retain();
    await Promise.all(tiers.map(fetch));
    this.release();
  }

  /** The caller retains the set while it uses the cursor. */
  cursor(options: MergeCursorOptions = {}): MergeCursor {
    return new MergeCursor(this.tiers, this.#files.options.cache, options);
  }

  /**
   * Visits the entries that expire at or before `time`, including shadowed ones. Reads only the
   * blocks that have any, one in each step. A step may yield a read of a slow disk.
   * @returns the earliest expiry that is left
   */
  *due(time: number, visit: ExpiryVisitor): Generator<Promise<void> | void, number> {
    for (const run of this.runs) {
      if (run.nextExpiry > time) continue;
      if (this.#files.isSlow && !run.isLoaded) yield run.load().catch(() => undefined);
      run.nextExpiry = yield* visitDue({ set: this, time, visit }, run, run.tail.directory, 2);
    }
    return this.earliestExpiry;
  }

  /** Keeps the files readable even if another process removes them. */
  keepOpen(): void {
    for (const run of this.runs) this.#files.keepOpen(run.info.id);
  }

  /** Checks every block. @throws BitcaskError */
  async verify(): Promise<void> {
    await this.#files.check(this.layout);
    for (const run of this.runs) await TierScanner.verify(run);
  }

  #find(key: KeyWords, out: Location, missing: MissingBlock | undefined): Lookup {
    const { tiers } = this;
    const hash = filterHash(key);
    const candidates = this.#candidates;
    for (let age = 0; age < tiers.length; age++) {
      const tier = tiers[age] as Tier;
      const candidate = candidates[age] as Candidate;
      const index = runIndexFor(tier, key, missing);
      if (index < 0) return UNCACHED;
      candidate.index = -1;
      if (index === tier.length) continue;
      if (compareKeyWords(key, (tier[index] as Run).tail.first) >= 0) candidate.index = index;
    }
    this.#applyCachedFilters(hash);
    for (let age = 0; age < tiers.length; age++) {
      const { index } = candidates[age] as Candidate;
      if (index < 0) continue;
      const result = ((tiers[age] as Tier)[index] as Run).get(key, hash, out, missing);
      if (result !== ABSENT) return result;
    }
    return ABSENT;
  }

  #applyCachedFilters(hash: number): void {
    const candidates = this.#candidates;
    const { counters, options } = this.#files;
    for (let age = 0; age < candidates.length; age++) {
      const candidate = candidates[age] as Candidate;
      candidate.page = -1;
      if (candidate.index < 0) continue;
      const run = (this.tiers[age] as Tier)[candidate.index] as Run;
      // Skip an unloaded run, since loading it could invalidate the cache pages found so far.
      if (!run.isLoaded) continue;
      candidate.page = run.cachedFilter(hash);
      candidate.line = pageStart(candidate.page) + lineOf(hash, run.tail.filterLines);
    }
    const { cache } = options;
    // Prefetch the lines. This loop is short enough for the processor to load them all in parallel.
    for (let age = 0; age < candidates.length; age++) {
      const candidate = candidates[age] as Candidate;
      const { page, line } = candidate;
      if (page >= 0) candidate.touched = cache.slabOf(page).bytes[line] as number;
    }
    let negatives = 0;
    for (let age = 0; age < candidates.length; age++) {
      const candidate = candidates[age] as Candidate;
      const { page, line } = candidate;
      if (page < 0 || lineMayContain(cache.slabOf(page).view, line, hash)) continue;
      candidate.index = -1;
      negatives++;
    }
    counters.filterProbes += negatives;
    counters.filterNegatives += negatives;
  }

  /** An attempt that will be repeated does not count in the statistics. */
  #findCached(key: KeyWords, out: Location, missing: MissingBlock, isCounted: boolean): Lookup {
    const { counters } = this.#files;
    const { filterProbes, filterNegatives, filterFalsePositives, cacheHits } = counters;
    const result = this.#find(key, out, missing);
    if (isCounted && result !== UNCACHED) return result;
    counters.filterProbes = filterProbes;
    counters.filterNegatives = filterNegatives;
    counters.filterFalsePositives = filterFalsePositives;
    counters.cacheHits = cacheHits;
    return result;
  }

  #prefetchOne(key: KeyWords): Promise<void> {
    return fetchMissing((missing) => this.#findCached(key, scratch, missing, false) !== UNCACHED);
  }
}

/** @param height 0 for a data block @returns the earliest expiry that is left below `block` */
function* visitDue(
  sweep: Sweep,
  run: Run,
  block: DataView,
  height: number,
): Generator<Promise<void> | void, number> {
  const { set, time, visit } = sweep;
  const location = createLocation();
  // Prefetch the expired keys, since the visitor will look each one up.
  if (height === 0 && run.files.isSlow) yield set.prefetch(dueKeys(block, time));
  let earliest = Infinity;
  for (const reader = new BlockReader().open(block, 0); reader.next();) {
    let expiry = expiryOf(block, reader.valueAt);
    if (expiry === Infinity) continue;
    if (expiry <= time && height > 0) {
      if (run.files.isSlow) yield fetchMissing((missing) => run.hasCached(reader, DATA, missing));
      const child = run.copyBlock(reader, undefined);
      expiry = yield* visitDue(sweep, run, child.view, height - 1);
      run.files.options.cache.returnBuffer(child);
      yield;
    } else if (expiry <= time) {
      if (expiry < run.nextExpiry) continue;
      readLocation(block, reader.valueAt, location);
      if (visit(reader.key, location)) continue;
    }
    earliest = Math.min(earliest, expiry);
  }
  return earliest;
}

function dueKeys(block: DataView, time: number): RunKey[] {
  const keys: RunKey[] = [];
  for (const reader = new BlockReader().open(block, 0); reader.next();) {
    if (expiryOf(block, reader.valueAt) <= time) keys.push(new RunKey().copy(reader.key));
  }
  return keys;
}
