/**
 * Implements `titan backup --keep`, which maintains a *series*: a directory of dated backups. An
 * old backup is removed only once the new one is durable, and only if the remaining verified
 * backups can fully replace it.
 */

import { Buffer } from "node:buffer";
import { realpath } from "node:fs/promises";
import { basename } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { BackupContents, BackupManifest, VerifyOptions } from "@titan/client/backup";
import { posixCode, reasonOf } from "@titan/platform";
import { decodeText } from "@titan/platform/text";
import { absolute, child, isGone, isUrl, namesIn, readAt, writeAt } from "./backup-locations.js";
import { bucketPlace, COMPLETE, datedName, directoryPlace } from "./backup-series-places.js";

type Signal = AbortSignal | undefined;
type Reading = Pick<VerifyOptions, "encryptionKey" | "signal">;

/**
 * Matches a note file inside a dated backup. The note has the path of an incremental backup that
 * builds on that backup.
 */
const DEPENDENT = /^needed-by-[\da-f]{32}$/;

export interface SeriesSteps extends Reading {
  create(path: string): Promise<unknown>;
  /** Verifies a backup with the current key. */
  inspect(path: string): Promise<BackupContents>;
  warn(text: string): Promise<void>;
  /** The time after which a backup in object storage is named. @default now */
  readonly nowMs?: number;
}

interface Dated {
  readonly path: string;
  readonly manifest: BackupManifest;
}

export async function addToSeries(
  directory: string,
  keep: number,
  steps: SeriesSteps,
): Promise<Dated & { removed: string[] }> {
  const { nowMs = Date.now(), signal } = steps;
  const place = await (isUrl(directory)
    ? bucketPlace(directory, nowMs, signal)
    : directoryPlace(directory, (text) => steps.warn(text)));
  const newest = await steps
    .create(place.partial)
    .then(() => steps.inspect(place.partial))
    .catch(async (error: unknown) => {
      await place.abandon(error);
      throw error;
    });
  const { manifest } = newest;
  const path = await place.publish(manifest);
  const others: Dated[] = [];
  for (const other of place.earlier) {
    const onFailure = async (error: unknown): Promise<void> => {
      // An overlapping run may have removed it.
      if (!COMPLETE.test(basename(other)) || (await isGone(other, signal))) return;
      await steps.warn(uncounted(other, error));
    };
    const found = await manifestOf(other, steps, onFailure);
    if (found === undefined) continue;
    if (!manifest.foreign?.includes(found.id)) others.push({ path: other, manifest: found });
    else await steps.warn(uncounted(other, "it may be from another copy of this cluster"));
  }
  const removed = manifest.duringRestore ? [] : await findObsolete(newest, others, keep, steps);
  for (const old of removed) await place.remove(old);
  return { manifest, path, removed };
}

/**
 * Writes a note into `base` that keeps `--keep` from removing it while the incremental backup at
 * `path` exists. It does nothing if `base` is not in a series.
 * @param base a backup or its manifest, or a copy of either
 * @param path undefined for a backup written to a stream, whose base is kept until the note is
 *   deleted
 */
export async function noteDependent(
  base: string,
  id: string,
  path: string | undefined,
  reading: Reading = {},
): Promise<void> {
  for (const directory of await datedBackupsOf(base, reading)) {
    const note = child(directory, `needed-by-${id}`);
    // A series in a bucket may be pruned from a machine that cannot see local paths. In that case
    // the note names itself, so that it never looks obsolete.
    const isVisible = path !== undefined && (isUrl(path) || !isUrl(directory));
    await writeAt(note, absolute(isVisible ? path : note), reading.signal);
  }
}

/**
 * Finds the dated backups that `base` refers to. There can be two, because a series may have been
 * copied and `--keep` may run on either copy.
 */
async function datedBackupsOf(base: string, reading: Reading): Promise<string[]> {
  const { signal } = reading;
  const named = (isUrl(base) ? base : await realpath(base)).replace(/manifest\.json$/, "");
  const found = COMPLETE.test(basename(named)) ? [absolute(named)] : [];
  const manifest = await manifestOf(base, reading);
  // The manifests of earlier releases do not name their series.
  const series = manifest?.series;
  if (manifest === undefined || !series) return found;
  const original = child(series, datedName(manifest.startedAt));
  // In a bucket, a backup's name is chosen before its start time is known, so search all of them.
  const names = isUrl(series) ? await namesIn(series, signal).catch(() => []) : undefined;
  const dated = names?.filter((name) => COMPLETE.test(name)).map((name) => child(series, name));
  for (const path of dated?.reverse() ?? [original]) {
    const candidate = await manifestOf(path, reading);
    if (candidate?.id === manifest.id) return [...new Set([...found, path])];
  }
  if (found.length > 0 || !base.endsWith(".json")) return found;
  const missing = dated ? `it was not found in ${series}` : `${original} is not on this machine`;
  throw new Error(`${missing}; keep it, or a copy, with this backup`);
}

