/**
 * Moves entries from one level to the next.
 *
 * A merge into a levelled level commits in steps, each of which replaces a few runs there. The
 * inputs stay until the last step. Meanwhile they shadow their own copies, so every committed state
 * reads the same, and the extra disk space does not depend on the size of the target level.
 *
 * A *run* is a sorted file of the LSM tree, and a *tier* is a sequence of runs with disjoint keys. A
 * *tiered* level holds several overlapping tiers, and a *levelled* level holds one.
 */

import type { WorkSlices } from "../../../model/work-slices.js";
import { compareKeyWords, type KeyWords } from "../../keys/key-words.js";
import { Tag } from "./entry-value.js";
import { type MergeInput, MergeQueue } from "./merge-queue.js";
import { Run, runIndexFor, sumOf, type Tier } from "./run.js";
import type { RunFiles } from "./run-files.js";
import type { Levels } from "./run-set.js";
import { RunWriter } from "./run-writer.js";
import { TierScanner } from "./tier-scanner.js";

export const RUNS_PER_STEP = 4;
const ENTRIES_PER_STEP = 2048;

export interface RunChange {
  readonly removed: readonly Run[];
  /** A new tier of an upper level, or runs that join the tier of a deeper one. */
  readonly added: Tier;
  readonly level: number;
}

export interface CompactionHost {
  readonly files: RunFiles;
  readonly slices: WorkSlices;
  /** The current levels. Their runs are loaded, as far as they fit into the cache. */
  levels(): Levels;
  /** Whether `level` collects tiers. This does not change while a compaction uses the level. */
  isTiered(level: number): boolean;
  commit(change: RunChange): Promise<void>;
  /** @throws BitcaskError `BITCASK_CLOSED` */
  assertOpen(): void;
}

export function byFirstKey(a: Run, b: Run): number {
  return compareKeyWords(a.tail.first, b.tail.first);
}

/** The runs of `tier` whose key ranges overlap that of the given run. */
function overlapping(tier: Tier, { tail }: Run): Tier {
  const end = runIndexFor(tier, tail.last);
  const edge = tier[end];
  const meetsEdge = edge !== undefined && compareKeyWords(edge.tail.first, tail.last) <= 0;
  return tier.slice(runIndexFor(tier, tail.first), meetsEdge ? end + 1 : end);
}

/**
 * Chooses what to compact from `level`: all its tiers, or the run that is cheapest to push down.
 */
export function chooseInputs(host: CompactionHost, level: number): readonly Tier[] {
  const tiers = host.levels()[level] ?? [];
  if (host.isTiered(level)) return tiers;
  const below = host.levels()[level + 1]?.[0] ?? [];
  const choices = tiers.flat().map((run) => {
    const { entries, tombstones } = run.info;
    const cost = (entries + sumOf(overlapping(below, run), "entries")) / (entries + 4 * tombstones);
    return { run, cost };
  });
  return [[choices.reduce((best, choice) => (choice.cost < best.cost ? choice : best)).run]];
}

export class Compaction {
  readonly #host: CompactionHost;
  readonly #inputs: readonly Tier[];
  readonly #level: number;
  /** The runs that the inputs are merged with; none in a tiered level. */
  readonly #target: Tier;
  readonly #queue = new MergeQueue<TierScanner>(false);

  /** @param inputs newest first @param level receives the output */
  constructor(host: CompactionHost, inputs: readonly Tier[], level: number) {
    this.#host = host;
    this.#inputs = inputs;
    this.#level = level;
    this.#target = this.#isTiered ? [] : (host.levels()[level]?.[0] ?? []);
  }

