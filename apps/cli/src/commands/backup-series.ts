/** A directory of dated backups, of which only the newest are kept. */

import { randomUUID } from "node:crypto";
import { mkdir, readdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { BackupManifest } from "@titan/client/backup";
import { NodeFileSystem, reasonOf, syncNames } from "@titan/platform";
import { UsageError } from "../errors.js";

type Identity = Pick<BackupManifest, "clusterId" | "selection" | "startedAt">;

const COMPLETE = /^titan-\d{8}T\d{9}Z$/;
const PARTIAL = /^titan-[\da-f-]{36}\.partial$/;
const TREE = { recursive: true, force: true };

/**
 * Old backups are removed only once the new one is durable, and only those of the same cluster and
 * selection: the backups of a reinstalled, empty cluster must not displace those that restore it.
 * @param create writes and verifies a backup
 */
export async function addToSeries<Manifest extends Identity>(
  directory: string,
  keep: number,
  create: (path: string) => Promise<Manifest>,
): Promise<{ manifest: Manifest; path: string; removed: string[] }> {
  const names = await mkdir(directory, { recursive: true, mode: 0o700 })
    .then(() => readdir(directory))
    .catch((cause: unknown) => {
      throw new UsageError(`cannot keep backups in ${directory}: ${reasonOf(cause)}`, { cause });
    });
  const pathsOf = (pattern: RegExp): string[] =>
    names.filter((name) => pattern.test(name)).map((name) => join(directory, name));
  const newPartial = (): string => join(directory, `titan-${randomUUID()}.partial`);
  // Renaming first means that no crash or concurrent run leaves half a backup under a dated name.
  const remove = async (old: string): Promise<void> => {
    const doomed = newPartial();
    await rename(old, doomed);
    await rm(doomed, TREE);
  };
  for (const abandoned of pathsOf(PARTIAL)) await remove(abandoned);
  const partial = newPartial();
  const manifest = await create(partial);
  const path = join(directory, `titan-${manifest.startedAt.replaceAll(/[-:.]/g, "")}`);
  await rename(partial, path);
  await syncNames(new NodeFileSystem(), directory);
  const earlier: string[] = [];
  for (const other of pathsOf(COMPLETE).sort().reverse()) {
    if (await isSameSeries(other, manifest)) earlier.push(other);
  }
  const removed = earlier.slice(keep - 1);
  for (const old of removed) await remove(old);
  return { manifest, path, removed };
}

/** A backup with an unreadable manifest is neither counted nor removed. */
async function isSameSeries(path: string, { clusterId, selection }: Identity): Promise<boolean> {
  try {
    const other = JSON.parse(await readFile(join(path, "manifest.json"), "utf8")) as Identity;
    return other.clusterId === clusterId && isDeepStrictEqual(other.selection, selection);
  } catch {
    return false;
  }
}
