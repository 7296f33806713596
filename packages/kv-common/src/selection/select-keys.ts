/**
 * Serves a selection (see `selection.ts`) in rounds. A round sends one batch of probes, and then
 * merges all buffered keys up to the *horizon*: the last tail through which every source is known.
 * Stores, nodes and transactions share this code, and differ only in how they answer probes.
 */
import { IntersectedParts } from "./intersected-parts.js";
import { earliest, KeySource, type TailOrder } from "./key-source.js";
import type { KeySelection, Probe, Probed, SelectionPart } from "./selection.js";
import {
  filtered,
  inSteps,
  listEach,
  passEach,
  type Rounds,
  STEP,
  sorted,
  stepsOf,
} from "./steps.js";

/** The most keys of one pass and of one listing, which bound how long a probe blocks. */
const MOST_PASSED = 8192;
const MOST_LISTED = 1024;
/** About how many keys all sources buffer together, unless there are more sources than that. */
const BUFFERED_KEYS = 8192;
/** However many sources there are, a long merge lists this many keys with each seek. */
const LEAST_LISTED = 8;
/** Of more sources than this, a round refills only those that run out first. */
const MOST_SORTED = 1024;
/** A sample takes every so many sources. It is prime, so that it does not favour some shards. */
const SAMPLE_STRIDE = 61;
/** A seek costs about as much as listing this many keys. */
const KEYS_PER_SEEK = 16;
/** A listing exceeds its estimate by this factor, because a further round may cost a round trip. */
const MARGIN = 1.25;

export interface SelectOptions {
  readonly reverse: boolean;
  /** The most keys to return. */
  readonly limit: number;
  /** The shards that may have keys of the parts. @default one shard */
  readonly shards?: readonly number[];
  /** The ascending order of tails. @default that of names */
  readonly compare?: TailOrder;
}

export interface SelectedKey {
  readonly head: string;
  readonly tail: string;
}

export interface Selected {
  readonly skipped: number;
  readonly keys: readonly SelectedKey[];
}

const ascending: TailOrder = (a, b) => (a < b ? -1 : a === b ? 0 : 1);
const descending: TailOrder = (a, b) => (a > b ? -1 : a === b ? 0 : 1);

/** @param answer gets an empty batch wherever it should let other calls run, if they are due */
export async function selectKeys(
  selection: KeySelection,
  options: SelectOptions,
  answer: (probes: readonly Probe[]) => Promise<readonly Probed[]>,
): Promise<Selected> {
  const rounds = new Selecting(selection, options).run();
  let round = rounds.next();
  while (round.done !== true) round = rounds.next(await answer(round.value));
  return round.value;
}

export function selectKeysSync(
  selection: KeySelection,
  options: SelectOptions,
  answer: (probe: Probe) => Probed,
): Selected {
  const rounds = new Selecting(selection, options).run();
  let round = rounds.next();
  while (round.done !== true) round = rounds.next(round.value.map(answer));
  return round.value;
}

class Selecting {
  readonly #selection: KeySelection;
  readonly #limit: number;
  readonly #reverse: boolean;
  readonly #shards: readonly number[];
  readonly #order: TailOrder;
  /** The sources of each part. */
  readonly #parts: KeySource[][] = [];
  readonly #sources: KeySource[] = [];
  readonly #keys: SelectedKey[] = [];
  #skipped = 0;

  constructor(selection: KeySelection, { reverse, limit, shards = [0], compare }: SelectOptions) {
    this.#selection = selection;
    this.#limit = selection.countOnly ? 0 : limit;
    this.#reverse = reverse;
    this.#shards = shards;
    if (compare === undefined) this.#order = reverse ? descending : ascending;
    else this.#order = reverse ? (a, b) => compare(b, a) : compare;
  }

  *run(): Rounds<Selected> {
    const { match, countOnly, parts } = this.#selection;
    yield* inSteps(parts, (some) => this.#addParts(some), Math.ceil(STEP / this.#shards.length));
    const keepsEveryKey = match === "each" || parts.length < 2;
    if (keepsEveryKey) yield* countOnly ? this.#count() : this.#pass();
    yield* match === "all" && !keepsEveryKey ? this.#intersect() : this.#unite();
    return { skipped: this.#skipped, keys: this.#keys };
  }

  #addParts(parts: readonly SelectionPart[]): void {
    for (const part of parts) {
      const sources = this.#shards.map(
        (shard) => new KeySource(part, shard, this.#reverse, this.#order),
      );
      this.#parts.push(sources);
      this.#sources.push(...sources);
    }
  }

  get #unskipped(): number {
    return this.#selection.skip - this.#skipped;
  }

