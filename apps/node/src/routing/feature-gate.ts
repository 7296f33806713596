/**
 * Keeps a command out of the shards' logs until every node of the cluster can apply it.
 *
 * The cluster's *feature level* is a number that identifies the formats that all its nodes support.
 */

import { KvError } from "../model/kv/kv-error.js";
import { featureLevelOf, howToRaiseLevel } from "../model/map/feature-level.js";
import { Deadline, type RequestScope } from "../model/request-scope.js";
import { type Timers, waitFor } from "../model/waiting.js";
import type { ClusterView } from "./shard-routes.js";

/** After an attempt to raise the level, no further attempt is made for this long. */
const RAISE_EVERY_MS = 3_000;

export class FeatureGate {
  readonly #view: ClusterView;
  readonly #clock: Timers;
  #raising: Promise<void> | undefined;
  #nextRaiseMs = -Infinity;

  constructor(view: ClusterView, clock: Timers) {
    this.#view = view;
    this.#clock = clock;
  }

  has(level: number): boolean {
    return featureLevelOf(this.#view.map) >= level;
  }

  /**
   * Tries to raise the feature level to `level`, for up to half of the call's time.
   * @returns a scope with the remaining time
   */
  async seek(level: number, scope: RequestScope): Promise<RequestScope> {
    if (this.has(level) || this.#clock.monotonicMs() < this.#nextRaiseMs) return scope;
    const deadline = new Deadline(this.#clock, scope);
    this.#raising ??= this.#view.raiseFeatureLevel().finally(() => {
      this.#raising = undefined;
      this.#nextRaiseMs = this.#clock.monotonicMs() + RAISE_EVERY_MS;
    });
    const raising = this.#raising;
    await waitFor(this.#clock, scope.timeoutMs / 2, scope.signal, (wake) => {
      raising.then(wake, wake);
    });
    return deadline.scope();
  }

  /** As {@link FeatureGate.seek}. @throws KvError `CLUSTER_STATE` if the level is not reached */
  async require(level: number, what: string, scope: RequestScope): Promise<RequestScope> {
    const left = await this.seek(level, scope);
    if (this.has(level)) return left;
    const { map, peers } = this.#view;
    const remedy = howToRaiseLevel(map, (node) => peers.isReachable(node));
    throw new KvError({
      code: "CLUSTER_STATE",
      message:
        `${what} needs feature level ${level}, and the cluster is at level ` +
        `${featureLevelOf(map)}: ${remedy}`,
    });
  }
}
