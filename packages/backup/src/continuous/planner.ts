/**
 * Decides which moments of a feed can be restored, and from which base. Listings, verification, the
 * follower, retention, the standby and restores all use it.
 *
 * For example, a feed has 90 cuts, and bases A and B are ready at cuts 2 and 50:
 * - Cut 40 is restored from A, and cut 60 from B. If B is lost, A serves for both.
 * - If delta 30 is lost, only cuts 2 to 29 and 50 to 90 can be restored.
 * - If both B and delta 30 are lost, only cuts 2 to 29 are left.
 *
 * A *span* is the range of cuts that one base can restore: from its cut `ready` until a gap, or a
 * missing or damaged delta. A *finding* is damage that shows only when a whole file is read.
 *
 * - A moment can be restored if it is in a span and not in a pause. The newest such base is used.
 * - Spans are computed from listings, a few records and the findings. Reading whole files only adds
 *   findings, so all callers with the same findings get the same answers.
 * - The latest moment is the last cut. If no span has it, it is refused, not replaced by an older
 *   one.
 */

import { type BaseEntry, DELTAS, deltaName, parseDeltaName } from "../format/feed-names.js";
import type { Chain } from "../format/verify.js";
import { BackupError, corrupt, incomplete } from "../model/errors.js";
import type { FeedInterval } from "../model/feed-options.js";
import type { VerifyOptions } from "../model/options.js";
import { type Findings, toDamage } from "./damage.js";
import { type CutRecord, type FeedStore, unlessDamaged } from "./feed-store.js";
import { endsPause, isoOf, notCovered, pausesIn, withLastMoment } from "./timeline.js";
import type { Delta, FeedBase, FeedPlan } from "./types.js";

/** Reads bases and deltas. Both methods verify every byte. */
interface Reader {
  openBase(base: FeedBase): Promise<Chain>;
  deltas(after: number, through: number): AsyncIterable<Delta>;
}

export interface OpenPlan {
  readonly plan: FeedPlan;
  /** The verified base, which the caller closes. */
  readonly chain: Chain;
}

interface Span {
  readonly base: FeedBase;
  readonly first: CutRecord;
  readonly last: CutRecord;
  /** Until when `last` is known to have been the cluster's state. */
  readonly throughMs: number;
  /** The latest requested time for which `last` is the cut that gets restored. */
  readonly toMs: number;
  /** Set if the delta after `last` is missing or damaged. */
  readonly damage: BackupError | undefined;
}

/** Plans restores from the feed as it was when the planner was opened. */
export class Planner {
  /** The finished bases, oldest first. */
  readonly entries: readonly BaseEntry[];
  readonly findings: Findings;
  readonly #store: FeedStore;
  readonly #reader: Reader;
  readonly #head: number;
  /** The bases whose files are present. */
  readonly #completeBases = new Set<string>();
  #idleMs: number | undefined;

  /** @param seen the feed's state, whose `head` must have been read after its `entries` */
  constructor(
    store: FeedStore,
    reader: Reader,
    seen: { entries: readonly BaseEntry[]; head: number; findings: Findings },
  ) {
    this.#store = store;
    this.#reader = reader;
    this.entries = seen.entries;
    this.findings = seen.findings;
    this.#head = seen.head;
  }