  /** How many more keys are to be skipped or returned. */
  get #wanted(): number {
    return this.#unskipped + this.#limit - this.#keys.length;
  }

  /** Counts each source by itself, since the order does not matter. */
  *#count(): Rounds<void> {
    for (let open = this.#sources; open.length > 0 && this.#unskipped > 0;) {
      const limit = Math.min(this.#unskipped, MOST_PASSED);
      for (const sources of stepsOf(open)) {
        const probes = sources.map((source) => source.probe(limit, true));
        for (const [at, probed] of (yield probes).entries()) {
          sources[at]?.accept(probes[at] as Probe, probed);
          this.#skipped += Math.min(probed.count, this.#unskipped);
        }
      }
      open = yield* filtered(open, isOpen);
    }
  }

  /**
   * Skips keys without listing them. Each source passes an equal share. None then has more than that
   * share up to the earliest tail at which one has stopped, so all keys up to there can be skipped.
   */
  *#pass(): Rounds<void> {
    for (let open = this.#sources; open.length > 0; open = yield* filtered(open, isOpen)) {
      const share = Math.min(Math.floor(this.#unskipped / open.length), MOST_PASSED);
      if (share < KEYS_PER_SEEK) return;
      const answers = yield* passEach(open, share);
      const stops: string[] = [];
      yield* inSteps(answers, (some) => {
        const stop = earliest(
          some.flatMap(({ tails }) => tails),
          this.#order,
        );
        if (stop !== undefined) stops.push(stop);
      });
      const horizon = earliest(stops, this.#order);
      const answered = answers.values();
      const unsure = yield* filtered(open, (source) => {
        const { count, tails } = answered.next().value as Probed;
        if (count > 0 && tails[0] !== horizon) return true;
        this.#skipped += count;
        source.hasMore = count === share;
        if (horizon !== undefined) source.continueAfter(horizon);
        return false;
      });
      if (horizon === undefined || unsure.length === 0) continue;
      const counts = yield* passEach(unsure, share, horizon);
      for (const { count } of counts) this.#skipped += count;
      yield* inSteps(unsure, (some) => {
        for (const source of some) source.continueAfter(horizon);
      });
    }
  }

  *#unite(): Rounds<void> {
    let open = yield* filtered(this.#sources, isOpen);
    yield* setSizes(this.#sources, Math.ceil(this.#wanted / open.length));
    for (let low = open; this.#wanted > 0 && open.length > 0;) {
      yield* listEach(low);
      open = yield* filtered(open, isOpen);
      const next = yield* firstToRunOut(open, this.#order);
      const horizon = next[0]?.reach;
      this.#emit(yield* this.#merge(yield* this.#take(horizon)));
      // Each source before a later one still has a key for the result, so few need more. But those
      // that end at the horizon all hold up the merge.
      const wanted = this.#wanted;
      if (wanted === 0) return;
      const tied = next.findLastIndex(({ reach }) => reach === horizon) + 1;
      const least = Math.min(LEAST_LISTED, Math.floor(wanted / MOST_SORTED));
      low = yield* filtered(next.slice(0, Math.max(wanted, tied)), (source) => {
        if (2 * source.buffered > source.size + 1) return false;
        if (source.buffered === 0) source.size = Math.min(2 * source.size, MOST_LISTED, wanted);
        source.size = Math.max(source.size, least);
        return true;
      });
      yield* limitBuffers(open);
    }
  }

  /** Each part leaps to the furthest tail of the others, so the work follows the shortest part. */
  *#intersect(): Rounds<void> {
    const parts = new IntersectedParts(this.#parts, this.#order);
    const { head } = this.#selection.parts[0] as SelectionPart;
    yield* setSizes(parts.leading, Math.min((8 * this.#wanted) / this.#shards.length, 256));
    for (let low = parts.leading; this.#wanted > 0;) {
      yield* listEach(low);
      const reaches = parts.leading.filter(isOpen).map(({ reach }) => reach);
      const horizon = earliest(reaches, this.#order);
      this.#emit((yield* parts.take(horizon)).map((tail) => ({ head, tail })));
      if (horizon === undefined || !(yield* parts.leap())) return;
      low = yield* filtered(
        parts.leading,
        (one) => one.hasMore && 2 * one.buffered < one.size && this.#lacking(one) > 0,
      );
      for (const source of low) {
        // Beside a sparse part, seeking is cheaper than listing.
        const size = parts.isSparse ? Math.max(source.size >> 1, KEYS_PER_SEEK) : 2 * source.size;
        source.size = Math.min(size, MOST_LISTED, this.#lacking(source) + KEYS_PER_SEEK);
      }
      yield* limitBuffers(parts.leading);
    }
  }

  /** About how many more keys a source has to list, if matches stay as frequent as they were. */
  #lacking({ listed, buffered }: KeySource): number {
    const found = this.#skipped + this.#keys.length;
    if (found === 0) return Number.POSITIVE_INFINITY;
    return Math.ceil((MARGIN * this.#wanted * (listed - buffered)) / found) - buffered;
  }

  /** Removes the buffered keys up to the horizon, and returns them in the order of the sources. */
  *#take(horizon: string | undefined): Rounds<SelectedKey[]> {
    const order = this.#order;
    const keys: SelectedKey[] = [];
    yield* inSteps(this.#sources, (some) => {
      for (const source of some) {
        const { head, first } = source;
        if (first === undefined || (horizon !== undefined && order(first, horizon) > 0)) continue;
        for (const tail of source.take(horizon)) keys.push({ head, tail });
      }
    });
    return keys;
  }

  *#merge(taken: SelectedKey[]): Rounds<SelectedKey[]> {
    const order = this.#order;
    // The sort is stable, so equal tails stay in the order of the parts.
    const keys =
      this.#sources.length > 1 ? yield* sorted(taken, (a, b) => order(a.tail, b.tail)) : taken;
    if (this.#selection.match === "each") return keys;
    let previous: string | undefined;
    return yield* filtered(keys, ({ tail }) => {
      const isNew = tail !== previous;
      previous = tail;
      return isNew;
    });
  }

  #emit(keys: readonly SelectedKey[]): void {
    const skipped = Math.min(keys.length, this.#unskipped);
    this.#skipped += skipped;
    const end = Math.min(keys.length, skipped + this.#limit - this.#keys.length);
    for (let at = skipped; at < end; at++) this.#keys.push(keys[at] as SelectedKey);
  }
}

function isOpen({ hasMore }: KeySource): boolean {
  return hasMore;
}

function setSizes(sources: readonly KeySource[], wanted: number): Rounds<void> {
  const most = Math.min(MOST_LISTED, BUFFERED_KEYS / sources.length);
  const size = Math.max(1, Math.floor(Math.min(wanted, most)));
  return inSteps(sources, (some) => {
    for (const source of some) source.size = size;
  });
}

function* limitBuffers(sources: readonly KeySource[]): Rounds<void> {
  let total = 0;
  yield* inSteps(sources, (some) => {
    for (const { size } of some) total += size;
  });
  const { length } = sources;
  if (total <= Math.max(BUFFERED_KEYS, LEAST_LISTED * length) + 2 * length) return;
  yield* inSteps(sources, (some) => {
    for (const source of some) source.size = Math.ceil(source.size / 2);
  });
}

/** Sorts sources by their reach. Of very many, it returns only the first, as a sample estimates them. */
function* firstToRunOut(sources: KeySource[], order: TailOrder): Rounds<KeySource[]> {
  const byReach = (a: KeySource, b: KeySource): number => order(a.reach, b.reach);
  if (sources.length <= MOST_SORTED) return sources.sort(byReach);
  const sample = Array.from(
    { length: Math.ceil(sources.length / SAMPLE_STRIDE) },
    (_, at) => sources[at * SAMPLE_STRIDE] as KeySource,
  ).sort(byReach);
  const last = sample[Math.floor(MOST_SORTED / 2 / SAMPLE_STRIDE)] as KeySource;
  return yield* sorted(yield* filtered(sources, (one) => byReach(one, last) <= 0), byReach);
}
