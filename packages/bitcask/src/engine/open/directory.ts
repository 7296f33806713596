/**
 * Manages a store's directory: creates it, finds or creates the manifest, distinguishes the store's
 * files from foreign ones, and removes leftovers.
 */

import {
  createSyncedFile,
  DirectoryLock,
  type FileSystem,
  isHeldOpen,
  posixCode,
  type Random,
  randomHex,
  readSmallFile,
  syncNames,
  unlinkIfPresent,
} from "@titan/platform";
import {
  DATA_HEADER_BYTES,
  decodeDataFileHeader,
  isDataFile,
} from "../../files/format/data-file-header.js";
import { IMAGE_NAME } from "../../files/format/image-format.js";
import {
  decodeManifest,
  encodeManifest,
  MANIFEST_NAME,
  type Manifest,
} from "../../files/format/manifest.js";
import { runIdOf } from "../../files/format/run-format.js";
import type { ManifestStore } from "../../files/manifest-store.js";
import { SPARE_NAME } from "../../files/spare-space.js";
import { BitcaskError, corruption, RESTORE_OR_REPAIR } from "../../model/errors.js";
import { writeFailure } from "../../model/system/io-errors.js";
import type { StoreLock } from "./lock-file.js";
import { SEALED_RECEIPTS, UNSEALED_RECEIPTS } from "./receipt-files.js";

export interface DirectoryContext {
  readonly fileSystem: FileSystem;
  readonly directory: string;
}

/** Marks a checkpoint or restore until it is complete, so that half a copy never opens. */
export const INCOMPLETE_NAME = "copy.incomplete";
/** The file in which a shared store records the keys that `take` is holding. */
export const HOLDS_NAME = "holds";
/** The path of a new store in memory. It never names a directory. */
export const MEMORY = ":memory:";
/** A single letter before the colon is a drive of Windows. */
const URL_SCHEME = /^[a-z][a-z\d+.-]+:(?=\/\/)|^file:/i;
const DATA_NAME = /^(\d{10})\.data$/;
const HINT_NAME = /^(\d{10})\.hint$/;
/** More levels than a path can have in practice. */
const MAX_ANCESTORS = 128;
/** Temporary files that were never renamed, and so hold nothing of value. */
const ASIDE_NAME = /^(manifest|keydir\.image|\d{10}\.(data|hint))\.tmp$/;

/** The id in the name of a data file; `undefined` for any other name. */
export function dataFileId(name: string): number | undefined {
  const match = DATA_NAME.exec(name);
  return match === null ? undefined : Number(match[1]);
}

/**
 * A program that has data in a directory named ":memory:" must not find an empty store instead.
 * @throws BitcaskError `BITCASK_INCOMPATIBLE`
 */
export async function assertNoStoreNamedMemory(fileSystem: FileSystem): Promise<void> {
  const directory = absolutePath(fileSystem, `./${MEMORY}`);
  const names = await fileSystem.list(directory).catch((error: unknown) => {
    // A directory that cannot be listed may hold a store.
    if (["EACCES", "EMFILE", "ENFILE", "EIO"].includes(posixCode(error) ?? "")) throw error;
    return [];
  });
  if (!names.some(isStoreFile)) return;
  const message =
    `"${MEMORY}" is a new store in memory, but there is a store in the directory ${directory}; ` +
    `open it as "./${MEMORY}", or move it away`;
  throw new BitcaskError({ code: "BITCASK_INCOMPATIBLE", message, file: directory });
}

/**
 * Resolves `path` now, because the working directory may change while it is used.
 * @throws TypeError for ":memory:" or a URL
 */
export function absolutePath(fileSystem: FileSystem, path: string): string {
  if (path === MEMORY) {
    throw new TypeError(
      `this call needs a directory, and "${MEMORY}" is a new store in memory, which only ` +
        `Bitcask.open() creates; for a directory of that name, write "./${MEMORY}"`,
    );
  }
  refuseUrl(path);
  return fileSystem.resolve?.(path) ?? path;
}

/** The error shows only the scheme, since the rest of a URL may hold a password. */
function refuseUrl(path: string): void {
  const scheme = URL_SCHEME.exec(path)?.[0];
  if (scheme === undefined) return;
  const advice =
    scheme.toLowerCase() === "file:"
      ? "Convert it with fileURLToPath()"
      : "To connect to a cluster, use TitanClient from @titan/client";
  throw new TypeError(
    `the path that begins with "${scheme}" is a URL, but a store needs a local directory. ` +
      `${advice}. For a directory of that name, begin the path with "./"`,
  );
}

