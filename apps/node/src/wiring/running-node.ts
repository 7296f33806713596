/** The handle of a started node: its addresses, its status and its shutdown. */

import { closeAfter } from "@titan/platform";
import type { GetStatusResponse } from "@titan/proto";
import type { Cluster } from "../cluster/admin/cluster.js";
import type { RolloutGate } from "../cluster/admin/rollout-gate.js";
import type { StoreFailure } from "../cluster/control/store-failure.js";
import type { ReservedPort } from "../cluster/join/reserved-port.js";
import type { Frontends } from "../frontends/open-frontends.js";
import type { Logger } from "../model/logger.js";
import type { NodeError } from "../model/node-error.js";
import type { Settings } from "../model/settings/settings.js";
import { keepProcessAlive } from "../model/waiting.js";
import type { Monitoring } from "../monitoring/monitoring.js";
import type { Router } from "../routing/router.js";
import type { ClientSide } from "./client-side.js";

export interface RunningNodeParts extends Frontends {
  readonly settings: Settings;
  readonly logger: Logger;
  readonly cluster: Cluster;
  readonly front: ClientSide;
  readonly failure: StoreFailure;
  readonly raftPort: ReservedPort;
  readonly monitoring: Monitoring | undefined;
  readonly gate?: RolloutGate | undefined;
  readonly tls?: { reload(): Promise<void> } | undefined;
  readonly left: Promise<"left">;
  readonly closeLog: () => Promise<void>;
}

/**
 * The longest wait for leadership transfers. They are quick unless the target is down or stopping
 * too.
 */
const MAX_RESIGN_MS = 1_000;

/** The longest wait for calls from other nodes to finish. They normally take milliseconds. */
const MAX_DRAIN_MS = 1_000;

export let partsOf: (node: RunningNode) => RunningNodeParts;
/** Stops a node as if its process had died, without notifying anyone. Never rejects. */
export let abandon: (node: RunningNode) => Promise<void>;

export class RunningNode {
  /** This gives the package's own tools access to the private parts. */
  static {
    partsOf = (node) => node.#parts;
    abandon = (node) => (node.#closing ??= node.#abandon());
  }

  /** `HOST:PORT` where clients connect, with the actual port. */
  readonly address: string;
  /** `HOST:PORT` where other nodes connect, with the actual port. */
  readonly raftAddress: string;
  /** `HOST:PORT` of /metrics, /livez and /readyz; undefined without `httpAddr`. */
  readonly httpAddress: string | undefined;
  /** `HOST:PORT` of the web console; undefined without `consoleAddr`. */
  readonly consoleAddress: string | undefined;
  /** `HOST:PORT` of the HTTP API; undefined without `apiAddr`. */
  readonly apiAddress: string | undefined;
  readonly nodeId: string;
  /**
   * Resolves when the disk has failed, or with `NODE_CLUSTER_REFUSED` when the data directory turns
   * out to be an outdated copy. The node then refuses every call, and should be closed and its
   * process ended. Never rejects.
   */
  readonly storeFailed: Promise<NodeError>;
  /**
   * Resolves when the node has left its cluster permanently, and should be closed. Never rejects.
   */
  readonly left: Promise<"left">;
  readonly #parts: RunningNodeParts;
  #closing: Promise<void> | undefined;

  /** @internal Use `startNode`. */
  constructor(parts: RunningNodeParts) {
    this.#parts = parts;
    this.address = parts.server.address;
    this.raftAddress = parts.raftPort.address;
    this.httpAddress = parts.monitoring?.httpAddress;
    this.consoleAddress = parts.webConsole?.address;
    this.apiAddress = parts.api?.address;
    this.nodeId = parts.self.id;
    this.storeFailed = parts.failure.happened;
    this.left = parts.left;
  }

  /**
   * @internal Gives code in this process direct access to the shards, bypassing gRPC and its
   *   limits.
   */
  get router(): Router {
    return this.#parts.front.router;
  }

  /** Returns the same status as ClusterService.GetStatus. */
  status(): Promise<GetStatusResponse> {
    return this.#parts.front.status.read();
  }

  /**
   * Stops gracefully: reports NOT_SERVING, hands over its leaderships, refuses new calls, waits for
   * running ones up to the shutdown timeout, then syncs and closes. The process stays alive until
   * that is done. Idempotent.
   * @throws what the log throws when it cannot be closed cleanly
   */
  close(): Promise<void> {
    this.#closing ??= keepProcessAlive(this.#close());
    return this.#closing;
  }

  async #abandon(): Promise<void> {
    const { cluster, front, health, closeLog } = this.#parts;
    front.stop();
    health.close();
    // This simulates a crash, so errors from the disk or the peers are ignored.
    const ignore = (): undefined => undefined;
    await Promise.all([front.close(0).catch(ignore), cluster.close().catch(ignore)]);
    await closeLog().catch(ignore);
  }

  async #close(): Promise<void> {
    const { cluster, front, health, server, api, settings, logger, closeLog } = this.#parts;
    const { clock } = cluster;
    const { shutdownTimeout } = settings;
    const cutMs = clock.monotonicMs() + shutdownTimeout;
    logger.info({}, "stopping: waiting for requests in flight");
    health.set("not-serving");
    health.close();
    // HTTP clients and proxies may not retry a refusal, so their connections are drained first,
    // while calls still succeed.
    await api?.drain(shutdownTimeout / 4);
    const resignMs = Math.max(MAX_RESIGN_MS, settings.electionTimeout);
    await cluster.resign(Math.min(resignMs, shutdownTimeout));
    front.stop();
    const isDrained = await front.close(Math.max(0, cutMs - clock.monotonicMs()));
    if (!isDrained) logger.warn({ timeoutMs: shutdownTimeout }, "requests in flight were aborted");
    await front.router.recovery.drain(Math.min(MAX_DRAIN_MS, shutdownTimeout));
    await cluster.drain(Math.min(MAX_DRAIN_MS, shutdownTimeout));
    await closeAfter({ close: closeLog }, () => cluster.close());
    const totals = { ...front.status.totals(), connections: server.connections.accepted };
    const { hasLostFiles } = this.#parts.failure;
    logger.info(
      totals,
      hasLostFiles ? "stopped; files are missing" : "stopped; all data is on disk",
    );
  }
}
