/** The running components that make a node a member of its cluster, and their shutdown. */

import { closeAfter } from "@titan/platform";
import type { RaftHost } from "@titan/raft";
import type { Logger } from "../../model/logger.js";
import { presentNodes } from "../../model/map/cluster-map.js";
import type { ClusterClock } from "../../model/time/cluster-clock.js";
import type { WallClocks } from "../../model/time/wall-clocks.js";
import type { QuorumRepair } from "../../quorum/repair/quorum-repair.js";
import type { Quorum } from "../../quorum/replication/quorum.js";
import type { Balancer } from "../balancer/balancer.js";
import type { FailureDetector } from "../control/gossip/failure-detector.js";
import type { KeyMemory } from "../control/key-memory.js";
import type { LeaderReporter } from "../control/leader-report.js";
import type { NodeCondition } from "../control/node-condition.js";
import type { TransactionReporter } from "../control/transaction-report.js";
import type { WorkerDeps } from "../control/worker-deps.js";
import type { Auditor } from "../integrity/auditor.js";
import type { PeerAddresses } from "../join/peer-addresses.js";
import type { MemoryGovernor } from "../limits/memory-governor.js";
import type { Quotas } from "../limits/quotas.js";

export interface ClusterParts extends Omit<WorkerDeps, "logger"> {
  readonly clusterClock: ClusterClock;
  readonly wallClocks: WallClocks;
  readonly detector: FailureDetector;
  readonly condition: NodeCondition;
  readonly keyMemory: KeyMemory;
  readonly memory: MemoryGovernor;
  readonly quotas: Quotas;
  readonly quorum: Quorum;
  readonly repair: QuorumRepair;
  readonly addresses: PeerAddresses;
  readonly balancer: Balancer;
  readonly leaders: LeaderReporter;
  readonly transactions: TransactionReporter;
  readonly auditor: Auditor;
  readonly host: RaftHost;
}

export interface Cluster extends ClusterParts {
  /** Stops the workers and hands over all leaderships, so that nobody waits for an election. */
  resign(timeoutMs: number): Promise<void>;
  /**
   * Finishes the peer calls in progress and asks peers to send no more, so that none is aborted.
   */
  drain(timeoutMs: number): Promise<void>;
  /** Ends the work, and closes the replicas and the host. Idempotent. */
  close(): Promise<void>;
}

interface Worker {
  /** Absent if the constructor starts the work. */
  start?(): void;
  stop(): void | Promise<void>;
}

/** A node's background workers. `stop` stops every worker that was started here. */
export class Workers {
  readonly #started: Worker[] = [];
  #stopped: Promise<unknown> | undefined;

  start<Started extends Worker>(worker: Started): Started {
    worker.start?.();
    this.#started.push(worker);
    return worker;
  }

  /** Stops all workers concurrently. It is safe to call this more than once. */
  stop(): Promise<unknown> {
    return (this.#stopped ??= Promise.all(this.#started.map(async (worker) => worker.stop())));
  }
}

export function runningCluster(parts: ClusterParts, workers: Workers, logger: Logger): Cluster {
  const { map, meta, calls, replicas, host } = parts;
  let closing: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    meta.close();
    // Do not await this yet: a worker may be blocked in a call that ends only when the host closes.
    const stopped = workers.stop();
    await replicas.close();
    await closeAfter(parts.quorum, () => host.close());
    await stopped;
  };
  return {
    ...parts,
    resign: async (timeoutMs) => {
      void workers.stop();
      if (presentNodes(map.current).length < 2 || (await host.resign(timeoutMs))) return;
      logger.warn({ timeoutMs }, "could not transfer the leadership of all groups");
    },
    drain: async (timeoutMs) => {
      const isDrained = await calls.drain(timeoutMs);
      if (!isDrained) logger.warn({ timeoutMs }, "requests from other nodes were aborted");
    },
    close: () => (closing ??= close()),
  };
}

/** Whether this node's replicas are open, and they and the meta group know their leaders. */
export function knowsLeaders({ replicas, meta }: ClusterParts): boolean {
  if (!meta.isFounded || meta.leader === undefined || !replicas.isSettled) return false;
  return replicas.replicas().every(({ leader, isForked }) => leader !== undefined || isForked);
}
