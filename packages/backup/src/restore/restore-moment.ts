/**
 * Reads a moment of a continuous backup as if it were one backup. The deltas are folded into the
 * base, so each key is written once, with its final value, and deleted keys never appear.
 */

import { sleep, throwIfAborted } from "@titan/platform";
import type { KeyValue } from "@titan/proto";
import type { Feed } from "../continuous/feed.js";
import type { Planner } from "../continuous/planner.js";
import { isoOf, MAX_LAG_MS, STALL_MS } from "../continuous/timeline.js";
import type { DeltaPage, FeedPlan } from "../continuous/types.js";
import { needsQuorumBase, quorumThroughMs } from "../format/quorum-state.js";
import type { Chain, Page } from "../format/verify.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { aged } from "../model/entries.js";
import { BackupError, hasCode, mismatch } from "../model/errors.js";
import type { BackupKeyspace } from "../model/manifest.js";
import { type RestoreOptions, type RestoreResult, toSelection } from "../model/options.js";
import { KeyTable, nameOf } from "./key-table.js";
import {
  type Chosen,
  choose,
  hasPrefix,
  type RestoreSource,
  type SourcePage,
} from "./restore-source.js";

const MAX_SKEW_MS = 1_000;
const POLL_MS = 250;
const DELETED = -1;
const ATTEMPTS = 3;
const OVERTAKEN = "the follower's retention removed files that this restore was reading";

/**
 * Runs `restore` on the state at `atMs`. If retention removes the base before anything has been
 * written, it plans again.
 */
export async function restoreMoment(
  calls: ClusterCalls,
  feed: Feed,
  atMs: number | undefined,
  options: RestoreOptions,
  restore: (source: RestoreSource) => Promise<RestoreResult>,
): Promise<RestoreResult> {
  if (atMs !== undefined) await awaitMoment(calls, feed, atMs);
  const isEarlier = (base: { readyMs: number }): boolean => base.readyMs <= (atMs ?? Infinity);
  for (let attempt = 1; ; attempt += 1) {
    const planner = await feed.planner(new Map());
    let source: RestoreSource | undefined;
    try {
      source = await momentSource(feed, planner, atMs, options);
      const repeats = attempt > 1 ? [`${OVERTAKEN}, so it has started over`] : [];
      return await restore({ ...source, warnings: [...repeats, ...source.warnings] });
    } catch (cause) {
      if (!hasCode(cause, "BACKUP_IO", "BACKUP_INCOMPLETE", "BACKUP_CORRUPT")) throw cause;
      const { from = Infinity } = source ?? planner.entries.findLast(isEarlier) ?? {};
      const [oldest] = (await feed.planner(new Map()).catch(() => planner)).entries;
      if (oldest === undefined || oldest.from <= from) throw cause;
      const { outcome } = cause;
      if (outcome === "not-applied" && attempt < ATTEMPTS && isEarlier(oldest)) continue;
      const message = `${OVERTAKEN}, and the backup now begins at ${isoOf(oldest.readyMs)}: raise --keep of titan backup --follow before you restore again`;
      throw new BackupError("BACKUP_INCOMPLETE", message, {
        cause,
        outcome,
        reason: "MOMENT_REMOVED",
      });
    }
  }
}

/** Verifies everything that the moment needs. @throws BackupError */
async function momentSource(
  feed: Feed,
  planner: Planner,
  atMs: number | undefined,
  options: RestoreOptions,
): Promise<RestoreSource> {
  const { cut, catalog, base, asOfMs } = await planner.plan(atMs ?? "latest");
  // A resumed restore of the latest moment has an `atMs`, but nobody has asked for that time.
  const isAsked = atMs !== undefined && (options.at ?? options.agoMs) !== undefined;
  const skew = isAsked ? checkSkew(asOfMs - atMs, options) : [];
  const restoredAt = isoOf(cut.timeMs);
  checkKeyspaces(catalog.keyspaces, options, restoredAt);
  const chosen = choose({ manifest: base.manifest, keyspaces: catalog.keyspaces }, options);
  await options.onMoment?.(restoredAt);
  // The same planner arrives at the same cut, though perhaps from an older base.
  const { plan, chain } = await feed.open(atMs ?? "latest", planner);
  const { manifest } = plan.base;
  const quorum = chosen.keyspaces.filter((one) => one.quorum !== undefined);
  // In a feed without quorum journals, quorum writes cause no cuts, so the cut's time would
  // understate the age of the quorum keyspaces.
  const askedMs = atMs ?? plan.throughMs;
  const lags = lagWarnings(plan, askedMs, MAX_LAG_MS);
  const quorumMs = quorumThroughMs(plan);
  // If the deltas have all quorum writes since the base, they also have every key of a keyspace
  // that was created later.
  const hasChanges = cut.quorum !== undefined && !needsQuorumBase(cut, plan.base);
  const uncopied = hasChanges
    ? []
    : quorum.filter(({ id }) => manifest.keyspaces.every((one) => one.id !== id));
  const copies = quorum.map((one) =>
    quorumWarning(one, uncopied.includes(one) ? undefined : quorumMs, askedMs),
  );
  const isCopyOld = askedMs - quorumMs > MAX_LAG_MS;
  const fallbacks = plan.damage.map((damage) => `an older base backup is used, because ${damage}`);
  return {
    manifest,
    keyspaces: catalog.keyspaces,
    settings: catalog.settings,
    revision: Math.max(0, ...cut.revisions),
    warnings: [
      ...fallbacks,
      ...lagWarnings(plan, askedMs, Math.min(MAX_LAG_MS, cut.intervalMs + STALL_MS)),
      ...skew,
      ...copies,
    ],
    isHalfRestored: catalog.isRestoring === true,
    outdated: [...lags, ...(isCopyOld ? copies : [])],
    moment: { restoredAt, ...(quorum.length > 0 && { quorumCopiedAt: isoOf(quorumMs) }) },
    uncopied,
    cut: cut.sequence,
    from: plan.base.from,
    pages: () => fold(partsOf(feed, plan, chain), chosen, plan.asOfMs),
    close: () => chain.close(),
  };
}

