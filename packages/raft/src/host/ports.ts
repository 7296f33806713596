/** What a host needs from the outside world. Clock and randomness are those of the shared log. */

import { statfs } from "node:fs/promises";
import { resolve } from "node:path";
import { availableBytes } from "@titan/platform";
import type { LogStorage } from "../core/storage.js";
import type { GroupUpdate } from "../wal/group-update.js";
import { nodePorts } from "../wal/node-ports.js";
import type { Clock, Random } from "../wal/ports.js";

/** A clock, randomness, and ways to defer work. */
export interface HostPorts {
  readonly clock: Clock;
  readonly random: Random;
  /**
   * Calls `run` once, soon, after the caller and what is ready to run have finished. Everything
   * that arrives until then is handled together.
   */
  defer(run: () => void): void;
  /**
   * Calls `run` once, after the caller has finished but before any other input is handled. Without
   * it, a host that is nearly idle uses `defer` too.
   */
  deferPromptly?(run: () => void): void;
}

/** The ports of a real machine. */
export function nodeHostPorts(): HostPorts {
  const { clock, random } = nodePorts();
  // A promise is cheaper than `queueMicrotask`, which makes an async resource for each call.
  const resolved = Promise.resolve();
  return {
    clock,
    random,
    defer: (run) => setImmediate(run),
    deferPromptly: (run) => void resolved.then(run),
  };
}

/** Measures the free bytes in the log's `directory`, for `RaftHostDeps.freeBytes`. */
export function nodeFreeBytes(directory: string): () => Promise<number> {
  const path = resolve(directory);
  return async () => availableBytes(await statfs(path));
}

/**
 * Where all groups of a host keep their logs. `RaftWal` keeps them on disk, `MemoryGroupLogs` in
 * memory.
 *
 * A batch that fails with outcome `"not-applied"` (see `RaftWalErrorCode`) has left no trace, and
 * the log still works; after any other failure it must be reopened.
 */
export interface GroupLogs {
  /** Bytes of the largest batch. */
  readonly maxBatchBytes: number;
  /**
   * Records that the log belongs to `nodeId`, and rejects if it belongs to another node. A log that
   * wraps another should pass the call on.
   */
  bindTo?(nodeId: number): Promise<void>;
  /** The groups that the log holds anything of, removed ones included, in ascending order. */
  groupIds(): readonly number[];
  /** The group's log, as of the last batch that was written. */
  storage(group: number): LogStorage;
  /**
   * Writes a batch, whole or not at all, after all earlier ones.
   * @param options `sync: false` when it need not be durable before it resolves
   */
  append(updates: readonly GroupUpdate[], options: { readonly sync: boolean }): Promise<unknown>;
}
