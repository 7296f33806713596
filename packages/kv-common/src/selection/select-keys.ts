/**
 * Serves a selection (see `selection.ts`) in rounds. A round sends one batch of probes, and then
 * merges all buffered keys up to the *horizon*: the last tail through which every source is known.
 * Stores, nodes and transactions share this code, and differ only in how they answer probes.
 */
import { KeySource, type TailOrder } from "./key-source.js";
import type { KeySelection, Probe, Probed } from "./selection.js";

/** The most keys of one pass and of one listing, which bound how long a probe blocks. */
const MOST_PASSED = 8192;
const MOST_LISTED = 1024;
/** About how many keys all sources buffer together, unless there are more sources than that. */
const BUFFERED_KEYS = 8192;
/** However many sources there are, a long merge lists this many keys with each seek. */
const LEAST_LISTED = 8;
/** The most sources that are probed or sorted in one step, which bound how long it blocks. */
const MOST_PROBED = 2048;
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

/** Yields batches of probes, and expects their answers in the same order. */
type Rounds<Result> = Generator<readonly Probe[], Result, readonly Probed[]>;

/** An empty batch lets the backend run other calls. */
const PAUSE: readonly Probe[] = [];

const ascending: TailOrder = (a, b) => (a < b ? -1 : a === b ? 0 : 1);
const descending: TailOrder = (a, b) => (a > b ? -1 : a === b ? 0 : 1);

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
  readonly #order: TailOrder;
  /** The sources of each part. */
  readonly #parts: KeySource[][];
  readonly #sources: KeySource[];
  readonly #keys: SelectedKey[] = [];
  #skipped = 0;

  constructor(selection: KeySelection, { reverse, limit, shards = [0], compare }: SelectOptions) {
    this.#selection = selection;
    this.#limit = selection.countOnly ? 0 : limit;
    if (compare === undefined) this.#order = reverse ? descending : ascending;
    else this.#order = reverse ? (a, b) => compare(b, a) : compare;
    const order = this.#order;
    this.#sources = [];
    this.#parts = selection.parts.map((part) => {
      const sources = shards.map((shard) => new KeySource(part, shard, reverse, order));
      this.#sources.push(...sources);
      return sources;
    });
  }

  *run(): Rounds<Selected> {
    const { match, countOnly, parts } = this.#selection;
    const keepsEveryKey = match === "each" || parts.length < 2;
    if (keepsEveryKey) yield* countOnly ? this.#count() : this.#pass();
    yield* match === "all" && !keepsEveryKey ? this.#intersect() : this.#unite();
    return { skipped: this.#skipped, keys: this.#keys };
  }

  /** Whether the steps between two batches are long enough to need pauses. */
  get #isWide(): boolean {
    return this.#sources.length > MOST_SORTED;
  }

  get #unskipped(): number {
    return this.#selection.skip - this.#skipped;
  }

  /** How many more keys are to be skipped or returned. */
  get #wanted(): number {
    return this.#unskipped + this.#limit - this.#keys.length;
  }

  #open(): KeySource[] {
    return this.#sources.filter(({ hasMore }) => hasMore);
  }

  /** Counts each source by itself, since the order does not matter. */
  *#count(): Rounds<void> {
    for (let open = this.#open(); open.length > 0 && this.#unskipped > 0; open = this.#open()) {
      const limit = Math.min(this.#unskipped, MOST_PASSED);
      for (const sources of stepsOf(open)) {
        const probes = sources.map((source) => source.probe(limit, true));
        for (const [at, probed] of (yield probes).entries()) {
          sources[at]?.accept(probes[at] as Probe, probed);
          this.#skipped += Math.min(probed.count, this.#unskipped);
        }
      }
    }
  }

  /**
   * Skips keys without listing them. Each source passes an equal share. None then has more than that
   * share up to the earliest tail at which one has stopped, so all keys up to there can be skipped.
   */
  *#pass(): Rounds<void> {
    for (let open = this.#open(); open.length > 0; open = this.#open()) {
      const share = Math.min(Math.floor(this.#unskipped / open.length), MOST_PASSED);
      if (share < KEYS_PER_SEEK) return;
      const answers = yield* passEach(open, share);
      const stops = answers.flatMap(({ tails }) => tails);
      const horizon = earliest(stops, this.#order);
      const unsure: KeySource[] = [];
      for (const [at, { count, tails }] of answers.entries()) {
        const source = open[at] as KeySource;
        if (count > 0 && tails[0] !== horizon) {
          unsure.push(source);
          continue;
        }
        this.#skipped += count;
        source.hasMore = count === share;
        if (horizon !== undefined) source.continueAfter(horizon);
      }
      if (horizon === undefined || unsure.length === 0) continue;
      const counts = yield* passEach(unsure, share, horizon);
      for (const { count } of counts) this.#skipped += count;
      for (const source of unsure) source.continueAfter(horizon);
    }
  }

  *#unite(): Rounds<void> {
    const order = this.#order;
    let open = this.#open();
    this.#setSizes(Math.ceil(this.#wanted / open.length));
    for (let low = open; this.#wanted > 0 && open.length > 0;) {
      yield* this.#list(low);
      open = open.filter(({ hasMore }) => hasMore);
      const next = firstToRunOut(open, order);
      if (this.#isWide) yield PAUSE;
      const keys = this.#take(next[0]?.reach);
      if (this.#isWide) yield PAUSE;
      this.#emit(this.#merge(keys));
      if (this.#isWide) yield PAUSE;
      // Each source before a later one still has a key for the result, so few need more.
      const wanted = this.#wanted;
      const least = Math.min(LEAST_LISTED, Math.floor(wanted / MOST_SORTED));
      low = next.slice(0, wanted).filter(({ buffered, size }) => 2 * buffered <= size + 1);
      for (const source of low) {
        if (source.buffered === 0) source.size = Math.min(2 * source.size, MOST_LISTED, wanted);
        source.size = Math.max(source.size, least);
      }
      this.#limitBuffers(open);
    }
  }

  /** Each part leaps to the furthest tail of the others, so the work follows the shortest part. */
  *#intersect(): Rounds<void> {
    const order = this.#order;
    const sources = this.#sources;
    this.#setSizes(Math.min((8 * this.#wanted) / (sources.length / this.#parts.length), 256));
    for (let low = sources; this.#wanted > 0;) {
      yield* this.#list(low);
      const horizon = earliest(
        this.#open().map(({ reach }) => reach),
        order,
      );
      if (this.#isWide) yield PAUSE;
      const lists = this.#parts.map((part) => tailsOf(part, horizon, order));
      const { head } = sources[0] as KeySource;
      const common = lists.reduce((kept, tails) => intersection(kept, tails, order));
      this.#emit(common.map((tail) => ({ head, tail })));
      if (this.#isWide) yield PAUSE;
      if (horizon === undefined || !this.#leap()) return;
      if (this.#isWide) yield PAUSE;
      // If some part had hardly any key in this round, seeking is cheaper than listing the others.
      const isSparse = lists.some(({ length }) => length < 2);
      low = this.#open().filter((one) => 2 * one.buffered < one.size && this.#lacking(one) > 0);
      for (const source of low) {
        const size = isSparse ? Math.max(source.size >> 1, KEYS_PER_SEEK) : 2 * source.size;
        source.size = Math.min(size, MOST_LISTED, this.#lacking(source) + KEYS_PER_SEEK);
      }
      this.#limitBuffers(sources);
    }
  }

  /** About how many more keys a source has to list, if matches stay as frequent as they were. */
  #lacking({ listed, buffered }: KeySource): number {
    const found = this.#skipped + this.#keys.length;
    if (found === 0) return Number.POSITIVE_INFINITY;
    return Math.ceil((MARGIN * this.#wanted * (listed - buffered)) / found) - buffered;
  }

  /** @returns false if a part has ended */
  #leap(): boolean {
    const order = this.#order;
    let target: string | undefined;
    for (const part of this.#parts) {
      const starts = part.flatMap(({ first, hasMore, reach }) => first ?? (hasMore ? reach : []));
      const start = earliest(starts, order);
      if (start === undefined) return false;
      if (target === undefined || order(start, target) > 0) target = start;
    }
    for (const source of this.#sources) source.leapTo(target as string);
    return true;
  }

  *#list(all: readonly KeySource[]): Rounds<void> {
    for (const sources of stepsOf(all)) {
      const probes = sources.map((source) => source.probe(source.size, false));
      const answers = yield probes;
      sources.forEach((source, at) => source.accept(probes[at] as Probe, answers[at] as Probed));
    }
  }

  #setSizes(wanted: number): void {
    const most = Math.min(MOST_LISTED, BUFFERED_KEYS / this.#sources.length);
    const size = Math.max(1, Math.floor(Math.min(wanted, most)));
    for (const source of this.#sources) source.size = size;
  }

  #limitBuffers(sources: readonly KeySource[]): void {
    let total = 0;
    for (const { size } of sources) total += size;
    const { length } = sources;
    if (total <= Math.max(BUFFERED_KEYS, LEAST_LISTED * length) + 2 * length) return;
    for (const source of sources) source.size = Math.ceil(source.size / 2);
  }

  /** Removes the buffered keys up to the horizon, and returns them in the order of the sources. */
  #take(horizon: string | undefined): SelectedKey[] {
    const order = this.#order;
    const keys: SelectedKey[] = [];
    for (const source of this.#sources) {
      const { head, first } = source;
      if (first === undefined || (horizon !== undefined && order(first, horizon) > 0)) continue;
      for (const tail of source.take(horizon)) keys.push({ head, tail });
    }
    return keys;
  }

  #merge(keys: SelectedKey[]): SelectedKey[] {
    const order = this.#order;
    // The sort is stable, so equal tails stay in the order of the parts.
    if (this.#sources.length > 1) keys.sort((a, b) => order(a.tail, b.tail));
    if (this.#selection.match === "each") return keys;
    return keys.filter(({ tail }, at) => tail !== keys[at - 1]?.tail);
  }

  #emit(keys: readonly SelectedKey[]): void {
    const skipped = Math.min(keys.length, this.#unskipped);
    this.#skipped += skipped;
    const end = Math.min(keys.length, skipped + this.#limit - this.#keys.length);
    for (let at = skipped; at < end; at++) this.#keys.push(keys[at] as SelectedKey);
  }
}

function stepsOf(sources: readonly KeySource[]): (readonly KeySource[])[] {
  if (sources.length <= MOST_PROBED) return [sources];
  return Array.from({ length: Math.ceil(sources.length / MOST_PROBED) }, (_, step) =>
    sources.slice(step * MOST_PROBED, (step + 1) * MOST_PROBED),
  );
}

function* passEach(all: readonly KeySource[], limit: number, through?: string): Rounds<Probed[]> {
  const answers: Probed[] = [];
  for (const sources of stepsOf(all))
    answers.push(...(yield sources.map((source) => source.probe(limit, true, through))));
  return answers;
}

/** Sorts sources by their reach. Of very many, it returns only the first, as a sample estimates them. */
function firstToRunOut(sources: KeySource[], order: TailOrder): KeySource[] {
  const byReach = (a: KeySource, b: KeySource): number => order(a.reach, b.reach);
  if (sources.length <= MOST_SORTED) return sources.sort(byReach);
  const sample = sources.filter((_, at) => at % SAMPLE_STRIDE === 0).sort(byReach);
  const last = sample[Math.floor(MOST_SORTED / 2 / SAMPLE_STRIDE)] as KeySource;
  return sources.filter((source) => byReach(source, last) <= 0).sort(byReach);
}

function earliest(tails: readonly string[], order: TailOrder): string | undefined {
  return tails.reduce<string | undefined>(
    (best, tail) => (best === undefined || order(tail, best) < 0 ? tail : best),
    undefined,
  );
}

/** Removes the buffered tails of one part up to the horizon, and returns them in order. */
function tailsOf(
  part: readonly KeySource[],
  horizon: string | undefined,
  order: TailOrder,
): readonly string[] {
  if (part.length === 1) return (part[0] as KeySource).take(horizon);
  return part.flatMap((source) => source.take(horizon)).sort(order);
}

function intersection(a: readonly string[], b: readonly string[], order: TailOrder): string[] {
  const common: string[] = [];
  for (let inA = 0, inB = 0; inA < a.length && inB < b.length;) {
    const sign = order(a[inA] as string, b[inB] as string);
    if (sign === 0) common.push(a[inA] as string);
    if (sign <= 0) inA += 1;
    if (sign >= 0) inB += 1;
  }
  return common;
}