async function findObsolete(
  newest: BackupContents,
  others: readonly Dated[],
  keep: number,
  steps: SeriesSteps,
): Promise<string[]> {
  const series = others.filter((one) => isSameSeries(one, newest.manifest)).sort(newestFirst);
  if (series.length < keep) return [];
  const kept = [newest];
  const obsolete: string[] = [];
  for (const { path } of series) {
    const old = await steps.inspect(path).catch(async (error: unknown) => {
      if ((error as Error).name !== "BackupError") throw error;
      await steps.warn(uncounted(path, error));
    });
    if (old === undefined) continue;
    const successors = kept.filter(({ hasAccess }) => hasAccess || !old.hasAccess);
    if (successors.length >= keep) {
      const need =
        uniqueContent(old, successors) ?? (await dependentOf(path, old, others, steps.signal));
      if (need === undefined) {
        obsolete.push(path);
        continue;
      }
      await steps.warn(`${path} is kept, because ${need}; delete it once it is not needed`);
    }
    kept.push(old);
  }
  return obsolete;
}

function uncounted(path: string, reason: unknown): string {
  const isDenied = posixCode(reason) === "EACCES";
  const advice = isDenied ? "; if another user such as root made it, change its owner" : "";
  return `${path} is neither counted nor removed: ${reasonOf(reason)}${advice}`;
}

/**
 * Whether an old backup is a full backup of the same cluster and keys as the new one. This keeps
 * backups of a reinstalled, empty cluster from displacing those needed to restore it.
 */
function isSameSeries(
  { path, manifest }: Dated,
  { clusterId, selection }: BackupManifest,
): boolean {
  return (
    COMPLETE.test(basename(path)) &&
    manifest.clusterId === clusterId &&
    isDeepStrictEqual(manifest.selection, selection) &&
    manifest.baseId === null &&
    !manifest.stale
  );
}

/** Orders backups by their shards' revisions, which is correct even if the clock has gone back. */
function newestFirst(a: Dated, b: Dated): number {
  const leads = a.manifest.shards.map(({ revision }, at) =>
    Math.sign((b.manifest.shards[at]?.revision ?? 0) - revision),
  );
  return leads.reduce((sum, lead) => sum + lead, 0) || (a.path < b.path ? 1 : -1);
}

function uniqueContent(old: BackupContents, kept: readonly BackupContents[]): string | undefined {
  const isOrdered = ({ manifest }: BackupContents) => manifest.ordered !== false;
  if (isOrdered(old) && !kept.some(isOrdered)) return "the newer backups are unordered";
  for (const { name } of old.manifest.keyspaces) {
    const holders = kept.filter(({ manifest }) => manifest.keyspaces.some((k) => k.name === name));
    if (holders.length === 0) return `no newer backup has keyspace "${name}"`;
    const isWhole = ({ manifest }: BackupContents) => !manifest.incomplete?.includes(name);
    if (isWhole(old) && !holders.some(isWhole)) {
      return `the newer backups may lack writes of keyspace "${name}"`;
    }
  }
  return undefined;
}

async function dependentOf(
  path: string,
  { manifest: { id } }: BackupContents,
  others: readonly Dated[],
  signal: Signal,
): Promise<string | undefined> {
  const paths = others.filter(({ manifest }) => manifest.baseId === id).map((one) => one.path);
  for (const name of (await namesIn(path, signal)).filter((one) => DEPENDENT.test(one))) {
    const note = await readAt(child(path, name), signal);
    const dependent = note && Buffer.from(note).toString();
    if (dependent !== undefined && !(await isGone(dependent, signal))) paths.push(dependent);
  }
  const [first] = paths;
  if (first === undefined) return undefined;
  return DEPENDENT.test(basename(first))
    ? `an incremental backup that went to standard output ${isUrl(path) ? "or to a disk " : ""}builds on it`
    : `the incremental backup ${first} builds on it`;
}

/** The manifest in a directory, or one that `--manifest` wrote, if it is readable. */
async function manifestOf(
  path: string,
  { encryptionKey, signal }: Reading,
  onFailure?: (error: unknown) => Promise<void>,
): Promise<BackupManifest | undefined> {
  const file = path.endsWith(".json") ? path : child(path, "manifest.json");
  // Rethrow errors from object storage. A temporary failure must not hide a backup that depends on
  // another.
  const bytes = await readAt(file, signal).catch(async (error: unknown) => {
    if (isUrl(file)) throw error;
    await onFailure?.(error);
  });
  if (bytes === undefined) return undefined;
  try {
    const manifest = JSON.parse(decodeText(bytes)) as BackupManifest;
    if (!("sealed" in manifest)) return Array.isArray(manifest.shards) ? manifest : undefined;
    const { decodeManifest } = await import("@titan/client/backup");
    return await decodeManifest(bytes, { encryptionKey });
  } catch (error) {
    await onFailure?.((error as Error).name === "BackupError" ? error : "its manifest is damaged");
    return undefined;
  }
}
