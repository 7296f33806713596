/**
 * Adds dated backups to a series and removes them, so that a partial backup is never visible.
 *
 * A *series* is a directory or bucket prefix with one backup per date and time. A *place* implements
 * these operations for one kind of storage. A *run* is one invocation of `titan backup`; runs may
 * overlap.
 */

import { randomUUID } from "node:crypto";
import { mkdir, readdir, rename, rm, rmdir, stat, utimes } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import type { BackupManifest } from "@titan/client/backup";
import { NodeFileSystem, posixCode, reasonOf, syncNames } from "@titan/platform";
import { UsageError } from "../errors.js";
import { child, namesIn, storageAt } from "./backup-locations.js";

export const COMPLETE = /^titan-\d{8}T\d{9}Z$/;
const PARTIAL = /^titan-[\da-f-]{36}\.partial$/;
const MARK = ".partial";
const TREE = { recursive: true, force: true };
/**
 * A run updates its unfinished backup's modification time at this interval, so that an overlapping
 * run does not remove it as abandoned.
 */
const TOUCH_MS = 5_000;
const ABANDONED_MS = 60_000;

export interface SeriesPlace {
  /** The paths that were in the series when this run began, excluding unfinished backups. */
  readonly earlier: readonly string[];
  /** Where the new backup is to be written. */
  readonly partial: string;
  /** Adds the new backup, once it is verified. @returns its path */
  publish(manifest: BackupManifest): Promise<string>;
  remove(path: string): Promise<void>;
  /** Removes the new backup, and the empty directories that were made for it. It never fails. */
  abandon(error?: unknown): Promise<void>;
}

export function datedName(startedAt: string): string {
  return `titan-${startedAt.replaceAll(/[-:.]/g, "")}`;
}

export async function directoryPlace(
  directory: string,
  warn: (text: string) => Promise<void>,
): Promise<SeriesPlace> {
  const refuse = (cause: unknown): never => {
    throw new UsageError(`cannot keep backups in ${directory}: ${reasonOf(cause)}`, { cause });
  };
  const first = await mkdir(resolve(directory), { recursive: true, mode: 0o700 }).catch(refuse);
  const names = await readdir(directory).catch(refuse);
  const newPartial = (): string => join(directory, `titan-${randomUUID()}.partial`);
  // Renaming first means that no crash or concurrent run leaves half a backup under a dated name.
  const remove = async (old: string): Promise<void> => {
    const doomed = newPartial();
    await rename(old, doomed).catch((error: unknown) => {
      // A missing directory means that an overlapping run has already removed it.
      if (posixCode(error) !== "ENOENT") throw error;
    });
    await rm(doomed, TREE);
  };
  for (const name of names.filter((one) => PARTIAL.test(one))) {
    const { mtimeMs = 0 } = (await stat(join(directory, name)).catch(() => undefined)) ?? {};
    if (Math.abs(Date.now() - mtimeMs) <= ABANDONED_MS) continue;
    // Only warn on failure, because another user may own the directory.
    await remove(join(directory, name)).catch((error: unknown) =>
      warn(`an unfinished backup was not removed: ${reasonOf(error)}`),
    );
  }
  const partial = newPartial();
  const touch = (): void => void utimes(partial, new Date(), new Date()).catch(() => {});
  const touching = setInterval(touch, TOUCH_MS).unref();
  const abandon = async (): Promise<void> => {
    clearInterval(touching);
    await rm(partial, TREE).catch(() => {});
    if (first === undefined) return;
    for (let at = resolve(directory); at.length >= first.length; at = dirname(at))
      await rmdir(at).catch(() => {});
  };
  const publish = async ({ startedAt }: BackupManifest): Promise<string> => {
    const path = join(directory, datedName(startedAt));
    clearInterval(touching);
    await rename(partial, path);
    await syncNames(new NodeFileSystem(), directory);
    return path;
  };
  const earlier = names.filter((name) => !PARTIAL.test(name)).map((name) => join(directory, name));
  return { earlier, partial, publish, remove, abandon };
}

/**
 * Implements a series in object storage. Objects cannot be renamed, so an empty `NAME.partial`
 * marks a backup that is being written or removed. A run removes only backups that existed before
 * it began, and only once its own is verified. So concurrent runs cannot remove each other's
 * backups.
 */
export async function bucketPlace(
  url: string,
  nowMs: number,
  signal: AbortSignal | undefined,
): Promise<SeriesPlace> {
  const storage = await storageAt(url, signal);
  const names = await namesIn(url, signal);
  const mark = (name: string) => storage.write(name + MARK, new Uint8Array(0));
  const erase = async (name: string): Promise<void> => {
    const backup = storage.at(name);
    await backup.delete("manifest.json");
    // This also aborts the upload of a run that was killed.
    await (await backup.openWriter("data.titan")).discard();
    for await (const rest of backup.list()) await backup.delete(rest.name);
    await storage.delete(name + MARK);
  };
  const own = datedName(new Date(nowMs).toISOString());
  if (names.includes(own)) throw new UsageError(`${child(url, own)} exists already: try again`);
  await mark(own);
  const finished = names.filter((name) => !name.endsWith(MARK) && !names.includes(name + MARK));
  return {
    earlier: finished.map((name) => child(url, name)),
    partial: child(url, own),
    publish: async () => {
      await storage.delete(own + MARK);
      for (const still of await namesIn(url, signal)) {
        const name = still.slice(0, -MARK.length);
        if (still.endsWith(MARK) && COMPLETE.test(name) && names.includes(still)) await erase(name);
      }
      return child(url, own);
    },
    // Erase the backup only if it failed verification. After other failures the storage may be
    // down, and the next run cleans up.
    abandon: async (failure) => {
      const cause = (failure as Error | undefined)?.cause ?? failure;
      if ((cause as { code?: unknown } | undefined)?.code === "BACKUP_MISMATCH")
        await erase(own).catch(() => {});
    },
    remove: async (path) => {
      const name = path.slice(path.lastIndexOf("/") + 1);
      await mark(name);
      await erase(name);
    },
  };
}
