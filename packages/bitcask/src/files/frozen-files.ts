/**
 * The files that make up a store at one moment, for copying: they stay on disk until released, and
 * the bytes within the sizes given never change.
 */
import { turnOfEventLoop } from "@titan/platform";
import { DATA_HEADER_BYTES } from "../format/data-file-header.js";
import type { Manifest } from "../format/manifest.js";
import type { Store } from "../store.js";
import type { DataFile } from "./data-file.js";
import type { FileSet } from "./file-set.js";
import { withProgress, withTime } from "./manifest-store.js";

export interface FrozenFile {
  readonly file: DataFile;
  /** Bytes that count; a file that takes writes goes on growing behind them. */
  readonly bytes: number;
  readonly isSealed: boolean;
}

export interface FrozenFiles {
  /** What the manifest of an exact copy says. */
  readonly manifest: Manifest;
  readonly files: readonly FrozenFile[];
  /** Lets merges remove the files. Idempotent. */
  release(): void;
}

/**
 * Freezes the store between two groups of writes.
 * @param maxTailBytes an active file with more records than this is sealed first
 */
export function freezeFiles(store: Store, maxTailBytes: number): Promise<FrozenFiles> {
  const { files, manifest, log, time } = store.parts;
  if (store.isReadOnly) {
    const { current } = manifest;
    // A manifest without a record of time stays so: the copy then corrects expiries as this store did.
    const known = current.time === undefined ? current : withTime(current, time);
    const nextSequence = log.upcomingSequence;
    return Promise.resolve(freeze(files, files.list(), { ...known, nextSequence }));
  }
  return store.queue.exclusively(async () => {
    if (log.file.size - DATA_HEADER_BYTES > maxTailBytes) await log.rotate();
    // If the wall clock was set, this is when it is noticed; what follows from it is then on record.
    time.now();
    await manifest.settled();
    // A merge's file is listed some microtasks before it is in use.
    const isInUse = () => manifest.current.files.every(({ id }) => files.has(id));
    while (!isInUse()) await turnOfEventLoop();
    const listed = manifest.current.files.map(({ id }) => files.get(id));
    return freeze(files, listed, withProgress(manifest.current, time, log));
  });
}

/** Of copies that their owners have left half-way and forgotten. */
const forgotten = new FinalizationRegistry<() => void>((release) => release());

/** Pins `listed` as they are now. */
function freeze(set: FileSet, listed: readonly DataFile[], manifest: Manifest): FrozenFiles {
  for (const file of listed) set.pin(file);
  let isReleased = false;
  const release = (): void => {
    if (isReleased) return;
    isReleased = true;
    for (const file of listed) set.unpin(file);
  };
  const frozen: FrozenFiles = {
    manifest: {
      ...manifest,
      files: listed.map(({ id, size, isSealed, keptTombstoneBytes }) => {
        return { id, durableBytes: size, isSealed, keptTombstoneBytes };
      }),
      obsoleteFileIds: [],
    },
    files: listed.map((file) => ({ file, bytes: file.size, isSealed: file.isSealed })),
    release,
  };
  forgotten.register(frozen, release);
  return frozen;
}
