/**
 * Captures the set of a store's files at one moment, so that they can be copied. These *frozen*
 * files stay on disk until they are released, and their contents up to the recorded sizes never
 * change.
 */
import { yieldToEventLoop } from "@titan/platform";
import type { Store } from "../../engine/store.js";
import type { DataFile } from "../../files/data-file.js";
import type { FileSet } from "../../files/file-set.js";
import type { Manifest } from "../../files/format/manifest.js";
import { withProgress, withTime } from "../../files/manifest-store.js";

export interface FrozenFile {
  readonly file: DataFile;
  /** The size when the file was frozen. The active file keeps growing beyond it. */
  readonly bytes: number;
  readonly isSealed: boolean;
}

export interface FrozenFiles {
  /** The manifest of an exact copy. */
  readonly manifest: Manifest;
  readonly files: readonly FrozenFile[];
  /** The names of the disk index's files (runs) that the manifest lists. */
  readonly runs: readonly string[];
  /** Lets merges remove the files. Idempotent. */
  [Symbol.dispose](): void;
}

interface FreezeOptions {
  /** Whether the copy includes a disk index, rather than rebuilding it. */
  readonly keepsRuns?: boolean;
  /** Runs first, while writes wait. Only a store that takes writes calls it. */
  readonly prepare?: () => Promise<void>;
  /** Called synchronously at the moment of freezing. */
  readonly onFrozen?: () => void;
}

/** Freezes the store's files between two batches of writes. */
export function freezeFiles(store: Store, options: FreezeOptions = {}): Promise<FrozenFiles> {
  const { files, manifest, log, time, keydir } = store.parts;
  if (store.isReadOnly) {
    const { current } = manifest;
    // If the manifest records no time, the copy omits it too, so that it corrects its expiries as
    // this store did.
    const known = current.time === undefined ? current : withTime(current, time);
    const nextSequence = log.upcomingSequence;
    options.onFrozen?.();
    return Promise.resolve(freeze(files, files.list(), { ...known, nextSequence }));
  }
  return store.queue.exclusively(async () => {
    await options.prepare?.();
    // Reading the time detects a change of the wall clock, which may queue a manifest update.
    time.now();
    await manifest.settled();
    // The manifest lists new data files and runs some microtasks before they are in use.
    const isInUse = () =>
      manifest.current.files.every(({ id }) => files.has(id)) &&
      keydir.persistent?.matches(manifest.current) !== false;
    while (!isInUse()) await yieldToEventLoop();
    const listed = manifest.current.files.map(({ id }) => files.get(id));
    const runs = options.keepsRuns ? keydir.persistent?.pinRuns() : undefined;
    options.onFrozen?.();
    return freeze(files, listed, withProgress(manifest.current, time, log), runs);
  });
}

/** Releases the files of backups that were abandoned without `return()`. */
const forgotten = new FinalizationRegistry<() => void>((release) => release());

function freeze(
  set: FileSet,
  listed: readonly DataFile[],
  manifest: Manifest,
  runs?: { readonly names: readonly string[]; release(): void },
): FrozenFiles {
  for (const file of listed) set.pin(file);
  let isReleased = false;
  const release = (): void => {
    if (isReleased) return;
    isReleased = true;
    for (const file of listed) set.unpin(file);
    runs?.release();
  };
  const frozen: FrozenFiles = {
    manifest: {
      ...manifest,
      files: listed.map(({ id, size, isSealed, keptTombstoneBytes }) => {
        return { id, durableBytes: size, isSealed, keptTombstoneBytes };
      }),
      obsoleteFileIds: [],
      indexState: runs && manifest.indexState,
    },
    runs: runs?.names ?? [],
    files: listed.map((file) => ({ file, bytes: file.size, isSealed: file.isSealed })),
    [Symbol.dispose]: release,
  };
  forgotten.register(frozen, release);
  return frozen;
}
