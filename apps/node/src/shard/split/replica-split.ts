/**
 * Handles one replica's local work in a shard split. While the *parent* shard is *sealed* against
 * writes, each replica clones its store for the new shard. Later, each half *trims* (deletes) the other
 * half's keys. This class reports on the clone, and merges the data files to free the trimmed space.
 */

import type { RaftGroup } from "@titan/raft";
import { KvError } from "../../model/kv/kv-error.js";
import { type RequestScope, unlessCancelled } from "../../model/request-scope.js";
import type { ShardMachine } from "../shard-machine.js";
import type { ShardStatus } from "../shard-replica.js";
import type { StoreStats } from "../store/shard-store.js";

/** The trim waits this long, so that lagging watches can still read the other half's large values. */
const TRIM_DELAY_MS = 10_000;
/**
 * At startup, a merge is assumed to have been interrupted, and is repeated, if the shard was split
 * within `withinMs` and its dead bytes exceed the fraction `deadShare` of its live bytes.
 */
const RECLAIM = { withinMs: 3_600_000, deadShare: 0.1 };

export class ReplicaSplit {
  /** Describes what is blocking the split, for status reports. It is set on the shard's leader. */
  problem: string | undefined;
  readonly #machine: ShardMachine;
  readonly #group: RaftGroup;
  #reclaiming: Promise<void> | undefined;
  /**
   * The key count and the average index bytes per key when this replica first saw the split made at
   * `atMs`. Keys written later belong to this shard, so they do not affect the estimate in
   * `memoryUse`.
   */
  #inherited:
    | { readonly atMs: number; readonly keys: number; readonly keyBytes: number }
    | undefined;

  constructor(
    machine: ShardMachine,
    group: RaftGroup,
    deps: { readonly onReclaimFailed?: (error: unknown) => void },
  ) {
    this.#machine = machine;
    this.#group = group;
    const { layout, nowMs } = machine;
    const isRecent = layout !== undefined && nowMs - layout.splitAtMs < RECLAIM.withinMs;
    const { deadBytes = 0, liveBytes = 0 } = (isRecent ? machine.stats() : undefined) ?? {};
    let hasGarbage = deadBytes > RECLAIM.deadShare * liveBytes;
    const reclaimIfTrimmed = (): void => {
      const now = machine.layout;
      if (now === undefined || hasGarbage === (now.trim !== undefined)) return;
      hasGarbage = !hasGarbage;
      if (hasGarbage) return;
      // A merge that is in progress would miss the latest removals, so this one follows it.
      const done = Promise.resolve(this.#reclaiming)
        .then(() => machine.reclaim())
        .catch((error: unknown) => {
          // No retry is needed, since the store's regular background merges will free the space.
          if (machine.refusal === undefined) deps.onReclaimFailed?.(error);
        })
        .finally(() => {
          if (this.#reclaiming === done) this.#reclaiming = undefined;
        });
      this.#reclaiming = done;
    };
    reclaimIfTrimmed();
    machine.onChange(reclaimIfTrimmed);
    this.#noteInherited();
    machine.onChange(() => this.#noteInherited());
    if (machine.isSealed) machine.clone().catch(() => undefined);
  }

  /** Reports `isTrimming` until the merge has freed the disk space, which postpones further splits. */
  get status(): Pick<ShardStatus, "isTrimming" | "splitProblem"> {
    return {
      ...(this.#reclaiming !== undefined && { isTrimming: true }),
      ...(this.problem !== undefined && { splitProblem: this.problem }),
    };
  }

  /**
   * Returns the store's statistics. During a trim, `foreignBytes` estimates the index memory still
   * used by keys that now belong to the other shard.
   */
  memoryUse(): (StoreStats & { readonly foreignBytes?: number }) | undefined {
    const stats = this.#machine.stats();
    const trim = this.#machine.layout?.trim;
    if (stats === undefined || trim === undefined || this.#inherited === undefined) return stats;
    // Assume that half of the keys belong to the other shard. Both shards are on this node, so an
    // overestimate for one is offset by an underestimate for the other.
    const { keys, keyBytes } = this.#inherited;
    const foreignBytes = Math.max(0, keys / 2 - trim.removed) * keyBytes;
    return { ...stats, foreignBytes: Math.min(stats.indexBytes, foreignBytes) };
  }

  #noteInherited(): void {
    const { trim, splitAtMs: atMs = 0 } = this.#machine.layout ?? {};
    if (trim === undefined || this.#inherited?.atMs === atMs) return;
    const stats = this.#machine.stats();
    if (stats === undefined) return;
    const keyBytes = stats.indexBytes / Math.max(1, stats.keys);
    this.#inherited = { atMs, keys: stats.keys + trim.removed, keyBytes };
  }

  get isCloning(): boolean {
    return this.#machine.isCloning;
  }

  /** Calls `listener` whenever the shard's range has narrowed. */
  onNarrowed(listener: () => void): void {
    let { generation } = this.#machine;
    this.#machine.onChange(() => {
      const before = generation;
      generation = this.#machine.generation;
      if (generation > before) listener();
    });
  }

  /**
   * Whether this replica has not yet applied `revision`, at which the shard is sealed and then cloned.
   */
  isBefore(revision: number): boolean {
    return this.#machine.revision < revision;
  }

  /** When the trim is due, by the shard's clock. It is Infinity if there is nothing to trim now. */
  get trimDueMs(): number {
    const { layout } = this.#machine;
    const isDue = layout?.trim !== undefined && layout.seal === undefined;
    return isDue ? layout.splitAtMs + TRIM_DELAY_MS : Infinity;
  }

  /** Resolves when this node has a durable clone of the state that was sealed at `revision`. */
  async cloned(revision: number, scope: RequestScope): Promise<void> {
    const machine = this.#machine;
    this.#group.expectCommits(scope.timeoutMs);
    const isReached = (): boolean => machine.revision >= revision || machine.refusal !== undefined;
    if (!isReached()) await machine.waitUntil(isReached, scope.timeoutMs, scope.signal);
    if (machine.refusal !== undefined) throw machine.refusal;
    if (machine.layout?.seal?.revision !== revision) {
      throw new KvError({ code: "TOO_STALE", message: "the replica is not paused for this split" });
    }
    await unlessCancelled(machine.clone(), scope, "not-applied");
  }
}
