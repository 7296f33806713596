/**
 * Clones a replica's store for the new (*child*) shard of a split, one attempt at a time. This happens
 * while the parent shard is *sealed*, which means that it accepts no writes.
 */

import type { Seal } from "../state/layout-record.js";
import type { Opened } from "../store-lifecycle.js";

/** Keeps a clone for the child, if this node needs one. `copy` writes the store to a new path. */
export type KeepClone = (seal: Seal, copy: (path: string) => Promise<void>) => Promise<void>;

interface ClonerDeps {
  readonly keepClone?: KeepClone;
  readonly syncLog?: () => Promise<void>;
}

interface Attempt {
  readonly revision: number;
  readonly done: Promise<void>;
  outcome: "running" | "cloned" | "failed";
}

export class StoreCloner {
  readonly #deps: ClonerDeps;
  #last: Attempt | undefined;

  constructor(deps: ClonerDeps) {
    this.#deps = deps;
  }

  get isRunning(): boolean {
    return this.#last?.outcome === "running";
  }

  hasBegun({ revision }: Seal): boolean {
    return this.#last?.revision === revision;
  }

  /** Whether the store may be unsealed: an attempt has been made, and none is running. */
  hasTried(seal: Seal): boolean {
    return this.hasBegun(seal) && !this.isRunning;
  }

  /** Starts cloning, or reuses the previous attempt for the same seal if that has not failed. */
  clone(seal: Seal, { db, store }: Opened): Promise<void> {
    const last = this.#last;
    if (last?.revision === seal.revision && last.outcome !== "failed") return last.done;
    const copy = async (path: string): Promise<void> => {
      // Make the seal durable first, so that a power cut cannot leave a clone beside an unsealed
      // parent.
      await this.#deps.syncLog?.();
      await store.write();
      await db.clone(path);
    };
    const done = this.#deps.keepClone?.(seal, copy) ?? Promise.resolve();
    const attempt: Attempt = { revision: seal.revision, done, outcome: "running" };
    done.then(
      () => (attempt.outcome = "cloned"),
      () => (attempt.outcome = "failed"),
    );
    this.#last = attempt;
    return done;
  }
}
