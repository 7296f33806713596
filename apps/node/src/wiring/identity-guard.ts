/**
 * Takes a running node out of service if its data directory turns out to be an outdated copy. Copies
 * are detected by a *claim*: a token that the node stores in its directory and in the cluster map,
 * and replaces when it restarts.
 */

import type { Clock, Random } from "@titan/platform";
import type { Cluster } from "../cluster/admin/cluster.js";
import type { StoreFailure } from "../cluster/control/store-failure.js";
import { IdentityClaim, type StoredClaim } from "../cluster/join/identity-claim.js";
import type { NodeDirectory } from "../cluster/join/node-identity.js";
import type { Logger } from "../model/logger.js";
import { presentNodes } from "../model/map/cluster-map.js";
import type { Self } from "../model/map/genesis.js";
import type { NodeError } from "../model/node-error.js";

interface IdentityGuardDeps {
  readonly self: Self;
  readonly directory: NodeDirectory;
  readonly failure: StoreFailure;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class IdentityGuard {
  readonly #deps: IdentityGuardDeps;
  #running: { readonly cluster: Cluster; readonly claim: IdentityClaim } | undefined;

  constructor(deps: IdentityGuardDeps) {
    this.#deps = deps;
  }

  /** Whether the cluster can tell this directory from the copies that were made before the start. */
  get isSettled(): boolean {
    return this.#running?.claim.isPending === false && !this.#deps.failure.hasFailed;
  }

  start(cluster: Cluster, holding: StoredClaim): void {
    const { self, map, meta } = cluster;
    const onSuperseded = (refusal: NodeError): void => this.#withdraw(cluster, refusal);
    const claim = new IdentityClaim({ ...this.#deps, self, map, meta, onSuperseded }, holding);
    this.#running = { cluster, claim };
  }

  /** Stops the guard. Call it after the last write to the log. It never rejects. */
  async close(): Promise<void> {
    const { directory, failure } = this.#deps;
    if (this.#running === undefined) return;
    const { cluster, claim } = this.#running;
    claim.stop();
    if (failure.hasFailed || presentNodes(cluster.map.current).length === 1) return;
    // Without this marker file, a later start at another address assumes that the node has crashed.
    await directory.mark("stopped").catch(() => undefined);
  }

  #withdraw({ calls }: Cluster, refusal: NodeError): void {
    this.#deps.failure.withdraw(refusal);
    // Otherwise this node's connections would displace the real member's until this node closes.
    calls.transport.close().catch(() => undefined);
  }
}
