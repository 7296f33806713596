/** A node's part in its cluster, open. */
import type { RaftHost } from "@titan/raft";
import type { Balancer } from "../balancer/balancer.js";
import type { Auditor } from "../integrity/auditor.js";
import type { Quotas } from "../limits/quotas.js";
import type { Logger } from "../logger.js";
import type { PeerNetwork } from "../peer/peer-network.js";
import type { PeerAddresses } from "./join/peer-addresses.js";
import type { KeyMemory } from "./key-memory.js";
import type { MapView } from "./map/map-source.js";
import type { MetaGroup } from "./meta/meta-group.js";
import type { NodeReports } from "./node-reports.js";
import type { ReplicaReconciler } from "./replica-reconciler.js";
import type { ClusterClock } from "./time/cluster-clock.js";
import type { WallClocks } from "./time/wall-clocks.js";

export interface ClusterParts {
  /** Number of this node. */
  readonly self: number;
  readonly map: MapView;
  /** Changes of the map. */
  readonly meta: MetaGroup;
  /** The replicas that this node keeps. */
  readonly replicas: ReplicaReconciler;
  /** How the nodes are. */
  readonly reports: NodeReports;
  readonly clusterClock: ClusterClock;
  readonly wallClocks: WallClocks;
  readonly keyMemory: KeyMemory;
  readonly quotas: Quotas;
  /** Where the peers are. */
  readonly addresses: PeerAddresses;
  readonly calls: PeerNetwork;
  readonly balancer: Balancer;
  readonly auditor: Auditor;
  readonly host: RaftHost;
}

/** Works by itself until it is stopped. */
export interface Stoppable {
  stop(): void | Promise<void>;
}

export class Cluster implements ClusterParts {
  readonly self: number;
  readonly map: MapView;
  readonly meta: MetaGroup;
  readonly replicas: ReplicaReconciler;
  readonly reports: NodeReports;
  readonly clusterClock: ClusterClock;
  readonly wallClocks: WallClocks;
  readonly keyMemory: KeyMemory;
  readonly quotas: Quotas;
  readonly addresses: PeerAddresses;
  readonly calls: PeerNetwork;
  readonly host: RaftHost;
  readonly balancer: Balancer;
  readonly auditor: Auditor;
  readonly #workers: readonly Stoppable[];
  readonly #logger: Logger;
  #workEnded: Promise<unknown> | undefined;
  #closing: Promise<void> | undefined;

  constructor(parts: ClusterParts, workers: readonly Stoppable[], logger: Logger) {
    this.self = parts.self;
    this.map = parts.map;
    this.meta = parts.meta;
    this.replicas = parts.replicas;
    this.reports = parts.reports;
    this.clusterClock = parts.clusterClock;
    this.wallClocks = parts.wallClocks;
    this.quotas = parts.quotas;
    this.keyMemory = parts.keyMemory;
    this.addresses = parts.addresses;
    this.calls = parts.calls;
    this.host = parts.host;
    this.balancer = parts.balancer;
    this.auditor = parts.auditor;
    this.#workers = workers;
    this.#logger = logger;
  }

  /** Begins nothing any more, and hands over all leaderships, so that nobody waits for an election. */
  async resign(timeoutMs: number): Promise<void> {
    void this.#endWork();
    // Alone there is nobody to hand over to.
    if (this.map.current.nodes.filter(({ state }) => state !== "left").length < 2) return;
    const hasHandedOver = await this.host.resign(timeoutMs);
    if (!hasHandedOver) this.#logger.warn({ timeoutMs }, "not all leaderships were handed over");
  }

  /** Answers what other nodes have asked, and has them ask no more, so that none of their calls is cut off. */
  async drain(timeoutMs: number): Promise<void> {
    const isDrained = await this.calls.drain(timeoutMs);
    if (!isDrained) this.#logger.warn({ timeoutMs }, "calls of other nodes were cut off");
  }

  /** Ends the work, closes replicas and host. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.meta.close();
    // What they wait for may never come any more; the host's end is an answer, too.
    const workEnded = this.#endWork();
    await this.replicas.close();
    await this.host.close();
    await workEnded;
  }

  /** Resolves when no worker has anything under way. */
  #endWork(): Promise<unknown> {
    this.#workEnded ??= Promise.all(this.#workers.map(async (worker) => worker.stop()));
    return this.#workEnded;
  }
}
