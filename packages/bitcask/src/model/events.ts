/** The events that a store reports to its option `onEvent`. */

import type { BitcaskError } from "./errors.js";

/** Progress of merges, damage of a disk index, and warnings about the file system. Sizes are bytes. */
export type BitcaskEvent =
  /**
   * Reported once, on opening: the file system cannot sync `directory`. Unless it makes file names
   * durable by itself, a power cut may lose a new data file. A crash of the process loses nothing.
   */
  | { readonly type: "names-not-durable"; readonly directory: string }
  /** Reported once, when a writable store finds its disk index damaged. Reopening rebuilds it. */
  | { readonly type: "index-damaged"; readonly error: BitcaskError }
  /** A merge step begins: these files are to be rewritten as one. */
  | {
      readonly type: "merge-begun";
      readonly fileIds: readonly number[];
      readonly totalBytes: number;
    }
  /** The step has read `doneBytes` of its files. There is at most one event per megabyte. */
  | { readonly type: "merge-progress"; readonly doneBytes: number; readonly totalBytes: number }
  /** The step took effect; `createdFileId` is `undefined` when nothing was left to keep. */
  | {
      readonly type: "merge-ended";
      readonly fileIds: readonly number[];
      readonly createdFileId: number | undefined;
      readonly bytesReclaimed: number;
    }
  /** The step was given up without effect. Files with damage are left out from then on. */
  | {
      readonly type: "merge-failed";
      readonly fileIds: readonly number[];
      readonly error: unknown;
    };

/** Called within the store's own work: it must be short. A failure only causes a warning. */
export type BitcaskObserver = (event: BitcaskEvent) => void;
