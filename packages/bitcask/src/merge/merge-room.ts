/**
 * Lends merges the space that is kept for a full disk. Between being given up and being used, and between
 * being freed and being kept again, it is free for all: so writes wait for these moments. What they
 * took would be missing for every later merge.
 */

import type { ManifestStore } from "../files/manifest-store.js";
import { isOutOfSpace } from "../system/io-errors.js";
import type { ActiveLog } from "../write/active-log.js";
import type { WriteQueue } from "../write/write-queue.js";
import type { MergeBrake } from "./merge-brake.js";

interface MergeRoomParts {
  readonly manifest: ManifestStore;
  readonly log: ActiveLog;
  readonly queue: WriteQueue;
}

export class MergeRoom {
  readonly #parts: MergeRoomParts;
  readonly #brake: MergeBrake;

  constructor(parts: MergeRoomParts, brake: MergeBrake) {
    this.#parts = parts;
    this.#brake = brake;
  }

  /** Runs `write`, and again with what is kept when it finds no room. */
  async spend(write: () => Promise<void>): Promise<void> {
    try {
      await write();
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      await this.#alone(() => this.#parts.manifest.spare.spend(write));
    }
  }

  /** Runs `remove`; what it frees makes up first for what was given up. */
  giveBack(remove: () => Promise<void>): Promise<void> {
    return this.#parts.manifest.spare.isShort ? this.#alone(remove) : remove();
  }

  #alone(work: () => Promise<void>): Promise<void> {
    const { queue, log } = this.#parts;
    return this.#brake.whileWaiting(() =>
      queue.exclusively(async () => {
        try {
          await work();
        } finally {
          await log.disk.look();
        }
      }),
    );
  }
}