/** Makes sure that the directory is there. @throws BitcaskError `BITCASK_NOT_FOUND` */
export async function createDirectory(
  fileSystem: FileSystem,
  directory: string,
  createIfMissing: boolean,
): Promise<void> {
  const stat = await fileSystem.stat(directory);
  if (stat !== undefined && stat.kind !== "directory") {
    throw Object.assign(new Error(`${directory} is not a directory`), { code: "ENOTDIR" });
  }
  if (stat !== undefined) return;
  if (!createIfMissing) throw noStore(directory, " and createIfMissing is off");
  await fileSystem.makeDirectory(directory);
}

/**
 * Syncs all directories above a new store, so that its path is durable. Any of them may be new,
 * since an earlier opening that failed may have created them.
 */
export async function syncAncestors({ fileSystem, directory }: DirectoryContext): Promise<void> {
  let here = directory;
  let inode = (await fileSystem.stat(here))?.inode;
  for (let level = 0; level < MAX_ANCESTORS; level++) {
    const above = fileSystem.join(here, "..");
    const stat = await fileSystem.stat(above);
    if (stat === undefined || stat.inode === inode) return;
    // A directory that cannot be synced is read-only or unreadable, so the store did not create it.
    await syncNames(fileSystem, above);
    here = above;
    inode = stat.inode;
  }
}

/**
 * Reads the manifest; in a directory without a store, makes the first one.
 * @throws BitcaskError `BITCASK_CORRUPT`, `BITCASK_NEWER_FORMAT`, `BITCASK_NOT_FOUND`
 */
export async function prepareDirectory(
  { fileSystem, directory }: DirectoryContext,
  lock: StoreLock,
  options: { readonly random: Random; readonly createIfMissing: boolean },
): Promise<{ manifest: Manifest; names: readonly string[] }> {
  const names = await fileSystem.list(directory);
  assertComplete(directory, names);
  await lock.directoryLock.removeLeftovers(names.filter((name) => !UNSEALED_RECEIPTS.test(name)));
  const path = fileSystem.join(directory, MANIFEST_NAME);
  const bytes = await readSmallFile(fileSystem, path);
  if (bytes !== undefined) return { manifest: decodeManifest(bytes, path), names };
  const orphan = names.find((name) => DATA_NAME.test(name));
  if (orphan !== undefined) {
    const message =
      `${path} is missing although there are data files (${orphan}); it lists the files of the ` +
      `store. ${RESTORE_OR_REPAIR}`;
    throw corruption(message, path);
  }
  if (!options.createIfMissing) throw noStore(directory, " and createIfMissing is off");
  const manifest: Manifest = {
    storeId: randomHex(options.random, 32),
    generation: 0,
    nextFileId: 1,
    nextSequence: 1,
    timeFloorMs: 0,
    files: [],
    obsoleteFileIds: [],
  };
  const aside = `${path}.tmp`;
  try {
    await syncAncestors({ fileSystem, directory });
    await unlinkIfPresent(fileSystem, aside);
    await createSyncedFile(fileSystem, aside, encodeManifest(manifest));
    await fileSystem.rename(aside, path);
    await syncNames(fileSystem, directory);
  } catch (error) {
    throw writeFailure(error, "create a store in", directory);
  }
  return { manifest, names };
}

/**
 * Refuses to create an empty store beside another database. It must be called before the directory
 * is locked, since the lock is a file too.
 * @throws BitcaskError `BITCASK_INCOMPATIBLE`
 */
export async function refuseOtherDatabase(
  fileSystem: FileSystem,
  directory: string,
): Promise<void> {
  const names = await fileSystem.list(directory);
  const isLevel = names.includes("CURRENT") && names.some((name) => /^MANIFEST-\d+$/.test(name));
  if (!(isLevel || names.includes("data.mdb")) || names.some(isStoreFile)) return;
  const message =
    `${directory} holds ${isLevel ? "a LevelDB or RocksDB" : "an LMDB"} database, which Titan ` +
    "cannot read. Choose another directory, and to copy the data into it, see " +
    "@titan/bitcask/docs/guide/coming-from.md#copy-the-data";
  throw new BitcaskError({ code: "BITCASK_INCOMPATIBLE", message, file: directory });
}

function isStoreFile(name: string): boolean {
  return name === MANIFEST_NAME || DATA_NAME.test(name);
}

/** The files in the directory that are not part of the store. */
export interface StrayFiles {
  /** Leftover files of the store, which are to be removed. */
  readonly removed: readonly string[];
  readonly foreign: readonly string[];
  /** The highest id in the name of any data file. New files get higher ones. */
  readonly highestId: number;
}