/**
 * Explains a chosen keyspace that is missing at this moment. A user who dropped it by mistake must
 * not conclude that the whole backup lacks it.
 */
function checkKeyspaces(
  all: readonly BackupKeyspace[],
  options: RestoreOptions,
  time: string,
): void {
  const names = all.map(({ name }) => name);
  const unknown = toSelection(options).keyspaces?.find((name) => !names.includes(name));
  if (unknown === undefined) return;
  throw mismatch(
    `the backup has no keyspace "${unknown}" at ${time}: pass --at with a time at which it existed, or choose from ${names.join(", ")}`,
  );
}

/** Waits for a recent moment, which the follower may not have saved yet. */
async function awaitMoment(calls: ClusterCalls, feed: Feed, atMs: number): Promise<void> {
  const waitMs = atMs + MAX_LAG_MS - calls.wallMs();
  if (waitMs > 2 * MAX_LAG_MS) return;
  const endMs = calls.clock.monotonicMs() + waitMs;
  while (calls.clock.monotonicMs() < endMs) {
    if (((await feed.lastMs()) ?? -Infinity) >= atMs) return;
    await sleep(calls.clock, POLL_MS);
    throwIfAborted(calls.options.signal);
  }
}

function lagWarnings({ throughMs }: FeedPlan, atMs: number, toleratedMs: number): string[] {
  if (atMs - throughMs <= toleratedMs) return [];
  const [from, to] = [isoOf(throughMs), isoOf(atMs)];
  const seconds = Math.round((atMs - throughMs) / 1000);
  return [
    `the follower took no cut from ${from} to ${to}, so writes of that time are not restored, and the state is ${seconds} s older than requested`,
  ];
}

/**
 * If the follower's clock was behind, its cuts are dated too early, and may include the write that
 * the user wants to undo.
 * @param lateMs how long after the requested time the cut was taken, by a node's clock
 * @returns a warning in that case, which the caller must have accepted
 */
function checkSkew(lateMs: number, { acceptSkew }: RestoreOptions): string[] {
  if (lateMs <= MAX_SKEW_MS) return [];
  const seconds = Math.ceil(lateMs / 1000);
  const problem = `the follower's clock was behind: by a node's clock, this moment is ${seconds} s later than requested`;
  if (acceptSkew === true) return [problem];
  throw mismatch(
    `${problem}. Pass --accept-skew, and unless that node's clock was wrong, make --at ${seconds} s earlier`,
  );
}

function quorumWarning(
  { name }: BackupKeyspace,
  copiedMs: number | undefined,
  atMs: number,
): string {
  if (copiedMs === undefined) {
    return `quorum keyspace "${name}" had not been copied by that moment, so it has no keys in the backup`;
  }
  const seconds = Math.max(0, Math.ceil((atMs - copiedMs) / 1000));
  return `quorum keyspace "${name}" comes from the copy of ${isoOf(copiedMs)}, ${seconds} s before the requested time`;
}

export interface Parts {
  base(): AsyncIterable<Page>;
  deltas(): AsyncIterable<DeltaPage>;
}

/** The base and the deltas from which a cut is restored. @param chain the opened base */
export function partsOf(
  feed: Feed,
  { base, cut }: Pick<FeedPlan, "base" | "cut">,
  chain: Chain,
): Parts {
  async function* deltas(): AsyncGenerator<DeltaPage> {
    for await (const delta of feed.deltas(base.from, cut.sequence)) yield* delta.pages();
  }
  return { base: () => chain.pages(), deltas };
}

/** Yields the chosen keys as they were at `timeMs`, from which their times to live then count. */
export async function* fold(
  parts: Parts,
  { keyspaces, prefix }: Chosen,
  timeMs: number,
  maxTableBytes?: number,
): AsyncGenerator<SourcePage> {
  const ids = new Set(keyspaces.map(({ id }) => id));
  const pageOf = (keyspaceId: number, asOfMs: number, entries: readonly KeyValue[]) => ({
    keyspaceId,
    asOfMs: timeMs,
    entries: entries.flatMap((entry) => aged(entry, timeMs - asOfMs) ?? []),
  });
  // For each changed key, the position of its last put among all puts.
  for (const last of KeyTable.passes<number>(maxTableBytes)) {
    let position = 0;
    for await (const { keyspaceId, puts, deletes } of parts.deltas()) {
      if (!ids.has(keyspaceId)) continue;
      const note = (key: Uint8Array, at: number): void => {
        if (hasPrefix(key, prefix)) last.set(nameOf(keyspaceId, key), at);
      };
      for (const key of deletes) note(key, DELETED);
      for (const { key } of puts) note(key, position++);
    }
    for await (const { keyspaceId, pin, entries } of parts.base()) {
      if (!ids.has(keyspaceId)) continue;
      const unchanged = entries.filter(({ key }) => {
        const name = nameOf(keyspaceId, key);
        return hasPrefix(key, prefix) && last.covers(name) && last.get(name) === undefined;
      });
      yield pageOf(keyspaceId, pin.pinnedAtMs, unchanged);
    }
    position = 0;
    for await (const { keyspaceId, asOfMs, puts } of parts.deltas()) {
      if (!ids.has(keyspaceId)) continue;
      const final = puts.filter(({ key }) => last.get(nameOf(keyspaceId, key)) === position++);
      if (final.length > 0) yield pageOf(keyspaceId, asOfMs, final);
    }
  }
}
