/**
 * Decides when a restarted node has caught up, so that a rolling restart may stop the next one.
 * Once open, the gate stays open: a later failure elsewhere must not take this node out of a load
 * balancer.
 */

import { reasonOf } from "@titan/platform";
import { type MapShard, nodeOf, presentNodes } from "../../model/map/cluster-map.js";
import { BackgroundLoop } from "../../model/waiting.js";
import { hasQuorumKeyspaces } from "../balancer/quorum-gates.js";
import { metaVoterCount } from "../control/meta-reconciler.js";
import type { ClusterParts } from "./cluster.js";

const POLL_MS = 250;
const CALL = { timeoutMs: 2_000 };
/** After this time, problems caused by other nodes' failures no longer keep the gate closed. */
const MAX_BLOCKED_MS = 60_000;
/** The smallest meta group that survives a restart. */
const MIN_META_VOTERS = 3;

export class RolloutGate {
  /** What the node is waiting for; undefined once it has caught up. */
  pending: string | undefined = "the node is starting";
  /** Whether a majority has confirmed, since the start, that this node is an active member. */
  wasActive = false;
  readonly #cluster: ClusterParts;
  readonly #loop: BackgroundLoop<void>;
  readonly #currentShards = new Set<number>();
  readonly #peersWithoutHints = new Set<number>();
  #connectedAtMs: number | undefined;
  #fewestHints = { count: Infinity, atMs: 0 };
  #mostReports = 0;

  constructor(cluster: ClusterParts) {
    this.#cluster = cluster;
    const poll = async (): Promise<void> => {
      this.pending = await this.#check().catch((error: unknown) => {
        this.#connectedAtMs = undefined;
        return reasonOf(error);
      });
    };
    this.#loop = new BackgroundLoop(cluster.clock, poll, () =>
      this.pending === undefined ? undefined : POLL_MS,
    );
    this.#loop.runIn(0);
  }

  stop(): void {
    void this.#loop.stop();
  }

  async #check(): Promise<string | undefined> {
    const { self, map, meta, clock } = this.#cluster;
    await meta.refresh(CALL);
    if (nodeOf(map.current, self)?.state !== "active") return "the node is leaving the cluster";
    this.wasActive = true;
    this.#connectedAtMs ??= clock.monotonicMs();
    const isOverdue = clock.monotonicMs() - this.#connectedAtMs >= MAX_BLOCKED_MS;
    const { nodes, shards, replicationFactor } = map.current;
    const active = nodes.filter(({ state }) => state === "active").length;
    const voters = new Set(meta.voters);
    if (!voters.has(self) && voters.size < Math.min(MIN_META_VOTERS, metaVoterCount(active))) {
      return "the node has yet to become a voter of the meta group";
    }
    const wanted = Math.min(replicationFactor, active);
    const problems = await Promise.all(
      shards.map((shard) => this.#checkShard(shard, wanted, isOverdue)),
    );
    return problems.find((problem) => problem !== undefined) ?? this.#checkHints();
  }

  async #checkShard(
    { shard, replicas }: MapShard,
    wanted: number,
    isOverdue: boolean,
  ): Promise<string | undefined> {
    if (!replicas.includes(this.#cluster.self)) {
      if (replicas.length >= wanted) return undefined;
      return `shard ${shard} has ${replicas.length} of ${wanted} replicas`;
    }
    const replica = this.#cluster.replicas.replica(shard);
    if (replica?.hasState !== true) return `shard ${shard} is being opened or repaired`;
    if (this.#currentShards.has(shard)) return undefined;
    if (replica.leader === undefined) return isOverdue ? undefined : `shard ${shard} has no leader`;
    try {
      // This resolves once the replica has applied everything that was committed before the call.
      await replica.group.readIndex(CALL);
    } catch {
      return `shard ${shard} is behind its leader`;
    }
    this.#currentShards.add(shard);
    return undefined;
  }

  /**
   * Waits for peers to deliver their hints: the quorum writes that they kept while a replica was
   * unreachable. Peers report only their total number of hints, which stays above zero while
   * another node is down or full. So the wait also ends when the total stops falling.
   */
  async #checkHints(): Promise<string | undefined> {
    const { self, map, reports, quorum, clock } = this.#cluster;
    if (!hasQuorumKeyspaces(map.current)) return undefined;
    if (!quorum.store.isOpen) return "the store of quorum keyspaces is being opened";
    const all = await reports.all();
    const count = [...all.values()].reduce((sum, report) => sum + (report.quorum?.hints ?? 0), 0);
    const nowMs = clock.monotonicMs();
    // The total rises when a slow peer first reports its hints. That is not a stall, so restart the
    // timer.
    if (count < this.#fewestHints.count || all.size > this.#mostReports) {
      this.#fewestHints = { count, atMs: nowMs };
    }
    this.#mostReports = Math.max(this.#mostReports, all.size);
    if (nowMs - this.#fewestHints.atMs >= MAX_BLOCKED_MS) return undefined;
    for (const [node, report] of all) if (!report.quorum?.hints) this.#peersWithoutHints.add(node);
    const peer = presentNodes(map.current).find(
      ({ number }) => number !== self && !this.#peersWithoutHints.has(number),
    );
    return peer && `node ${peer.id} may have undelivered writes of quorum keyspaces`;
  }
}
