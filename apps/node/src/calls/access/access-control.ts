/** Assembles a node's access control. See docs/operate/access-control.md. */

import { backoffMs } from "@titan/platform";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import type { ClusterDialer } from "../../cluster/join/cluster-dialer.js";
import type { NodeDirectory } from "../../cluster/join/node-identity.js";
import type { AccessState } from "../../model/map/access-state.js";
import { exposedAddresses } from "../../model/settings/exposure.js";
import type { PlacedSettings } from "../../model/settings/settings.js";
import type { Calls, RequestContext, ServiceHandlers } from "../rpc/calls.js";
import { AccessAdmin } from "./access-admin.js";
import { createAccessService } from "./access-service.js";
import { Authorizer, type AuthorizerDeps } from "./authorizer.js";
import { CheckedCaller } from "./checked-caller.js";
import type { Identity } from "./policy.js";
import { readTokenFile } from "./token-file.js";

interface AccessControlDeps extends AuthorizerDeps {
  readonly directory: Pick<NodeDirectory, "readMap" | "writeMap">;
}

const BACKOFF = { baseMs: 250, maxMs: 30_000 };

export class AccessControl {
  readonly #deps: AccessControlDeps;
  readonly #authorizer: Authorizer;
  readonly #admin: AccessAdmin;
  readonly #adminToken: string | undefined;
  readonly #isExposed: boolean;
  #isStopped = false;
  #cancelRetry: (() => void) | undefined;

  private constructor(
    deps: AccessControlDeps,
    authorizer: Authorizer,
    adminToken: string | undefined,
    isExposed: boolean,
  ) {
    this.#deps = deps;
    this.#authorizer = authorizer;
    this.#admin = new AccessAdmin(authorizer, (map) => deps.directory.writeMap(map));
    this.#adminToken = adminToken;
    this.#isExposed = isExposed;
  }

  /** @throws NodeError `NODE_CONFIG_INVALID` for a token file that cannot be used */
  static async load(settings: PlacedSettings, deps: AccessControlDeps): Promise<AccessControl> {
    const rootToken = await readTokenFile("--root-token-file", settings.rootTokenFile);
    const joinToken = await readTokenFile("--join-token-file", settings.joinTokenFile);
    const savedMap = await deps.directory.readMap();
    const { accessMaxStaleness: maxStalenessMs, auditBounds } = settings;
    const authorizer = new Authorizer(deps, { rootToken, savedMap, maxStalenessMs, auditBounds });
    const isExposed = exposedAddresses(settings).length > 0;
    return new AccessControl(deps, authorizer, joinToken ?? rootToken, isExposed);
  }

  readonly callerOf = (context: RequestContext): CheckedCaller =>
    new CheckedCaller(this.#authorizer, context);

  identityOf(context: RequestContext): Identity | undefined {
    return new CheckedCaller(this.#authorizer, context).authenticate();
  }

  /** The caller's user, if it would be an administrator by these rules. */
  adminIn(rules: AccessState, context: RequestContext): string | undefined {
    const policy = this.#authorizer.policyOf(rules);
    const identity = new CheckedCaller(this.#authorizer, context).authenticate(policy);
    return identity?.rights().isAdmin === true ? identity.user : undefined;
  }

  service(calls: Calls): ServiceHandlers<"access"> {
    return createAccessService(this.#authorizer, this.#admin, calls);
  }

  /** The dialer for a node's first join, which needs a token where it has no certificate. */
  joining(dialer: ClusterDialer): ClusterDialer {
    const adminToken = this.#adminToken;
    if (adminToken === undefined || this.#authorizer.verifiesPeers) return dialer;
    return {
      ...dialer,
      join: (to, request, end) => dialer.join(to, { ...request, adminToken }, end),
    };
  }

  servePeers(parts: Pick<ClusterParts, "calls">): void {
    this.#admin.servePeers(parts);
  }

  open(cluster: ClusterParts): void {
    this.#authorizer.open(cluster);
    if (this.#authorizer.hasRootToken) this.#closeCluster(1);
  }

  /** The fields of GetStatus that `titan doctor` checks. */
  status() {
    const { mode, verifiesPeers } = this.#authorizer;
    return { accessMode: mode, exposed: this.#isExposed, verifiesPeers };
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRetry?.();
    this.#authorizer.stop();
  }

  /** A root token protects only this node, so the mode is switched on for the whole cluster. */
  #closeCluster(attempt: number): void {
    if (this.#authorizer.policy.state.mode !== undefined) return;
    const { clock, logger } = this.#deps;
    this.#admin.change({ kind: "set-mode", mode: "on", ifUnset: true }).catch((error: unknown) => {
      if (this.#isStopped) return;
      const retryMs = backoffMs(attempt, BACKOFF);
      if (retryMs === BACKOFF.maxMs) {
        logger.warn({ error }, "access control is still off on nodes without --root-token-file");
      }
      this.#cancelRetry = clock.schedule(retryMs, () => this.#closeCluster(attempt + 1));
    });
  }
}
