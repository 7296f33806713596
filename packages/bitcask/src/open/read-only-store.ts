/**
 * Opens a store for reading only: no lock, no byte changed, also beside a process that writes.
 *
 * What is seen is the store as it was at one moment of the opening, and stays so. All data files are
 * kept open: a file that the writer's merge removes lives on until the last descriptor is closed.
 */
import { readSmallFile } from "@titan/platform";
import { KeyRing } from "../encryption/key-ring.js";
import { BitcaskError } from "../errors.js";
import { FileSet } from "../files/file-set.js";
import { ManifestStore } from "../files/manifest-store.js";
import { decodeManifest, MANIFEST_NAME, type Manifest } from "../format/manifest.js";
import { Health } from "../health.js";
import { Keydir } from "../keydir/keydir.js";
import type { ResolvedOptions } from "../options.js";
import { Store } from "../store.js";
import { toBitcaskError } from "../system/io-errors.js";
import { recoverTime } from "../time/time-recovery.js";
import { ActiveLog } from "../write/active-log.js";
import { absolutePath } from "./directory.js";
import { assertComplete } from "./incomplete-copy.js";
import { IndexImageFile } from "./index-image-file.js";
import { recoverFiles } from "./recovery.js";

/** Openings that a writer's merge may spoil in a row; each takes a merge of its own. */
const MAX_ATTEMPTS = 32;

/** @throws BitcaskError as on opening for writing, but for `BITCASK_LOCKED` */
export async function openReadOnlyStore(path: string, options: ResolvedOptions): Promise<Store> {
  const directory = absolutePath(options.fileSystem, path);
  try {
    let manifest = await readManifest(directory, options);
    for (let attempt = 1; ; attempt += 1) {
      const files = new FileSet(options.fileSystem, Number.POSITIVE_INFINITY);
      try {
        return await load(directory, options, manifest, files);
      } catch (error) {
        await files.closeAll();
        // A merge may have removed what the manifest named when it was read.
        const current = await readManifest(directory, options);
        if (current.generation === manifest.generation || attempt === MAX_ATTEMPTS) throw error;
        manifest = current;
      }
    }
  } catch (error) {
    throw toBitcaskError(error, {
      action: "open the store in",
      file: directory,
      otherwise: "BITCASK_READ_FAILED",
    });
  }
}

async function readManifest(
  directory: string,
  { fileSystem }: Pick<ResolvedOptions, "fileSystem">,
): Promise<Manifest> {
  const path = fileSystem.join(directory, MANIFEST_NAME);
  const exists = (await fileSystem.stat(directory)) !== undefined;
  if (exists) assertComplete(directory, await fileSystem.list(directory));
  const bytes = exists ? await readSmallFile(fileSystem, path) : undefined;
  if (bytes !== undefined) return decodeManifest(bytes, path);
  throw new BitcaskError({
    code: "BITCASK_NOT_FOUND",
    message: `there is no store in ${directory}`,
    file: directory,
  });
}

async function load(
  directory: string,
  options: ResolvedOptions,
  found: Manifest,
  files: FileSet,
): Promise<Store> {
  const { fileSystem, random, clock, ordered, maxKeydirBytes: maxBytes } = options;
  const context = { fileSystem, directory };
  const keys = await KeyRing.open(options.encryption, random);
  const state = await recoverFiles(context, found, {
    createKeydir: () => new Keydir({ random }, { ordered, maxBytes }),
    files,
    keys,
    clock,
    minImagedKeys: options.minImagedKeys,
    onProgress: options.onOpenProgress,
    isReadOnly: true,
  });
  const { keydir } = state;
  const health = new Health();
  state.image?.source.reportTo(health);
  const manifest = new ManifestStore(fileSystem, directory, health, found);
  const { now } = await recoverTime(clock, found, state);
  const log = new ActiveLog(
    { ...options, directory, files, manifest, health, time: now, keys },
    { ...state, nextFileId: found.nextFileId },
  );
  const report = {
    tornTail: undefined,
    cutZeros: undefined,
    ignoredHints: state.ignoredHints,
    removedFiles: [],
    foreignFiles: [],
    recordsScanned: state.recordsScanned,
    hintEntriesLoaded: state.hintEntriesLoaded,
    staleLockTakenOver: false,
  };
  const lock = undefined;
  const parts = {
    directory,
    options,
    keydir,
    files,
    health,
    now,
    manifest,
    log,
    keys,
    lock,
    image: new IndexImageFile(fileSystem, directory, keydir, state.image),
    report,
  };
  const store = new Store(parts);
  // An expiry that was seen cannot be recorded: nothing is to be written, nor timed.
  store.queue.stop();
  return store;
}
