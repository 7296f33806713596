/**
 * Keeps this node's leases on snapshots. A snapshot reads a *cut*, the state of all shards at one
 * instant, through frozen *views* of the local replicas' stores. Snapshots of one cut share its views.
 * Since it is the views that retain memory and disk space, the limits count cuts, and allow many more
 * snapshots.
 */

import type { Clock } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import { snapshotLost } from "../../model/kv/snapshot-id.js";
import type { RequestScope } from "../../model/request-scope.js";
import { waitFor } from "../../model/waiting.js";
import type { ShardCut } from "../../shard/cut/cut-types.js";
import type { CutView } from "../../shard/cut/cut-view.js";
import { type EndReason, Leases } from "../cuts/leases.js";
import type { SnapshotLeaseAnswer, SnapshotLeaseCall } from "./snapshot-bodies.js";

export interface LeaseLimits {
  readonly cuts: number;
  readonly clientCuts: number;
  readonly maxAgeMs: number;
}

interface SnapshotLeasesDeps {
  readonly clock: Clock;
  readonly limits: LeaseLimits;
  readonly claim: (shard: ShardCut, scope: RequestScope, forBackup: boolean) => Promise<CutView>;
  /** Reports whether disk space is low. It never rejects. */
  readonly isDiskLow: () => Promise<boolean>;
}

interface LeasedCut {
  readonly id: string;
  readonly views: Map<number, CutView>;
  /**
   * The pending claims of views, keyed by shard. Each lasts until the replica has applied the cut's
   * mark, and never rejects.
   */
  readonly claims: Map<number, Promise<void>>;
  leases: number;
}

interface Lease {
  readonly cut: LeasedCut;
  readonly forBackup: boolean;
  /** The names of the limits that the lease counts against. */
  readonly pools: readonly string[];
}

export const LEASE_MS = 30_000;
const SNAPSHOTS_PER_CUT = 64;
const BACKUP_CUTS = 64;
const CLAIM_MS = 5_000;
/** The longest time that the answer waits for a lagging replica before it reports the others. */
const ANSWER_MS = 200;
const SWEEP_MS = 1_000;

const END_REASONS = {
  released: "it was released",
  expired: `it was not renewed for ${LEASE_MS / 1_000} s`,
  age: "it is older than --max-snapshot-age",
  disk: "it was ended to free disk space (less than twice --min-free-bytes is left)",
  memory: "it was ended to free memory (its old versions do not fit --max-key-memory)",
} as const;

export class SnapshotLeases {
  /** How many snapshots have ended on this node, for metrics. */
  readonly ends: Record<EndReason, number> = {
    released: 0,
    expired: 0,
    age: 0,
    disk: 0,
    memory: 0,
  };
  readonly #deps: SnapshotLeasesDeps;
  readonly #leases: Leases<Lease>;
  readonly #cuts = new Map<string, LeasedCut>();
  readonly #pools = new Map<string, Pool>();
  #cancelSweep: (() => void) | undefined;
  #isCheckingDisk = false;
  #isStopped = false;

  constructor(deps: SnapshotLeasesDeps) {
    this.#deps = deps;
    this.#leases = new Leases(deps.clock, LEASE_MS, (lease, reason) => this.#onEnd(lease, reason));
  }

  get size(): number {
    return this.#leases.size;
  }

  get oldestAgeMs(): number {
    return this.#leases.oldestAgeMs;
  }

  /**
   * Starts a lease, and claims its views. It may be repeated.
   * @throws KvError `QUOTA_EXCEEDED`, `NOT_SERVING`, or that the snapshot is lost
   */
  async acquire(call: SnapshotLeaseCall): Promise<SnapshotLeaseAnswer> {
    const { views, claims } = (this.#leases.get(nameOf(call.id)) ?? this.#start(call)).cut;
    if (claims.size > 0) {
      await waitFor(this.#deps.clock, ANSWER_MS, undefined, (wake) => {
        void Promise.all(claims.values()).then(wake);
      });
    }
    const open = [...views.values()].filter(({ isOpen }) => isOpen);
    const held = open.map(({ shard, revision }) => ({ shard, revision }));
    return { held, isPending: claims.size > 0 };
  }

  /** @throws KvError that the snapshot is lost */
  renew(id: Uint8Array): void {
    this.#leases.extend(nameOf(id), this.#find(id));
  }

  release(id: Uint8Array): void {
    this.#leases.end(nameOf(id), "released");
  }

  /** @throws KvError as {@link SnapshotLeases.views} */
  view(id: Uint8Array, shard: number): CutView {
    return this.views(id, [shard])[0] as CutView;
  }

  /** @throws KvError that the snapshot is lost here; `NOT_LEADER` while a replica catches up */
  views(id: Uint8Array, shards: readonly number[]): CutView[] {
    const { views, claims } = this.#find(id).cut;
    const missing = shards.filter((shard) => views.get(shard)?.isOpen !== true);
    if (missing.length === 0) return shards.map((shard) => views.get(shard) as CutView);
    const lost = missing.filter((shard) => !claims.has(shard));
    if (lost.length > 0) {
      const why = `the replicas of shard ${lost[0]} were moved or restarted, or had too many changes`;
      throw snapshotLost(why, lost);
    }
    throw new KvError({
      code: "NOT_LEADER",
      message: `the replica of shard ${missing[0]} has not reached the snapshot yet`,
      metadata: { leader: "", shards: missing.join() },
    });
  }

  freeMemory(ageMs: number): void {
    this.#leases.endFromAge(ageMs, "memory");
  }

  stop(): void {
    this.#isStopped = true;
    this.#leases.endFromAge(0, "released");
  }

