/**
 * The backup status in the cluster map. It only informs operators, and nothing depends on it.
 *
 * A *feed* is one continuous backup, its *target* is where it is stored, and its *follower* is the
 * process that writes it.
 */

import type { ClusterMap, MapFeed } from "./cluster-map.js";
import { changed, done, type FieldsOf, type MapChange } from "./map-command.js";

/** Beyond this number, the backup that reported least recently is dropped. */
const MAX_FEEDS = 8;
/**
 * Backup followers report every 30 s. After this long, the last report no longer counts as current.
 */
const SILENCE_MS = 45_000;

export function reportBackup(
  map: ClusterMap,
  { backupAtMs, feed }: FieldsOf<"report-backup">,
): MapChange {
  const { lastAtMs, feeds = [] } = map.backups ?? {};
  const isNewer = backupAtMs !== undefined && backupAtMs > (lastAtMs ?? -1);
  if (!isNewer && feed === undefined) return done(map);
  const before = feeds.find(({ target }) => target === feed?.target);
  const others = feeds.filter(({ target }) => target !== feed?.target);
  const newest = isNewer ? backupAtMs : lastAtMs;
  const backups = {
    ...(newest !== undefined && { lastAtMs: newest }),
    feeds: feed === undefined ? feeds : [...others, succeeding(before, feed)].slice(-MAX_FEEDS),
  };
  return changed(map, { backups });
}

/**
 * Merges a feed's new report with its previous one. If the backup's ID has changed, `replacedId`
 * remembers the original. That happens, for example, when the target's volume is not mounted.
 */
function succeeding(before: MapFeed | undefined, { replacedId, ...feed }: MapFeed): MapFeed {
  const { id = before?.id } = feed;
  if (id === undefined) return feed;
  const original = before?.replacedId ?? replacedId ?? before?.id ?? id;
  return { ...feed, id, ...(original !== id && { replacedId: original }) };
}

/** Removes the status of one target's backup, or of all backups if `target` is empty. */
export function forgetBackups(map: ClusterMap, target = ""): MapChange {
  const { backups, ...rest } = map;
  if (backups === undefined) return done(map);
  if (target === "") return changed(rest, {});
  const feeds = backups.feeds.filter((feed) => feed.target !== target);
  return changed(map, { backups: { ...backups, feeds } });
}

export interface BackupAges {
  readonly ageMs: number | undefined;
  readonly feeds: readonly FeedAges[];
}

interface FeedAges extends Omit<MapFeed, "reportedAtMs" | "lastGapAtMs"> {
  readonly isSilent: boolean;
  readonly lastGapAgeMs: number | undefined;
}

/**
 * Computes how old the backups are. For a follower that has stopped reporting, the time since its
 * last report is added to its lag.
 */
export function backupAges({ backups }: ClusterMap, nowMs: number): BackupAges | undefined {
  if (backups === undefined) return undefined;
  const since = (atMs: number): number => Math.max(0, Math.round(nowMs - atMs));
  const feeds = backups.feeds.map(({ reportedAtMs, lagMs, lastGapAtMs, ...rest }) => {
    const isSilent = since(reportedAtMs) > SILENCE_MS;
    return {
      ...rest,
      lagMs: isSilent ? lagMs + since(reportedAtMs) : lagMs,
      isSilent,
      lastGapAgeMs: lastGapAtMs === undefined ? undefined : since(lastGapAtMs),
    };
  });
  return { ageMs: backups.lastAtMs === undefined ? undefined : since(backups.lastAtMs), feeds };
}
