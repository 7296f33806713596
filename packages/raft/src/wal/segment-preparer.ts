/**
 * Creates the next segment file ahead of use. It is filled with zeros, so that later syncs write no
 * metadata, and gets its name only when it is complete and synced.
 */

import { isOutOfDescriptors, syncNames, unlinkIfPresent } from "@titan/platform";
import type { WalContext } from "./context.js";
import { isRaftWalError, toShortage } from "./errors.js";
import type { FileHandle } from "./ports.js";
import type { Segment } from "./segment-files.js";
import { encodeSegmentHeader, type LogId } from "./segment-header.js";

const CHUNK_BYTES = 1024 * 1024;
/** The zeros are synced in slices, because one huge sync would delay the log's own syncs. */
const SYNC_SLICE_BYTES = 4 * CHUNK_BYTES;
const ZEROS = Buffer.alloc(CHUNK_BYTES);

export interface PreparedSegment {
  readonly segment: Segment;
  /** The file, open for reading and writing. */
  readonly handle: FileHandle;
}

export class SegmentPreparer {
  readonly #context: WalContext;
  readonly #logId: LogId;
  #nextNumber: number;
  #ready: PreparedSegment | undefined;
  #inFlight: Promise<PreparedSegment> | undefined;

  constructor(context: WalContext, logId: LogId, nextNumber: number) {
    this.#context = context;
    this.#logId = logId;
    this.#nextNumber = nextNumber;
  }

  /**
   * Starts creating a segment unless one is ready or in progress. Failures are reported by `take`.
   */
  begin(): void {
    if (this.#ready !== undefined || this.#inFlight !== undefined) return;
    this.#start().catch(() => undefined);
  }

  /** The ready segment, if there is one. */
  takeReady(): PreparedSegment | undefined {
    const ready = this.#ready;
    this.#ready = undefined;
    return ready;
  }

  /**
   * The next segment, made now if need be.
   * @throws RaftWalError `RAFT_WAL_DISK_FULL`, `RAFT_WAL_TOO_MANY_FILES`; anything else poisons the log
   */
  async take(): Promise<PreparedSegment> {
    if (this.#ready === undefined) await (this.#inFlight ?? this.#start());
    const ready = this.takeReady();
    if (ready === undefined) throw new Error("assertion: a prepared segment is missing");
    return ready;
  }

  async close(): Promise<void> {
    await this.#inFlight?.catch(() => undefined);
    await this.takeReady()?.handle.close();
  }

  #start(): Promise<PreparedSegment> {
    const number = this.#nextNumber;
    this.#inFlight = this.#prepare(number).then(
      (prepared) => {
        this.#nextNumber = number + 1;
        this.#ready = prepared;
        this.#inFlight = undefined;
        return prepared;
      },
      (error: unknown) => {
        this.#inFlight = undefined;
        throw error;
      },
    );
    return this.#inFlight;
  }

  async #prepare(number: number): Promise<PreparedSegment> {
    const { fileSystem, random, clock, directory, files, health, options } = this.#context;
    const { segmentBytes } = options;
    const path = files.pathOf(number);
    const draft = `${path}.new`;
    const salt = random.nextInt(2 ** 32);
    const createdAtMs = Math.max(0, Math.floor(clock.wallMs()));
    const header = { number, bytes: segmentBytes, logId: this.#logId, salt, createdAtMs };
    let handle: FileHandle | undefined;
    try {
      handle = await fileSystem.open(draft, "create-exclusive");
      await this.#fill(handle, draft);
      await handle.write(encodeSegmentHeader(header), 0);
      await this.#synced(draft, handle.sync());
      await fileSystem.rename(draft, path);
      await this.#synced(directory, syncNames(fileSystem, directory));
      return { segment: { number, bytes: segmentBytes, salt }, handle };
    } catch (error) {
      await handle?.close().catch(() => undefined);
      // If the draft cannot be removed here, the next open removes it.
      await unlinkIfPresent(fileSystem, draft).catch(() => undefined);
      if (isRaftWalError(error)) throw error;
      throw toShortage(error, draft) ?? health.poison("write", draft, error);
    }
  }

  async #fill(handle: FileHandle, draft: string): Promise<void> {
    const { segmentBytes } = this.#context.options;
    for (let at = 0; at < segmentBytes; at += CHUNK_BYTES) {
      await handle.write(ZEROS.subarray(0, Math.min(CHUNK_BYTES, segmentBytes - at)), at);
      const isSliceEnd = (at + CHUNK_BYTES) % SYNC_SLICE_BYTES === 0;
      if (isSliceEnd) await this.#synced(draft, handle.sync());
    }
  }

  async #synced(path: string, sync: Promise<unknown>): Promise<void> {
    try {
      await sync;
    } catch (error) {
      // Without a descriptor the directory was not even opened, so no sync has failed.
      if (isOutOfDescriptors(error)) throw error;
      throw this.#context.health.poison("sync", path, error);
    }
  }
}
