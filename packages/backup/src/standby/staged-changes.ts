/**
 * Downloads changes from a backup to this machine before they are applied to a standby cluster, so that
 * losing access to the backup cannot leave them half applied. A *step* is one stream of changes, such
 * as those of one delta file.
 */

import { randomBytes } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { WriteStepRequest } from "@titan/proto";
import { Frames } from "../format/frames.js";
import { bytesOf, openSpool } from "../format/sources.js";
import { io } from "../model/errors.js";
import type { KeyChanges } from "../restore/stepped-writer.js";
import { fileReader } from "../storage/directory-storage.js";

const MEMORY_BYTES = 64 * 1024 * 1024;

export type Changes = () => AsyncIterable<KeyChanges>;

/**
 * Reads all steps to their end, and then lets `use` read them any number of times. What exceeds
 * `memoryBytes` goes to a temporary file, encrypted with a key that only this call knows.
 */
export async function withStaged(
  steps: readonly AsyncIterable<KeyChanges>[],
  use: (staged: readonly Changes[]) => Promise<void>,
  memoryBytes: number = MEMORY_BYTES,
): Promise<void> {
  const name = "the standby's changes in the temporary directory (TMPDIR)";
  let spool: { readonly frames: Frames; readonly file: FileHandle } | undefined;
  let [totalBytes, fileBytes] = [0, 0];
  const keep = async (bytes: Uint8Array): Promise<() => Promise<Uint8Array>> => {
    totalBytes += bytes.length;
    if (totalBytes <= memoryBytes) return async () => bytes;
    spool ??= { frames: await Frames.create(randomBytes(32)), file: await openSpool() };
    return appended(spool, await spool.frames.rewound().encode(bytes));
  };
  // This is a separate function, so that the returned closure does not keep `bytes` in memory.
  const appended = async ({ frames, file }: NonNullable<typeof spool>, frame: Buffer) => {
    const offset = fileBytes;
    fileBytes += frame.length;
    await file.appendFile(frame);
    return () => frames.rewound().decode(bytesOf({ read: fileReader(file, name, offset) }), name);
  };
  try {
    const staged: Changes[] = [];
    for (const step of steps) {
      const pages: (() => Promise<Uint8Array>)[] = [];
      for await (const { keyspace, keys } of step) {
        const page = { at: undefined, keyspace, keys: [...keys], onlyAbsent: false };
        pages.push(await io(`keep ${name}`, () => keep(WriteStepRequest.encode(page).finish())));
      }
      staged.push(async function* () {
        for (const read of pages) yield WriteStepRequest.decode(await read());
      });
    }
    await use(staged);
  } finally {
    await spool?.file.close().catch(() => {});
  }
}
