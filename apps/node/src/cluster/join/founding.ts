/**
 * What an empty node shares between its calls and its search for a cluster (`first-map.ts`): whether
 * it would create one, with whom, and whether `titan init` is asking for that.
 *
 * A request lasts only as long as its call, and is never stored. A node that loses its disk later
 * therefore waits for another.
 */

import type { Clock } from "@titan/platform";
import type { MissingNode } from "@titan/proto";
import { KvError, starting } from "../../model/kv/kv-error.js";
import type { StaticPeer } from "../../model/settings/value-types.js";
import { sharedController, waitFor } from "../../model/waiting.js";

/** How long one call of `titan init` counts as a request. The command calls again at once. */
const REQUEST_MS = 1_000;

export const IS_EMPTY = "this node is empty: run titan init for a new cluster, or mount its data";

export class Founding {
  /** Whether the node creates a cluster without `titan init`. */
  readonly isAutomatic: boolean;
  /** All founders need the same value, since shards are never merged. */
  readonly shards: number | "auto";
  /**
   * The initial members of the cluster that this node would create, including itself. Empty if it
   * only joins one, or has found one.
   */
  founders: readonly StaticPeer[] = [];
  /** Whether the node tells the other founders that it is ready. */
  isOffering = false;
  /** The nodes that it is waiting for. */
  missing: readonly MissingNode[] = [];
  readonly #clock: Clock;
  readonly #ended = sharedController();
  #requests = 0;

  constructor(isAutomatic: boolean, shards: number | "auto", clock: Clock) {
    this.shards = shards;
    this.isAutomatic = isAutomatic;
    this.#clock = clock;
  }

  get isRequested(): boolean {
    return this.#requests > 0;
  }

  get needsInit(): boolean {
    return this.founders.length > 0 && !this.isAutomatic;
  }

  /** Asks for a new cluster for a short time. Resolves earlier if the node has found one. */
  async request(): Promise<void> {
    if (this.founders.length === 0) return;
    this.#requests += 1;
    await waitFor(this.#clock, REQUEST_MS, this.#ended.signal);
    this.#requests -= 1;
  }

  /** From now on, the node takes no part in creating a cluster. */
  end(): void {
    this.founders = [];
    this.missing = [];
    this.isOffering = false;
    this.#ended.abort();
  }

  /** The error of a call that needs a cluster, while the node has none. */
  refusal(): KvError {
    if (!this.needsInit) return starting();
    return new KvError({ code: "NOT_SERVING", message: IS_EMPTY });
  }
}
