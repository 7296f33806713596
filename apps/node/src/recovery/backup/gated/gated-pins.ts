/**
 * The older way to pin a backup, for earlier clients, clusters below feature level 8 and full disks.
 * It keeps transactions whole, but a backup may hold a write and miss an earlier one on another shard.
 */

import type { PinShardsRequest, RenewPinsRequest, ShardPin, ShardToPin } from "@titan/proto";
import { KvError } from "../../../model/kv/kv-error.js";
import { FEATURE_LEVELS, featureLevelOf } from "../../../model/map/feature-level.js";
import { layoutOf, type ShardLayout } from "../../../model/map/shard-layout.js";
import type { Deadline, RequestScope } from "../../../model/request-scope.js";
import { waitFor } from "../../../model/waiting.js";
import type { RoutingDeps } from "../../../routing/attempts.js";
import {
  checkCount,
  needsMerging,
  pinFailure,
  pinOn,
  rankHolders,
  reachableHolders,
  shardsChanged,
} from "../pin-calls.js";
import { BackupGates, type LastCommits } from "./backup-gates.js";

/** How long transactions wait for the slower replicas of a shard to be pinned. */
const SPARE_MS = 250;

export class GatedPins {
  readonly #deps: RoutingDeps;
  readonly #gates: BackupGates;

  constructor(deps: RoutingDeps) {
    this.#deps = deps;
    this.#gates = new BackupGates(deps);
  }

  async pin(
    shards: readonly number[],
    request: PinShardsRequest,
    deadline: Deadline,
    areDisksFull: () => Promise<boolean>,
  ): Promise<ShardPin[]> {
    const { map } = this.#deps.view;
    const layout = layoutOf(map);
    const pinAt = (cut: LastCommits): Promise<ShardPin[]> => {
      const shardCount = cut.length || (request.shardCount ?? layout.count);
      const wanted = request.allShards === true && cut.length > 0 ? [...cut.keys()] : shards;
      if (wanted.some((shard) => shard >= shardCount)) throw shardsChanged();
      if (cut.length > 0) checkCount(this.#deps.view, request, shardCount);
      return Promise.all(
        wanted.map((shard) =>
          this.#pinCurrent({ shard, lastCommit: cut[shard], shardCount }, request, deadline.leftMs),
        ),
      );
    };
    if (!this.#hasTransactions || shards.length < layout.count) {
      const cut = await this.#findCut(request.backupId, deadline.scope());
      // Only its first call names all shards that the client knows.
      const isFirst = cut.length === 0 && isWholeLayout(shards, layout) && needsMerging(request);
      if (!isFirst || shards.length === layout.count) return pinAt(cut);
      return pinAt(await this.#takeCut(layout, shards.length, request, deadline.scope()));
    }
    const canProbe = featureLevelOf(map) >= FEATURE_LEVELS.fullDiskBackups;
    if (canProbe && request.allowUnrecorded === true && (await areDisksFull())) {
      const probe = (shard: number, { timeoutMs }: RequestScope) =>
        this.#pinCurrent({ shard, probe: true }, request, timeoutMs);
      const cut = await this.#gates.observe(layout, probe, deadline.scope());
      if (cut !== undefined) return (await pinAt(cut)).map((pin) => ({ ...pin, unrecorded: true }));
    }
    return pinAt(await this.#takeCut(layout, layout.count, request, deadline.scope()));
  }

  /** Selects the held pins that a gated or stale backup may read. */
  async usable(all: ShardPin[], request: RenewPinsRequest, timeoutMs: number): Promise<ShardPin[]> {
    const { foundingCount } = layoutOf(this.#deps.view.map);
    // A client has to ask for the newest child again, and so shows that it knows all shards.
    const pins = all.filter(
      ({ shard, shardCount }) => shard < foundingCount || shard + 1 !== shardCount,
    );
    if (pins.every(({ stale }) => stale === true)) return pins;
    // An attempt that failed may have left pins of another cut.
    const cut = await this.#findCut(request.backupId, { timeoutMs: timeoutMs / 2 });
    return pins.filter(
      ({ shard, lastCommit = 0, shardCount = cut.length }) =>
        lastCommit === (cut[shard] ?? 0) && (cut.length === 0 || shardCount === cut.length),
    );
  }

  get #hasTransactions(): boolean {
    return featureLevelOf(this.#deps.view.map) >= FEATURE_LEVELS.transactions;
  }

  /** The empty cut admits only snapshots without any cross-shard transaction. */
  async #findCut(backupId: string, scope: RequestScope): Promise<LastCommits> {
    return this.#hasTransactions ? this.#gates.find(backupId, scope) : [];
  }

  /** Pins every reachable replica, since a lost pin cannot be taken again after the next commit. */
  async #takeCut(
    layout: ShardLayout,
    shardCount: number,
    request: PinShardsRequest,
    scope: RequestScope,
  ): Promise<LastCommits> {
    const started: Promise<ShardPin>[] = [];
    const pinReplicas = async (wanted: ShardToPin, left: RequestScope): Promise<void> => {
      const pins = reachableHolders(this.#deps.view, wanted.shard).map((node) =>
        pinOn(this.#deps.view, node, wanted, request, left),
      );
      started.push(...pins);
      await Promise.any(pins).catch(({ errors }: AggregateError) => {
        throw pinFailure(wanted.shard, errors);
      });
      await waitFor(this.#deps.clock, SPARE_MS, left.signal, (wake) => {
        void Promise.allSettled(pins).then(wake);
      });
    };
    const pinAll = async (cut: LastCommits, left: RequestScope): Promise<void> => {
      const wanted = cut.map((lastCommit, shard) => ({
        shard,
        lastCommit,
        shardCount: cut.length,
      }));
      await Promise.all(wanted.map((one) => pinReplicas(one, left)));
    };
    try {
      return await this.#gates.take(request.backupId, { layout, shardCount }, pinAll, scope);
    } finally {
      // A pin that arrived after the backup's release would stay until its lease ends.
      await Promise.allSettled(started);
    }
  }

  /** Any replica will do, because it first catches up with what its leader has committed. */
  async #pinCurrent(wanted: ShardToPin, request: PinShardsRequest, timeoutMs: number) {
    const nodes = rankHolders(this.#deps.view, wanted.shard, request.avoidNode);
    const scope = { timeoutMs: timeoutMs / (nodes.length + 1) };
    const errors: KvError[] = [];
    for (const node of nodes) {
      try {
        return await pinOn(this.#deps.view, node, wanted, request, scope);
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        errors.push(error);
      }
    }
    throw pinFailure(wanted.shard, errors);
  }
}

/** Whether these distinct shards were all shards at some time. */
function isWholeLayout(shards: readonly number[], { foundingCount }: ShardLayout): boolean {
  return shards.length >= foundingCount && shards.every((shard) => shard < shards.length);
}
