/** Finds keys and values that are too large for a standby, before it begins to write them. */

import { isDeepStrictEqual } from "node:util";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { mismatch } from "../model/errors.js";
import { sizeProblems } from "../restore/restore-limits.js";
import type { KeyChanges } from "../restore/stepped-writer.js";

export class StandbyLimits {
  readonly #calls: ClusterCalls;
  /** The largest sizes that have passed the check. Only larger ones need a call to the cluster. */
  #passed = { keyBytes: 0, valueBytes: 0, batchBytes: 0 };

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
  }

  /** @throws BackupError `BACKUP_MISMATCH`, which names every limit that is too low */
  async check(
    changes: Iterable<KeyChanges> | AsyncIterable<KeyChanges>,
    signal?: AbortSignal,
  ): Promise<void> {
    const passed = this.#passed;
    const largest = { ...passed };
    for await (const { keys } of changes) {
      signal?.throwIfAborted();
      for (const { key, values } of keys) {
        const valueBytes = Math.max(0, ...values.map(({ value }) => value.length));
        largest.keyBytes = Math.max(largest.keyBytes, key.length);
        largest.valueBytes = Math.max(largest.valueBytes, valueBytes);
        largest.batchBytes = Math.max(largest.batchBytes, key.length + valueBytes);
      }
    }
    if (isDeepStrictEqual(largest, passed)) return;
    const { nodes } = await this.#calls.read("getStandby", { withNodes: true });
    const problems = [...sizeProblems({ largest }, nodes)];
    if (problems.length > 0) {
      throw mismatch(
        `the backup does not fit this standby: ${problems.join("; ")}. Then repeat the command`,
      );
    }
    this.#passed = largest;
  }
}
