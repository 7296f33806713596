/**
 * Holds the state for authorizing calls: the current rules, whether they are recent enough to
 * trust, and the running streams, which are checked again when the rules change or time passes.
 *
 * The rules are the users and roles in the cluster map. A node trusts its copy of the map only for a
 * limited time (a lease) after the meta group, the Raft group that stores the map, has confirmed it.
 */
import type { Clock } from "@titan/platform";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import type { Founding } from "../../cluster/join/founding.js";
import { KvError, started } from "../../model/kv/kv-error.js";
import { type Logger, loggerOf } from "../../model/logger.js";
import {
  type AccessMode,
  type AccessState,
  NO_ACCESS_STATE,
} from "../../model/map/access-state.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import { AuditLog } from "./audit-log.js";
import { hashToken, type Identity, Policy } from "./policy.js";

export interface AuthorizerDeps {
  readonly clock: Pick<Clock, "schedule">;
  readonly logger: Logger;
  readonly tls: Pick<NodeTls, "mode" | "clientCertificateOf" | "grpcConnections"> | undefined;
  readonly founding: Pick<Founding, "refusal">;
}

interface AuthorizerOptions {
  readonly rootToken: string | undefined;
  readonly maxStalenessMs: number;
  readonly auditBounds: boolean;
  /** The cluster map that the node saved before it was last stopped. */
  readonly savedMap: ClusterMap | undefined;
}

const TICK_MS = 1_000;
const CONFIRM = { timeoutMs: 2_000 };
/** The most calls that may wait for the rules to be confirmed. */
const MAX_WAITING = 16_384;
/** With more waiting than this, a call is denied without looking for newer rules first. */
const MAX_WAITING_DENIED = 256;

export class Authorizer {
  readonly audit: AuditLog;
  readonly tls: AuthorizerDeps["tls"];
  readonly #clock: Pick<Clock, "schedule">;
  readonly #founding: AuthorizerDeps["founding"];
  readonly #hasSavedMap: boolean;
  readonly #rootTokenHash: string | undefined;
  readonly #maxStalenessMs: number;
  /**
   * The callbacks that recheck the running streams. The limits on scans and watches bound their
   * number.
   */
  readonly #streams = new Set<() => void>();
  #policy: Policy;
  #cluster: ClusterParts | undefined;
  #lease: MapLease | undefined;
  #savedRuleKeyspaces: ReadonlySet<string> = new Set();
  #waiting = 0;
  #cancelTick: (() => void) | undefined;
  #isStopped = false;

  constructor({ clock, logger, tls, founding }: AuthorizerDeps, options: AuthorizerOptions) {
    const { rootToken, savedMap, maxStalenessMs } = options;
    const isToken = (text: string): boolean =>
      this.#policy.byTokenHash(hashToken(text)) !== undefined;
    this.audit = new AuditLog(loggerOf(logger, "audit"), clock, isToken, options.auditBounds);
    this.tls = tls;
    this.#clock = clock;
    this.#founding = founding;
    this.#hasSavedMap = savedMap !== undefined;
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

  /** Whether the node has never belonged to a cluster, and so has no rules but its root token. */
  get isEmpty(): boolean {
    return this.#cluster === undefined && !this.#hasSavedMap;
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

  /** @throws KvError `NOT_SERVING` before {@link Authorizer.open} */
  get cluster(): ClusterParts {
    return started(this.#cluster);
  }

  open(cluster: ClusterParts): void {
    const { map } = cluster;
    this.#cluster = cluster;
    this.#lease = new MapLease(cluster, this.#maxStalenessMs);
    const follow = ({ access = NO_ACCESS_STATE, keyspaces }: ClusterMap): void => {
      const accepting = keyspaces.filter(({ quorum }) => quorum?.savedRules === true);
      this.#savedRuleKeyspaces = new Set(accepting.map(({ name }) => name));
      if (access !== this.#policy.state) this.#policy = this.policyOf(access);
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

  policyOf(state: AccessState): Policy {
    return new Policy(state, this.#rootTokenHash);
  }

  hasExpired({ expiresAtMs }: Identity): boolean {
    return expiresAtMs !== undefined && expiresAtMs <= this.cluster.clusterClock.nowMs();
  }

  /**
   * Whether a call on this keyspace may use access rules that a majority has not confirmed
   * recently. A token with an expiry is refused while the cluster's time is unknown.
   */
  acceptsSavedRules(keyspace: string, { expiresAtMs }: Identity): boolean {
    if (!this.#savedRuleKeyspaces.has(keyspace)) return false;
    return expiresAtMs === undefined || !this.cluster.clusterClock.isGuess;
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
    if (this.#lease === undefined) throw this.#founding.refusal();
    if (this.#waiting >= MAX_WAITING) {
      const message = `${MAX_WAITING} calls are already waiting for the access rules; the request was not applied`;
      throw new KvError({ code: "OVERLOADED", message });
    }
    this.#waiting += 1;
    const isConfirmed = await this.#lease[how]();
    this.#waiting -= 1;
    if (isConfirmed && this.isCurrent) return;
    const message =
      "this node cannot reach a majority to verify permissions: try another node, " +
      "or use the token of its --root-token-file";
    throw new KvError({ code: "NOT_SERVING", message });
  }

  /**
   * Calls `recheck` whenever a stream may have lost its permission.
   * @returns a function that unsubscribes
   */
  supervise(recheck: () => void): () => void {
    this.#streams.add(recheck);
    return () => this.#streams.delete(recheck);
  }

  #tick(): void {
    this.#cancelTick?.();
    if (this.mode !== "on" || this.#isStopped) return;
    const delayMs = Math.min(TICK_MS, this.#maxStalenessMs / 4);
    this.#cancelTick = this.#clock.schedule(delayMs, () => this.#tick());
    void this.#lease?.renew();
    for (const recheck of this.#streams) recheck();
  }
}

/** How recently a majority of the meta group has confirmed that this node's map is current. */
class MapLease {
  readonly #cluster: ClusterParts;
  readonly #durationMs: number;
  #endMs = -Infinity;
  #round: Promise<boolean> | undefined;

  constructor(cluster: ClusterParts, durationMs: number) {
    this.#cluster = cluster;
    this.#durationMs = durationMs;
  }

  get isValid(): boolean {
    return this.#cluster.clusterClock.steadyMs() < this.#endMs;
  }

  /** Joins the round in progress, or starts one. @returns whether it succeeded */
  renew(): Promise<boolean> {
    this.#round ??= this.#ask().finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  /** Like {@link MapLease.renew}, but waits for a confirmation that starts after this call. */
  async catchUp(): Promise<boolean> {
    return (await this.#round) !== false && this.renew();
  }

  async #ask(): Promise<boolean> {
    // The lease counts from the request, since the response may have been delayed.
    const askedMs = this.#cluster.clusterClock.steadyMs();
    try {
      await this.#cluster.meta.refresh(CONFIRM);
    } catch {
      return false;
    }
    this.#endMs = askedMs + this.#durationMs;
    return true;
  }
}