  /** @param rewritesAll whether to rewrite even the runs that could be moved or left alone */
  async run(rewritesAll: boolean): Promise<void> {
    const level = this.#level;
    const target = this.#target;
    const inputs = this.#inputs.flat().sort(byFirstKey);
    if (!rewritesAll && this.#canMove(inputs)) {
      return this.#host.commit({ removed: inputs, added: inputs, level });
    }
    for (const [age, tier] of this.#inputs.entries()) await this.#enqueue(tier, age);
    const touched = new Set(
      rewritesAll ? target : inputs.flatMap((run) => overlapping(target, run)),
    );
    for (let to = 0, isLast = false; !isLast;) {
      let from = to;
      if (!rewritesAll) {
        const { key } = (this.#queue.inputs[0] as MergeInput<TierScanner>).entry;
        const next = to + runIndexFor(target.slice(to), key);
        // Absorbing small neighbours keeps sequential writes from leaving many small files.
        from = next > to && this.#isSmall(target[next - 1] as Run) ? next - 1 : next;
        to = next < target.length && this.#isSmall(target[next] as Run) ? next + 1 : next;
      }
      while (to - from < RUNS_PER_STEP && touched.has(target[to] as Run)) to++;
      const replaced = target.slice(from, to);
      await this.#enqueue(replaced, this.#inputs.length);
      const added = await this.#write(target[to]?.tail.first);
      isLast = this.#queue.inputs.length === 0 && (!rewritesAll || to === target.length);
      await this.#host.commit({
        removed: isLast ? [...replaced, ...inputs] : replaced,
        added,
        level,
      });
    }
  }

  get #isTiered(): boolean {
    return this.#host.isTiered(this.#level);
  }

  /** The tiers below the output. Another compaction may replace them at any `await`. */
  #olderTiers(): readonly Tier[] {
    return this.#host
      .levels()
      .slice(this.#level + (this.#isTiered ? 0 : 1))
      .flat();
  }

  #isSmall({ info }: Run): boolean {
    const { runEntries, runBytes } = this.#host.files.options.sizes;
    return info.entries < runEntries / 2 && info.bytes < runBytes / 2;
  }

  #canMove(inputs: readonly Run[]): boolean {
    const older = this.#olderTiers();
    if (2 * inputs.filter((run) => this.#isSmall(run)).length > inputs.length) return false;
    return inputs.every((run, index) => {
      const before = inputs[index - 1];
      if (before && compareKeyWords(before.tail.last, run.tail.first) >= 0) return false;
      if (overlapping(this.#target, run).length > 0) return false;
      return run.info.tombstones === 0 || older.some((tier) => overlapping(tier, run).length > 0);
    });
  }

  async #enqueue(tier: Tier, age: number): Promise<void> {
    const scanner = new TierScanner(tier);
    if (await scanner.refill()) this.#queue.add(scanner, age);
  }

  /** Writes the queued entries before `limit`. */
  async #write(limit: KeyWords | undefined): Promise<Tier> {
    const { files, slices } = this.#host;
    const writer = new RunWriter(files, slices);
    try {
      for (;;) {
        this.#host.assertOpen();
        const pending = this.#copySome(writer, limit, this.#olderTiers());
        if (pending === undefined) break;
        await writer.drain();
        this.#queue.update(pending.next() || (await pending.refill()));
      }
      return (await writer.finish()).map((info) => new Run(files, info));
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  /** Copies until it must wait. @returns the input to advance then; `undefined` at the end */
  #copySome(
    writer: RunWriter,
    limit: KeyWords | undefined,
    older: readonly Tier[],
  ): TierScanner | undefined {
    const queue = this.#queue;
    const targetAge = this.#inputs.length;
    for (let count = 0; queue.inputs.length > 0; count++) {
      const { source, entry, age, isShadowed } = queue.inputs[0] as MergeInput<TierScanner>;
      const { key, view, valueAt } = entry;
      if (age !== targetAge && limit !== undefined && compareKeyWords(key, limit) >= 0) break;
      const isTombstone = (view.getUint8(valueAt) & Tag.Tombstone) !== 0;
      const isKept = !isShadowed && (!isTombstone || mayContain(older, key));
      if (isKept && writer.copy(key, view, valueAt)) return source;
      if (count === ENTRIES_PER_STEP || !source.next()) return source;
      queue.update(true);
    }
    return undefined;
  }
}

function mayContain(tiers: readonly Tier[], key: KeyWords): boolean {
  for (const tier of tiers) {
    const run = tier[runIndexFor(tier, key)];
    if (run !== undefined && compareKeyWords(run.tail.first, key) <= 0) return true;
  }
  return false;
}
