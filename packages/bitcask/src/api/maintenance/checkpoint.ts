/**
 * Copies a running store with hard links. Sealed files never change, so a link is as good as a
 * copy. Files are copied where links are not possible. The active file is copied if it is small,
 * and otherwise sealed and linked.
 */

import type { CallOptions } from "@titan/kv-common";
import {
  checkOptions,
  closeAfter,
  createSyncedFile,
  type FileSystem,
  posixCode,
  unlinkIfPresent,
} from "@titan/platform";
import { CALL_OPTIONS } from "../../engine/call-arguments.js";
import { absolutePath } from "../../engine/open/directory.js";
import type { ImageCopy } from "../../engine/open/image-saver.js";
import type { Store } from "../../engine/store.js";
import { dataFileName, hintFileName } from "../../files/data-file.js";
import { DATA_HEADER_BYTES } from "../../files/format/data-file-header.js";
import { IMAGE_NAME } from "../../files/format/image-format.js";
import type { Manifest } from "../../files/format/manifest.js";
import { type BitcaskOptions, resolveOptions } from "../../model/options.js";
import { linkOrCopy } from "../../model/system/file-system-limits.js";
import { writeFailure } from "../../model/system/io-errors.js";
import { CopyTarget } from "./copy-target.js";
import { type FrozenFile, type FrozenFiles, freezeFiles } from "./frozen-files.js";

/** An active file up to this size is copied. A larger one is sealed and linked. */
const MAX_COPIED_BYTES = 1024 * 1024;
/**
 * How long to delay writing hint files. A copy with an index image is usually opened at once, and
 * writing the hint of the newly sealed file would slow that down.
 */
const HINT_DELAY_MS = 2_000;

/** Once the copy has begun, `timeoutMs` and `signal` no longer stop it, as with a queued write. */
export interface CheckpointOptions extends CallOptions {
  /** The index of the copy. If it differs, the first opening builds it. @default the store's */
  readonly index?: BitcaskOptions["index"];
  /**
   * Also writes an image of a memory index, so that the copy opens without reading its keys. That
   * takes about 70 bytes per key. The image is left out if it cannot be written. @default false
   */
  readonly indexImage?: boolean | undefined;
}

export interface CheckpointReport {
  readonly files: number;
  /** Bytes of data files, most of them shared with the store. */
  readonly bytes: number;
  /** Bytes of data files that were copied rather than linked. */
  readonly copiedBytes: number;
}

/** @throws BitcaskError; the target is then as it was, or marked as incomplete */
export async function makeCheckpoint(
  store: Store,
  directory: string,
  options: CheckpointOptions,
  targetFiles: FileSystem = store.options.fileSystem,
): Promise<CheckpointReport> {
  checkOptions(options, { index: true, indexImage: true, ...CALL_OPTIONS }, "checkpoint()");
  const path = absolutePath(targetFiles, directory);
  const mode = resolveOptions({ index: options.index }).index ?? store.parts.manifest.current.index;
  const index = mode === "disk" ? mode : undefined;
  const { indexImage } = resolveOptions({ indexImage: options.indexImage ?? false });
  const copy = async (target: CopyTarget, freezeIndex?: () => ImageCopy | undefined) => {
    let image: ImageCopy | undefined;
    if (freezeIndex !== undefined) store.merger.hints.defer(HINT_DELAY_MS);
    using frozen = await freezeFiles(store, {
      keepsRuns: index === "disk",
      prepare: () => syncTail(store),
      onFrozen: () => {
        image = freezeIndex?.();
      },
    });
    const named = image && { imageCrc: await copyImage(image, target), nextImageCrc: undefined };
    const manifest: Manifest = { ...frozen.manifest, ...named, index };
    return await fill(store, { ...frozen, manifest }, target);
  };
  try {
    return await CopyTarget.fill(targetFiles, path, (target) =>
      indexImage && index === undefined
        ? store.saver.lend((freezeIndex) => copy(target, freezeIndex))
        : copy(target),
    );
  } catch (error) {
    throw writeFailure(error, "create a checkpoint in", directory);
  }
}

/**
 * Syncs the active file, or seals it if it is large. It is copied without verification, so it must
 * be durable first: a failed sync can drop unsynced pages.
 */
async function syncTail({ parts: { health, log } }: Store): Promise<void> {
  health.assertSound();
  if (log.file.size - DATA_HEADER_BYTES > MAX_COPIED_BYTES) await log.rotate();
  else await log.sync();
}

async function fill(
  store: Store,
  { files, runs, manifest }: FrozenFiles,
  target: CopyTarget,
): Promise<CheckpointReport> {
  const { fileSystem } = store.options;
  let copiedBytes = 0;
  for (const frozen of files) {
    const { file, bytes, isSealed } = frozen;
    if (isSealed) {
      const path = target.claim(dataFileName(file.id));
      const isCopied =
        (await linkOrCopy(target.fileSystem, file.path, path, fileSystem)) === "copied";
      if (isCopied) copiedBytes += bytes;
      await linkHint(store, file.id, target);
    } else {
      await copyTail(store, frozen, target);
      copiedBytes += bytes;
    }
  }
  for (const name of runs) {
    const path = fileSystem.join(store.parts.directory, name);
    await linkOrCopy(target.fileSystem, path, target.claim(name), fileSystem);
  }
  await target.complete(manifest);
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  return { files: files.length, bytes, copiedBytes };
}

/**
 * Writes the index image. It only speeds up opening, so it is not synced.
 * @returns its checksum, or `undefined` if the write failed
 */
async function copyImage(image: ImageCopy, target: CopyTarget): Promise<number | undefined> {
  const { fileSystem } = target;
  const path = target.claim(IMAGE_NAME);
  try {
    const handle = await fileSystem.open(path, "create-exclusive");
    return (await closeAfter(handle, () => image(handle))).contentsCrc;
  } catch {
    await unlinkIfPresent(fileSystem, path);
    return undefined;
  }
}

async function linkHint(store: Store, fileId: number, target: CopyTarget): Promise<void> {
  const { fileSystem } = store.options;
  const path = fileSystem.join(store.parts.directory, hintFileName(fileId));
  try {
    await linkOrCopy(target.fileSystem, path, target.claim(hintFileName(fileId)), fileSystem);
  } catch (error) {
    // The hint has not been written yet; the copy's first opening reads the data file instead.
    if (posixCode(error) !== "ENOENT") throw error;
  }
}

async function copyTail(store: Store, frozen: FrozenFile, target: CopyTarget): Promise<void> {
  const { file } = frozen;
  const bytes = Buffer.allocUnsafe(frozen.bytes);
  const count = await store.files.readerOf(file).read(bytes, 0);
  if (count < bytes.length) throw new Error(`${file.path} is truncated`);
  await createSyncedFile(target.fileSystem, target.claim(dataFileName(file.id)), bytes);
}
