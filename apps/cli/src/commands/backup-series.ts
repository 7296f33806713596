/**
 * A directory of dated backups. An old one is removed only when the new one is durable, and only if
 * verified backups that stay can do all that it could.
 */

import { randomUUID } from "node:crypto";
import { mkdir, readdir, readFile, realpath, rename, rm, stat, writeFile } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { BackupContents, BackupManifest } from "@titan/client/backup";
import { NodeFileSystem, posixCode, reasonOf, syncNames } from "@titan/platform";
import { UsageError } from "../errors.js";

const COMPLETE = /^titan-\d{8}T\d{9}Z$/;
const PARTIAL = /^titan-[\da-f-]{36}\.partial$/;
/** A file in a dated backup, with the path of an incremental backup that builds on it. */
const DEPENDENT = /^needed-by-[\da-f]{32}$/;
const TREE = { recursive: true, force: true };

export interface SeriesSteps {
  create(path: string): Promise<unknown>;
  /** Verifies a backup with the current key. */
  inspect(path: string): Promise<BackupContents>;
  warn(text: string): Promise<void>;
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
  const names = await mkdir(directory, { recursive: true, mode: 0o700 })
    .then(() => readdir(directory))
    .catch((cause: unknown) => {
      throw new UsageError(`cannot keep backups in ${directory}: ${reasonOf(cause)}`, { cause });
    });
  const newPartial = (): string => join(directory, `titan-${randomUUID()}.partial`);
  // Renaming first means that no crash or concurrent run leaves half a backup under a dated name.
  const remove = async (old: string): Promise<void> => {
    const doomed = newPartial();
    await rename(old, doomed);
    await rm(doomed, TREE);
  };
  for (const name of names) if (PARTIAL.test(name)) await remove(join(directory, name));
  const partial = newPartial();
  await steps.create(partial);
  const newest = await steps.inspect(partial);
  const { manifest } = newest;
  const path = datedPath(directory, manifest);
  await rename(partial, path);
  await syncNames(new NodeFileSystem(), directory);
  const others: Dated[] = [];
  for (const other of names.map((name) => join(directory, name))) {
    const found = await manifestOf(other);
    if (found !== undefined) others.push({ path: other, manifest: found });
  }
  const removed = await findObsolete(newest, others, keep, steps);
  for (const old of removed) await remove(old);
  return { manifest, path, removed };
}

function datedPath(directory: string, { startedAt }: BackupManifest): string {
  return join(directory, `titan-${startedAt.replaceAll(/[-:.]/g, "")}`);
}

/**
 * Keeps `base` in its series for as long as `path` exists. It does nothing for other bases.
 * @param base a backup or its manifest, or a copy of either
 * @param path absent for a stream, whose base is kept until the note is deleted
 */
export async function noteDependent(
  base: string,
  id: string,
  path: string | undefined,
): Promise<void> {
  for (const directory of await datedBackupsOf(base)) {
    const note = join(directory, `needed-by-${id}`);
    await writeFile(note, resolve(path ?? note), { flush: true });
  }
}

/** A series may have been copied, and `--keep` may run in either place. */
async function datedBackupsOf(base: string): Promise<string[]> {
  const named = (await realpath(base)).replace(/manifest\.json$/, "");
  const found = COMPLETE.test(basename(named)) ? [named] : [];
  const manifest = await manifestOf(base);
  // The manifests of earlier releases do not name their series.
  const original = manifest?.series && datedPath(manifest.series, manifest);
  if (original && (await manifestOf(original))?.id === manifest?.id) found.push(original);
  if (found.length > 0 || !original || !base.endsWith(".json")) return found;
  throw new Error(`${original} is not on this machine; keep it, or a copy, with this backup`);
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
      await steps.warn(`${path} is neither counted nor removed: ${reasonOf(error)}`);
    });
    if (old === undefined) continue;
    const successors = kept.filter(({ hasAccess }) => hasAccess || !old.hasAccess);
    if (successors.length >= keep) {
      const need = uniqueContent(old, successors) ?? (await dependentOf(path, old, others));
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

/** The backups of a reinstalled, empty cluster must not displace those that restore it. */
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

/** Revisions give the right order also after the clock went back. */
function newestFirst(a: Dated, b: Dated): number {
  const leads = a.manifest.shards.map(({ revision }, at) =>
    Math.sign((b.manifest.shards[at]?.revision ?? 0) - revision),
  );
  return leads.reduce((sum, lead) => sum + lead, 0) || (a.path < b.path ? 1 : -1);
}

function uniqueContent(old: BackupContents, kept: readonly BackupContents[]): string | undefined {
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
): Promise<string | undefined> {
  const paths = others.filter(({ manifest }) => manifest.baseId === id).map((one) => one.path);
  for (const name of (await readdir(path)).filter((one) => DEPENDENT.test(one))) {
    const dependent = await readFile(join(path, name), "utf8");
    const isGone = await stat(dependent).then(
      () => false,
      (error: unknown) => posixCode(error) === "ENOENT",
    );
    if (!isGone) paths.push(dependent);
  }
  const [first] = paths;
  if (first === undefined) return undefined;
  return DEPENDENT.test(basename(first))
    ? "an incremental backup that went to standard output builds on it"
    : `the incremental backup ${first} builds on it`;
}

/** The manifest in a directory, or one that `--manifest` wrote, if it is readable. */
async function manifestOf(path: string): Promise<BackupManifest | undefined> {
  try {
    const file = path.endsWith(".json") ? path : join(path, "manifest.json");
    const bytes = await readFile(file);
    // A copy may have been saved as UTF-16, or with a byte order mark.
    const text = new TextDecoder(bytes[0] === 0xff ? "utf-16le" : "utf-8").decode(bytes);
    const manifest = JSON.parse(text) as BackupManifest;
    return Array.isArray(manifest.shards) ? manifest : undefined;
  } catch {
    return undefined;
  }
}
