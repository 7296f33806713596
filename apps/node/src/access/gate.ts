/**
 * What a node needs to judge calls: the current rules, whether it may still trust them, and the
 * running streams, which are judged again when the rules change or time passes.
 */
import type { Clock } from "@titan/bitcask";
import type { ClusterParts } from "../cluster/cluster.js";
import { type AccessMode, NO_ACCESS_STATE } from "../cluster/map/access-state.js";
import type { ClusterMap } from "../cluster/map/cluster-map.js";
import { KvError, starting } from "../kv/kv-error.js";
import type { Logger } from "../logger.js";
import { loggerOf } from "../monitoring/log-levels.js";
import type { NodeTls } from "../tls/node-tls.js";
import { AuditLog } from "./audit-log.js";
import { MapLease } from "./map-lease.js";
import { type Identity, Policy } from "./policy.js";
import { hashToken } from "./tokens.js";

export interface GateDeps {
  readonly clock: Pick<Clock, "schedule">;
  readonly logger: Logger;
  readonly tls: Pick<NodeTls, "mode" | "clientCertificateOf" | "grpcConnections"> | undefined;
}

export interface GateOptions {
  readonly rootToken: string | undefined;
  readonly maxStalenessMs: number;
  /** The map of the node's last run. */
  readonly savedMap: ClusterMap | undefined;
}

const TICK_MS = 1_000;
const CONFIRM = { timeoutMs: 2_000 };
/** Calls that wait for the rules to be confirmed. */
const MAX_WAITING = 16_384;
/** With more waiting than this, a call is denied without looking for newer rules first. */
const MAX_WAITING_DENIED = 256;

export class Gate {
  readonly audit: AuditLog;
  readonly tls: GateDeps["tls"];
  readonly #clock: Pick<Clock, "schedule">;
  readonly #rootTokenHash: string | undefined;
  readonly #maxStalenessMs: number;
  /** Bounded by the limits on scans and watches. */
  readonly #streams = new Set<() => void>();
  #policy: Policy;
  #cluster: ClusterParts | undefined;
  #lease: MapLease | undefined;
  #waiting = 0;
  #cancelTick: (() => void) | undefined;
  #isStopped = false;

  constructor({ clock, logger, tls }: GateDeps, options: GateOptions) {
    const { rootToken, savedMap, maxStalenessMs } = options;
    this.audit = new AuditLog(loggerOf(logger, "audit"), clock);
    this.tls = tls;
    this.#clock = clock;
    this.#maxStalenessMs = maxStalenessMs;
    this.#rootTokenHash = rootToken === undefined ? undefined : hashToken(rootToken);
    this.#policy = new Policy(savedMap?.access ?? NO_ACCESS_STATE, this.#rootTokenHash);
  }

  get policy(): Policy {
    return this.#policy;
  }

  /** Whether other nodes must show a node's certificate. */
  get verifiesPeers(): boolean {
    return this.tls?.mode === "require";
  }

  get hasRootToken(): boolean {
    return this.#rootTokenHash !== undefined;
  }

  get mode(): AccessMode {
    return this.#policy.state.mode ?? (this.hasRootToken ? "on" : "off");
  }

  /** Whether the rules were confirmed recently enough to let somebody in. */
  get isCurrent(): boolean {
    return this.#lease?.isValid === true;
  }

  get isCrowded(): boolean {
    return this.#waiting >= MAX_WAITING_DENIED;
  }

  /** @throws KvError `NOT_SERVING` before {@link Gate.open} */
  get cluster(): ClusterParts {
    if (this.#cluster === undefined) throw starting();
    return this.#cluster;
  }

  open(cluster: ClusterParts): void {
    const { map, meta, clusterClock } = cluster;
    this.#cluster = cluster;
    this.#lease = new MapLease(
      { refresh: () => meta.refresh(CONFIRM), steadyMs: () => clusterClock.steadyMs() },
      this.#maxStalenessMs,
    );
    const follow = ({ access = NO_ACCESS_STATE }: ClusterMap): void => {
      if (access !== this.#policy.state) this.#policy = new Policy(access, this.#rootTokenHash);
      this.#tick();
    };
    map.onChange(follow);
    follow(map.current);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTick?.();
    this.audit.flush();
  }

  hasExpired({ expiresAtMs }: Identity): boolean {
    return expiresAtMs !== undefined && expiresAtMs <= this.cluster.clusterClock.nowMs();
  }

  isAdminToken(token: string): boolean {
    const identity = this.#policy.byTokenHash(hashToken(token));
    return identity !== undefined && !this.hasExpired(identity) && identity.rights().isAdmin;
  }

  /**
   * Waits until the rules are confirmed; see {@link MapLease} for the two ways.
   * @throws KvError `NOT_SERVING` or `OVERLOADED`, on which clients try another node
   */
  async confirm(how: "renew" | "catchUp"): Promise<void> {
    if (this.#lease === undefined) throw starting();
    if (this.#waiting >= MAX_WAITING) {
      const message = `${MAX_WAITING} calls wait for the access rules already; nothing was done`;
      throw new KvError({ code: "OVERLOADED", message });
    }
    this.#waiting += 1;
    const isConfirmed = await this.#lease[how]();
    this.#waiting -= 1;
    if (isConfirmed && this.isCurrent) return;
    const message =
      "this node reaches no majority, so it cannot confirm who may do what: ask another node, " +
      "or use the token of its --root-token-file";
    throw new KvError({ code: "NOT_SERVING", message });
  }

  /** Calls `judge` whenever a stream may have lost its permission. @returns what ends that */
  supervise(judge: () => void): () => void {
    this.#streams.add(judge);
    return () => this.#streams.delete(judge);
  }

  #tick(): void {
    this.#cancelTick?.();
    if (this.mode !== "on" || this.#isStopped) return;
    const delayMs = Math.min(TICK_MS, this.#maxStalenessMs / 4);
    this.#cancelTick = this.#clock.schedule(delayMs, () => this.#tick());
    void this.#lease?.renew();
    for (const judge of this.#streams) judge();
  }
}
