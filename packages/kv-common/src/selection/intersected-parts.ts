/**
 * The parts of an intersection. Only a few *leaders* are merged. The others are asked only for the
 * tails that all earlier parts have, and one that turns out to be rare becomes a leader. So the cost
 * of a round follows its matches, and not the number of parts.
 */
import { earliest, firstFrom, type KeySource, type TailOrder } from "./key-source.js";
import { inSteps, listEach, PAUSE, type Rounds, STEP, sorted } from "./steps.js";

type Part = readonly KeySource[];

/** So many parts lead, and more if they have few sources, since the others cost round trips. */
const LEADERS = { parts: 4, sources: 128 };
/** How many keys the other parts list with a seek at first, and at most with one batch of seeks. */
const CHECKED = { first: 8, batch: 8 * STEP };

export class IntersectedParts {
  /** The leaders, followed by the others in the order in which they are asked. */
  readonly #parts: Part[];
  readonly #order: TailOrder;
  readonly #leaders: number;
  readonly #sources: number;
  readonly #partsPerStep: number;
  /** How many parts this round has read. */
  #asked = 0;
  /** How many sources the rounds have read since the last one that has read all. */
  #readSinceAll = 0;
  /** The sources of the leaders. */
  leading: KeySource[];
  /** Whether some leader had hardly any key in this round. */
  isSparse = false;

  /** @param parts the sources of each part, one for each shard */
  constructor(parts: readonly Part[], order: TailOrder) {
    const shards = Math.max(1, parts[0]?.length ?? 0);
    const leaders = Math.max(LEADERS.parts, Math.floor(LEADERS.sources / shards));
    this.#parts = [...parts];
    this.#order = order;
    this.#leaders = Math.min(leaders, parts.length);
    this.#sources = parts.length * shards;
    this.#partsPerStep = Math.ceil(STEP / shards);
    this.leading = parts.slice(0, leaders).flat();
  }

  /** Removes the leaders' keys up to the horizon, and returns the tails that all parts have. */
  *take(horizon: string | undefined): Rounds<readonly string[]> {
    const order = this.#order;
    const lists: (readonly string[])[] = [];
    const isLarge = this.leading.reduce((sum, { buffered }) => sum + buffered, 0) > STEP;
    for (const part of this.#parts.slice(0, this.#leaders)) {
      lists.push(yield* tailsOf(part, horizon, order));
      if (isLarge && part.length > 1) yield PAUSE;
    }
    this.isSparse = lists.some(({ length }) => length < 2);
    let common: readonly string[] = lists.reduce((kept, tails) => intersection(kept, tails, order));
    // Leaders without a common tail would hide a rarer part for ever. So all parts are asked
    // whenever that at most doubles the work.
    const asksAll = horizon !== undefined && this.#readSinceAll >= this.#sources;
    this.#asked = this.#leaders;
    while (this.#asked < this.#parts.length) {
      if (common.length === 0 && !asksAll) break;
      const size = Math.min(3 * this.#asked, this.#partsPerStep);
      const group = this.#parts.slice(this.#asked, this.#asked + size);
      this.#asked += group.length;
      if (this.#sources > STEP) yield PAUSE;
      if (common.length > 0) common = yield* heldByAll(group, common, order);
      else yield* heldByAll(group, [horizon as string], order);
    }
    const read = (this.#sources * this.#asked) / this.#parts.length;
    this.#readSinceAll = read === this.#sources ? 0 : this.#readSinceAll + read;
    return common;
  }

  /**
   * The part whose next key is furthest becomes the first leader, and the leaders leap to that key.
   * @returns false if a part has ended
   */
  *leap(): Rounds<boolean> {
    const order = this.#order;
    const starts: (string | undefined)[] = [];
    const noteStarts = (parts: readonly Part[]): void => {
      for (const part of parts) starts.push(startOf(part, order));
    };
    yield* inSteps(this.#parts.slice(0, this.#asked), noteStarts, this.#partsPerStep);
    if (!starts.every((start) => start !== undefined)) return false;
    const target = starts.reduce((furthest, one) => (order(one, furthest) > 0 ? one : furthest));
    if (this.#leaders < this.#parts.length) {
      this.#parts.unshift(...this.#parts.splice(starts.indexOf(target), 1));
      this.leading = this.#parts.slice(0, this.#leaders).flat();
    }
    yield* inSteps(this.leading, (some) => {
      for (const source of some) source.leapTo(target);
    });
    return true;
  }
}

/** A tail before which the part has no more keys, or undefined if it has ended. */
function startOf(part: Part, order: TailOrder): string | undefined {
  const starts = part.flatMap(({ first, hasMore, reach }) => first ?? (hasMore ? reach : []));
  return earliest(starts, order);
}

/** Removes the buffered tails of one part up to the horizon, and returns them in order. */
function* tailsOf(
  part: Part,
  horizon: string | undefined,
  order: TailOrder,
): Rounds<readonly string[]> {
  if (part.length === 1) return (part[0] as KeySource).take(horizon);
  const tails = part.flatMap((source) => source.take(horizon));
  return yield* sorted(tails, order);
}

/** Reads the parts through the last candidate. Each source leaps from one candidate to the next. */
function* heldByAll(
  parts: readonly Part[],
  candidates: readonly string[],
  order: TailOrder,
): Rounds<string[]> {
  const holders = new Map(candidates.map((tail) => [tail, 0]));
  const last = candidates.at(-1) as string;
  const sources = parts.flat();
  const leastSize = Math.min(candidates.length + 1, CHECKED.first);
  const mostSize = Math.min(candidates.length + 1, Math.ceil(CHECKED.batch / sources.length));
  /** @returns whether the source needs another listing */
  const advance = (source: KeySource): boolean => {
    const tails = source.take(last);
    const held = tails.filter((tail) => holders.has(tail));
    for (const tail of held) holders.set(tail, (holders.get(tail) as number) + 1);
    if (source.buffered > 0 || !source.hasMore) return false;
    const next =
      candidates[source.listed === 0 ? 0 : firstFrom(candidates, 0, source.reach, 1, order)];
    if (next === undefined) return false;
    source.leapTo(next);
    const isDense = held.length > 1 && 4 * held.length >= tails.length;
    source.size = isDense ? Math.min(2 * source.size, mostSize) : leastSize;
    return true;
  };
  for (let low = sources.filter(advance); low.length > 0; low = low.filter(advance))
    yield* listEach(low);
  return candidates.filter((tail) => holders.get(tail) === parts.length);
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