/**
 * Finds leftovers and foreign files. It changes nothing.
 * @throws BitcaskError `BITCASK_CORRUPT` for a data file with records that the manifest should know
 */
export async function findLeftovers(
  context: DirectoryContext,
  manifest: Manifest,
  names: readonly string[],
): Promise<StrayFiles> {
  const listed = new Set(manifest.files.map(({ id }) => id));
  const removed: string[] = [];
  const foreign: string[] = [];
  let highestId = 0;
  for (const name of [...names].sort()) {
    const verdict = await classifyFile(context, manifest, listed, name);
    if (verdict === "foreign") foreign.push(name);
    if (verdict === "leftover") removed.push(name);
    highestId = Math.max(highestId, dataFileId(name) ?? 0);
  }
  return { removed, foreign, highestId };
}

/**
 * Removes leftover files. The manifest must be durable, and must list the replaced files as
 * obsolete. On Windows and network shares, a file that a reader has open may not be removable, so
 * the next opening tries again.
 */
export async function removeLeftovers(
  { fileSystem, directory }: DirectoryContext,
  manifest: ManifestStore,
  names: readonly string[],
): Promise<void> {
  for (const name of names) {
    try {
      await unlinkIfPresent(fileSystem, fileSystem.join(directory, name));
    } catch (error) {
      if (!isHeldOpen(error)) throw error;
      continue;
    }
    const id = dataFileId(name);
    if (id !== undefined) manifest.noteUnlinked(id);
  }
}

async function classifyFile(
  context: DirectoryContext,
  manifest: Manifest,
  listed: ReadonlySet<number>,
  name: string,
): Promise<"ours" | "leftover" | "foreign"> {
  const isOurs = [MANIFEST_NAME, IMAGE_NAME, SPARE_NAME, HOLDS_NAME].includes(name);
  if (isOurs || SEALED_RECEIPTS.test(name) || DirectoryLock.owns(name)) return "ours";
  if (ASIDE_NAME.test(name)) return "leftover";
  // A disk index removes its own leftovers.
  if (runIdOf(name) !== undefined) return manifest.index === "disk" ? "ours" : "leftover";
  const hint = HINT_NAME.exec(name);
  if (hint !== null) return listed.has(Number(hint[1])) ? "ours" : "leftover";
  const id = dataFileId(name);
  if (id === undefined) return "foreign";
  if (listed.has(id)) return "ours";
  return (await isLeftoverData(context, manifest, id, name)) ? "leftover" : "foreign";
}

/**
 * An unlisted data file is a leftover if a merge replaced it, or if a rotation or a merge created
 * it but did not update the manifest. A rotation's file has no records, and a merge's file is
 * marked in its header.
 */
async function isLeftoverData(
  { fileSystem, directory }: DirectoryContext,
  manifest: Manifest,
  id: number,
  name: string,
): Promise<boolean> {
  if (manifest.obsoleteFileIds.includes(id)) return true;
  const path = fileSystem.join(directory, name);
  const size = (await fileSystem.stat(path))?.size ?? 0;
  if (size <= DATA_HEADER_BYTES) return true;
  const handle = await fileSystem.open(path, "read");
  try {
    const bytes = Buffer.alloc(DATA_HEADER_BYTES);
    await handle.read(bytes, 0);
    if (!isDataFile(bytes)) return false;
    const header = decodeDataFileHeader(bytes, path);
    if (header.storeId !== manifest.storeId) return false;
    if (header.isMerged) return true;
  } finally {
    await handle.close().catch(() => undefined);
  }
  const message =
    `${path} belongs to the store and holds records, but the manifest does not list it: the ` +
    `manifest is older than the data. ${RESTORE_OR_REPAIR}`;
  throw corruption(message, path);
}

export function noStore(directory: string, remark = ""): BitcaskError {
  const message = `there is no store in ${directory}${remark}`;
  return new BitcaskError({ code: "BITCASK_NOT_FOUND", message, file: directory });
}

/** @throws BitcaskError `BITCASK_INCOMPLETE_COPY` */
export function assertComplete(directory: string, names: readonly string[]): void {
  if (!names.includes(INCOMPLETE_NAME)) return;
  throw new BitcaskError({
    code: "BITCASK_INCOMPLETE_COPY",
    message:
      `${directory} holds a checkpoint or restore that was interrupted (${INCOMPLETE_NAME} exists in ` +
      "it); remove the directory and make the copy again",
    file: directory,
  });
}