  /**
   * Lists the periods that can be restored, oldest first, the gaps that are pauses, and the known
   * damage.
   */
  async survey(): Promise<
    Record<"intervals" | "pauses", FeedInterval[]> & { damage: BackupError[] }
  > {
    const intervals: FeedInterval[] = [];
    const pauses: FeedInterval[] = [];
    const damage = new Map<string, BackupError>();
    let covered = 0;
    for (const entry of this.entries) {
      try {
        const base = await this.base(entry);
        if (this.isOrphan(base)) {
          const error = this.#store.missingError(`index/*.${base.parent}`);
          damage.set(error.message, error);
        }
        if (entry.run === 0 || entry.ready <= covered) continue;
        const span = await this.#span(entry);
        let from = isoOf(span.first.cut.timeMs);
        for (const pause of await pausesIn(this.#store, span)) {
          pauses.push(pause);
          intervals.push({ from, to: pause.from });
          from = pause.to;
        }
        intervals.push({ from, to: isoOf(span.toMs) });
        covered = span.last.cut.sequence;
        if (span.damage !== undefined) throw span.damage;
        await this.#store.cutRecord(entry.from);
      } catch (error) {
        const found = toDamage(error);
        damage.set(found.message, found);
      }
    }
    return { intervals, pauses, damage: [...damage.values()] };
  }

  /** The last moment that can be restored, even if damage follows it. */
  async lastMs(): Promise<number | undefined> {
    for (const entry of this.entries.filter(({ run }) => run !== 0).reverse()) {
      const span = await unlessDamaged(this.#span(entry));
      if (span !== undefined) return span.toMs;
    }
    return undefined;
  }

  /** @throws BackupError with the times that work, if no span has the moment */
  async plan(at: number | "latest"): Promise<FeedPlan> {
    const atMs = at === "latest" ? Infinity : at;
    const skipped: { run: number; error: BackupError }[] = [];
    let refusal: BackupError | undefined;
    let triedRun = 0;
    for (const entry of [...this.entries].reverse()) {
      if (entry.run === 0 || entry.run === triedRun || entry.readyMs > atMs) continue;
      const span = await this.#span(entry, atMs).catch(toDamage);
      if (span instanceof BackupError) {
        skipped.push({ run: entry.run, error: span });
        continue;
      }
      // A newer run that was skipped counts as damage only if it has cuts. A feed that is being
      // copied may have a run's index entry before any of them.
      const lost = skipped.find(({ run }) => run !== entry.run && run <= this.#head)?.error;
      const damage = span.damage ?? (lost && withLastMoment(lost, span.toMs));
      if (at === "latest" && damage !== undefined) throw damage;
      if (at === "latest" || at <= span.toMs) {
        return this.#planOf(span, [...new Set(skipped.map(({ error }) => error.message))]);
      }
      if (triedRun === 0) refusal = damage;
      // Older bases of this run reach no further. An older run might, if the clock has gone back.
      triedRun = entry.run;
    }
    if (triedRun === 0) refusal = skipped[0]?.error;
    throw (
      refusal ?? notCovered(this.#store.storage.location, (await this.survey()).intervals, atMs)
    );
  }

  /** Plans, and checks every byte that the plan needs. */
  async open(at: number | "latest", options: VerifyOptions = {}): Promise<OpenPlan> {
    // Each failure adds a finding, which rules its plan out.
    for (;;) {
      const plan = await this.plan(at);
      if (!(await this.#readDeltas(plan.base.from, plan.cut.sequence, options))) continue;
      const chain = await this.readBase(plan.base);
      if (chain !== undefined) return { plan, chain };
    }
  }

  /** Reads the deltas of all spans. @returns their number */
  async readSpans(options: VerifyOptions): Promise<number> {
    let [covered, count] = [0, 0];
    for (const entry of this.entries) {
      if (entry.run === 0 || entry.ready <= covered) continue;
      const end = (await unlessDamaged(this.#span(entry)))?.last.cut.sequence;
      if (end === undefined || !(await this.#readDeltas(entry.from, end, options))) continue;
      covered = end;
      count += end - entry.from;
    }
    return count;
  }

  /** Verifies a range of deltas. @returns false if one is damaged, which adds a finding */
  async #readDeltas(
    after: number,
    through: number,
    { onProgress }: VerifyOptions,
  ): Promise<boolean> {
    const done = { keys: 0, bytes: 0 };
    let sequence = after;
    try {
      for await (const { cut } of this.#reader.deltas(after, through)) {
        sequence = cut.sequence;
        done.keys += cut.changes;
        done.bytes += cut.bytes;
        await onProgress?.({
          phase: "verify",
          ...done,
          fraction: (sequence - after) / (through - after),
        });
      }
    } catch (error) {
      if (sequence === through) throw error;
      this.findings.set(sequence + 1, toDamage(error));
    }
    return sequence === through;
  }

  /** Verifies and opens a base. @returns undefined if it is damaged, which adds a finding */
  readBase(base: FeedBase): Promise<Chain | undefined> {
    return this.#reader.openBase(base).catch((error: unknown) => {
      const { name, parent = name } = base;
      const damage = toDamage(error);
      // The message names the damaged file. If that is the parent's, the finding is recorded for
      // the parent, so that it is not read again for each base that builds on it.
      const isParent = damage.message.includes(this.#store.baseStorage(parent).location);
      this.findings.set(isParent ? parent : name, damage);
      return undefined;
    });
  }

  /** @throws BackupError if it or its parent lacks a file, has the wrong size, or has a finding */
  async base(entry: BaseEntry): Promise<FeedBase> {
    const base = await this.#store.base(entry);
    const parent = this.entries.find(({ name }) => name === base.parent);
    await this.#checkFiles(base.name, base.size);
    if (base.parent !== undefined && !this.#completeBases.has(base.parent)) {
      await this.#checkFiles(
        base.parent,
        parent && (await unlessDamaged(this.#store.base(parent)))?.size,
      );
    }
    const finding = this.findings.get(base.parent ?? "") ?? this.findings.get(base.name);
    if (finding !== undefined) throw finding;
    return base;
  }

  /** Whether a base builds on a parent whose index entry is missing. */
  isOrphan({ parent }: FeedBase): boolean {
    return parent !== undefined && this.entries.every(({ name }) => name !== parent);
  }

  async #checkFiles(name: string, expected: number | undefined): Promise<void> {
    if (this.#completeBases.has(name)) return;
    const size = await this.#store.baseSize(name);
    if (size !== (expected ?? size)) {
      const { location } = this.#store.baseStorage(name);
      throw size < (expected ?? 0) ? incomplete(location) : corrupt(location, "it has grown");
    }
    this.#completeBases.add(name);
  }

  /**
   * The span of a base, up to the cut of `atMs`.
   * @throws BackupError if no cut can be restored from it
   */
  async #span(entry: BaseEntry, atMs = Infinity): Promise<Span> {
    const store = this.#store;
    const base = await this.base(entry);
    const later = this.entries.find(
      (one) =>
        one.ready > entry.ready && one.run !== 0 && (one.run !== entry.run || one.readyMs > atMs),
    );
    const end = await this.#lastContiguousCut(
      entry.from,
      Math.min(later?.ready ?? Infinity, this.#head),
    );
    if (end < entry.ready)
      throw this.findings.get(end + 1) ?? store.missingError(deltaName(end + 1));
    let first = await store.cutRecord(entry.ready);
    const last = await store.lastWhere(
      first,
      end,
      ({ run, timeMs }) => run === entry.run && timeMs <= atMs,
    );
    if ((await unlessDamaged(store.catalogOf(first))) === undefined) {
      // The cut `from` is lost, so the span begins with the next catalog, if there is one.
      await store.catalogOf(last);
      const { cut } = await store.lastWhere(first, end, (_, one) => one.catalogAt <= entry.from);
      first = await store.cutRecord(cut.sequence + 1);
    }
    return { base, first, last, ...(await this.#endOf(last)) };
  }

  /** The last cut up to which all deltas after `from` are listed and have no finding. */
  async #lastContiguousCut(from: number, limit: number): Promise<number> {
    let end = from;
    for await (const { name } of this.#store.storage.list({
      prefix: DELTAS,
      after: deltaName(from),
    })) {
      const delta = parseDeltaName(name);
      if (delta === undefined || delta.isPart) continue;
      if (end >= limit || delta.sequence !== end + 1 || this.findings.has(end + 1)) break;
      end += 1;
    }
    return end;
  }

  async #endOf(last: CutRecord): Promise<Omit<Span, "base" | "first" | "last">> {
    const { sequence, timeMs, run } = last.cut;
    const endAt = (ms: number) => ({ throughMs: ms, toMs: ms, damage: undefined });
    if (sequence >= this.#head) {
      // The idle record is read only once, so that all answers of this planner agree.
      this.#idleMs ??= await this.#store.idleThrough(last);
      return endAt(this.#idleMs);
    }
    const next = await this.#store.cutRecord(sequence + 1).catch(toDamage);
    if (next instanceof BackupError) {
      if (next.code === "BACKUP_CORRUPT") this.findings.set(sequence + 1, next);
      return { ...endAt(timeMs), damage: withLastMoment(next, timeMs) };
    }
    const throughMs = next.previous?.throughMs ?? timeMs;
    if (next.cut.run !== run) return endAt(throughMs);
    const finding = this.findings.get(sequence + 1);
    const toMs = endsPause(next) ? throughMs : next.cut.timeMs - 1;
    return { throughMs, toMs, damage: finding && withLastMoment(finding, timeMs) };
  }

  async #planOf({ base, last, throughMs }: Span, damage: string[]): Promise<FeedPlan> {
    const catalog = await this.#store.catalogOf(last);
    return { cut: last.cut, throughMs, asOfMs: last.asOfMs, catalog, base, damage };
  }
}
