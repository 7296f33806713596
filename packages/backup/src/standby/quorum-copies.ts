/**
 * Updates a standby cluster's quorum (leaderless) keyspaces from a continuous backup. This runs
 * concurrently with the update of the Raft keyspaces, but never gets ahead of it.
 *
 * A *cut* is a numbered point in time of the backup, a *delta* holds the changes between two cuts, and
 * a *base* is an ordinary backup. Normally only deltas are applied. A base is loaded if the deltas are
 * damaged or omit changes of quorum keyspaces, as those written by an older release do.
 */

import type { Feed } from "../continuous/feed.js";
import { unlessDamaged } from "../continuous/feed-store.js";
import type { FeedBase, FeedCut } from "../continuous/types.js";
import { startOfBase } from "../format/feed-names.js";
import { needsQuorumBase, quorumThroughMs } from "../format/quorum-state.js";
import { closing } from "../model/closing.js";
import { isDamage } from "../model/errors.js";
import type { BackupKeyspace, BackupManifest } from "../model/manifest.js";
import { deltaChanges } from "../restore/restore-changes.js";
import { partsOf } from "../restore/restore-moment.js";
import type { SourcePage } from "../restore/restore-source.js";
import type { KeyChanges } from "../restore/stepped-writer.js";
import { pagesAt, standbyDifferences } from "./standby-differences.js";
import type { StandbyLimits } from "./standby-limits.js";
import type { StandbyTerm } from "./standby-term.js";

/**
 * Records how far the quorum keyspaces are updated. Release 0.2.0 writes only the first two fields, and
 * preserves the others until it loads a base.
 */
export interface QuorumCopy {
  /** The base that was loaded. */
  readonly name: string;
  /** The time up to which the keyspaces have all writes. */
  readonly startedAt: string;
  /** The cut at which the base began, and the last one whose delta was applied. */
  readonly from?: number;
  readonly applied?: number;
  /** Whether the keyspaces are as recent as that cut. */
  readonly isCurrent?: boolean;
  /** Set if the base may lack acknowledged writes. */
  readonly isIncomplete?: true;
}

interface Update {
  readonly feed: Feed;
  readonly limits: StandbyLimits;
  readonly keyspaces: readonly BackupKeyspace[];
  readonly copy: QuorumCopy | undefined;
  /** The cut to reach. */
  readonly applied: number;
}

type Base = Pick<FeedBase, "name" | "from"> & {
  readonly manifest: Pick<BackupManifest, "startedAt" | "incomplete">;
};

/** Returns the progress that results from loading `base` and applying the deltas up to `cut`. */
export function copyOf(base: Base, cut: FeedCut): QuorumCopy {
  const throughMs = quorumThroughMs({ cut, base, throughMs: cut.timeMs });
  const [startedAt, isCurrent] = [new Date(throughMs).toISOString(), throughMs === cut.timeMs];
  const copy = { name: base.name, from: base.from, applied: cut.sequence, startedAt, isCurrent };
  return base.manifest.incomplete?.length ? { ...copy, isIncomplete: true } : copy;
}

/**
 * Updates the keyspaces and yields the progress. It can be restarted from any progress that it yielded.
 */
export async function* updateQuorumCopy(
  term: StandbyTerm,
  update: Update,
  signal: AbortSignal,
): AsyncGenerator<QuorumCopy> {
  const { feed, limits, keyspaces, copy } = update;
  if (copy?.isCurrent === true && copy.applied === update.applied) return;
  const cut = await feed.cut(update.applied);
  const { name = "", from = 0, applied } = copy ?? {};
  if (cut.quorum === undefined || needsQuorumBase(cut, { from })) {
    // A copy that release 0.2.0 has loaded is loaded again only if deltas can follow it.
    const after = cut.quorum === undefined ? (startOfBase(name) ?? 0) : from;
    const loaded = await load(term, update, after, cut, signal);
    if (loaded !== undefined) return yield loaded;
  }
  if (copy === undefined || applied === undefined) return;
  const names = new Map(keyspaces.map((one) => [one.id, one.name]));
  let { startedAt } = copy;
  try {
    for await (const delta of feed.deltas(applied, cut.sequence)) {
      await write(term, limits, deltaChanges(delta, names), signal);
      const next = copyOf({ name, from, manifest: { startedAt } }, delta.cut);
      startedAt = next.startedAt;
      yield copy.isIncomplete ? { ...next, isIncomplete: true } : next;
      signal.throwIfAborted();
    }
  } catch (error) {
    const loaded = isDamage(error) ? await load(term, update, applied, cut, signal) : undefined;
    if (loaded === undefined) throw error;
    yield loaded;
  }
}

async function openNewestBase(feed: Feed, after: number, { sequence }: FeedCut) {
  const planner = await feed.planner();
  const entries = planner.entries.filter(({ from, ready }) => from > after && ready <= sequence);
  for (const entry of entries.reverse()) {
    const base = await unlessDamaged(planner.base(entry));
    const chain = base && (await planner.readBase(base));
    if (base && chain) return { base, chain };
  }
  return undefined;
}

/**
 * Loads the newest intact base that began after the cut `after`, if there is one. The deltas are
 * folded into it, so no key returns to an older value meanwhile.
 */
async function load(
  term: StandbyTerm,
  { feed, limits, keyspaces: all }: Update,
  after: number,
  cut: FeedCut,
  signal: AbortSignal,
): Promise<QuorumCopy | undefined> {
  const opened = await openNewestBase(feed, after, cut);
  if (opened === undefined) return undefined;
  const { base, chain } = opened;
  // A keyspace that was created after the base is complete only if the deltas omit nothing.
  const isWhole = cut.quorum !== undefined && !needsQuorumBase(cut, base);
  const keyspaces = all.filter(
    ({ id }) => isWhole || base.manifest.keyspaces.some((one) => one.id === id),
  );
  async function* pages(): AsyncGenerator<SourcePage> {
    for await (const page of pagesAt(partsOf(feed, { base, cut }, chain), keyspaces)) {
      signal.throwIfAborted();
      yield page;
    }
  }
  await using _ = closing(chain);
  await write(term, limits, standbyDifferences(term, pages, keyspaces), signal);
  return copyOf(base, cut);
}

/** Writes the pages strictly in order, since a later page may have a newer state of the same key. */
async function write(
  term: StandbyTerm,
  limits: StandbyLimits,
  pages: AsyncIterable<KeyChanges>,
  signal: AbortSignal,
): Promise<void> {
  const writer = await term.openWriter();
  for await (const page of pages) {
    await limits.check([page], signal);
    await writer.step([page]);
  }
}

export const INCOMPLETE_COPY =
  "the standby has loaded a base backup that may lack acknowledged writes of quorum keyspaces, because a node was unreachable or hints were undelivered";