  #find(id: Uint8Array): Lease {
    const name = nameOf(id);
    const lease = this.#leases.get(name);
    if (lease !== undefined) return lease;
    const reason = this.#isStopped ? undefined : this.#leases.endOf(name);
    throw snapshotLost(
      reason ? END_REASONS[reason] : "it has expired, or its nodes were restarted or replaced",
    );
  }

  #start({ id, owner, forBackup, source }: SnapshotLeaseCall): Lease {
    const { clock, limits } = this.#deps;
    if (this.#isStopped)
      throw new KvError({ code: "NOT_SERVING", message: "the node is stopping" });
    const name = nameOf(id);
    const reason = this.#leases.endOf(name);
    if (reason !== undefined) throw snapshotLost(END_REASONS[reason]);
    const cut =
      source.type === "snapshot" ? this.#find(source.id).cut : this.#cutOf(source.id, forBackup);
    const allowances: readonly Allowance[] = forBackup
      ? [["backups", BACKUP_CUTS, "for backups"]]
      : [
          [`client ${owner}`, limits.clientCuts, "for this client (--max-client-snapshots)"],
          ["clients", limits.cuts, "on a node (--max-snapshots)"],
        ];
    for (const allowance of allowances) this.#pools.get(allowance[0])?.check(cut, allowance);
    const pools = allowances.map(([pool]) => pool);
    for (const pool of pools) this.#pools.set(pool, (this.#pools.get(pool) ?? new Pool()).add(cut));
    const lease = this.#leases.extend(name, { cut, forBackup, pools });
    this.#cuts.set(cut.id, cut);
    cut.leases += 1;
    if (source.type === "cut")
      for (const shard of source.shards) this.#claim(cut, shard, forBackup);
    this.#cancelSweep ??= clock.schedule(SWEEP_MS, () => this.#sweep());
    return lease;
  }

  /**
   * Returns the shared state of a cut. Backups and clients have separate ones, because they see
   * different revisions for the cut's overlay (its committed but unfinished transactions).
   */
  #cutOf(cutId: string, forBackup: boolean): LeasedCut {
    const id = forBackup ? `backup ${cutId}` : cutId;
    return this.#cuts.get(id) ?? { id, views: new Map(), claims: new Map(), leases: 0 };
  }

  #claim(cut: LeasedCut, wanted: ShardCut, forBackup: boolean): void {
    const { shard } = wanted;
    if (cut.views.has(shard) || cut.claims.has(shard)) return;
    const keep = (view: CutView): void => {
      cut.claims.delete(shard);
      if (cut.leases > 0) cut.views.set(shard, view);
      else view.release();
    };
    // If the claim fails, the shard's other replicas serve the snapshot.
    const skip = (): void => void cut.claims.delete(shard);
    cut.claims.set(
      shard,
      this.#deps.claim(wanted, { timeoutMs: CLAIM_MS }, forBackup).then(keep, skip),
    );
  }

  #sweep(): void {
    const { clock, limits } = this.#deps;
    this.#cancelSweep = clock.schedule(SWEEP_MS, () => this.#sweep());
    this.#leases.endFromAge(limits.maxAgeMs, "age", ({ forBackup }) => forBackup);
    if (this.oldestAgeMs >= LEASE_MS && !this.#isCheckingDisk) void this.#freeDisk();
  }

  /**
   * Ends old snapshots if the disk is low, since their views retain files that merges have replaced.
   */
  async #freeDisk(): Promise<void> {
    this.#isCheckingDisk = true;
    const isLow = await this.#deps.isDiskLow();
    this.#isCheckingDisk = false;
    if (isLow) this.#leases.endFromAge(LEASE_MS, "disk");
  }

  #onEnd({ cut, pools }: Lease, reason: EndReason): void {
    this.ends[reason] += 1;
    for (const pool of pools) {
      if (this.#pools.get(pool)?.remove(cut) === 0) this.#pools.delete(pool);
    }
    cut.leases -= 1;
    if (cut.leases > 0) return;
    this.#cuts.delete(cut.id);
    for (const view of cut.views.values()) view.release();
    if (this.#leases.size > 0) return;
    this.#cancelSweep?.();
    this.#cancelSweep = undefined;
  }
}

type Allowance = readonly [pool: string, cuts: number, where: string];

/** The snapshots that count against one allowance. */
class Pool {
  readonly #leasesByCut = new Map<LeasedCut, number>();
  #leases = 0;

  /** @throws KvError `QUOTA_EXCEEDED` if there is no room for another snapshot of `cut` */
  check(cut: LeasedCut, [, limit, where]: Allowance): void {
    const hasCut = this.#leasesByCut.has(cut) || this.#leasesByCut.size < limit;
    if (hasCut && this.#leases < limit * SNAPSHOTS_PER_CUT) return;
    throw new KvError({
      code: "QUOTA_EXCEEDED",
      message:
        `too many snapshots are open ${where}: release those that are no longer read; ` +
        `abandoned ones end within ${LEASE_MS / 1_000} s`,
      metadata: { snapshot: "limit", limit: String(limit) },
    });
  }

  add(cut: LeasedCut): this {
    this.#leasesByCut.set(cut, (this.#leasesByCut.get(cut) ?? 0) + 1);
    this.#leases += 1;
    return this;
  }

  /** @returns how many snapshots are left */
  remove(cut: LeasedCut): number {
    const left = (this.#leasesByCut.get(cut) ?? 0) - 1;
    if (left > 0) this.#leasesByCut.set(cut, left);
    else this.#leasesByCut.delete(cut);
    this.#leases -= 1;
    return this.#leases;
  }
}

function nameOf(id: Uint8Array): string {
  return Buffer.from(id).toString("latin1");
}
