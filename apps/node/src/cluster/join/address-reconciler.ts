/**
 * Updates the cluster map when this node was started with new addresses, a new zone or a new
 * weight. If the meta group is unavailable, it announces the change over gRPC, because peers may
 * still be dialing the old Raft address.
 */

import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import { nodeOf } from "../../model/map/cluster-map.js";
import { factsOf } from "../../model/map/map-command.js";
import { BackgroundLoop, sharedController } from "../../model/waiting.js";
import type { MetaGroup } from "../control/meta-group.js";
import { DialFailure, joinRequest } from "./cluster-dialer.js";
import type { PeerFinder, PeerFinderDeps } from "./peer-finder.js";

interface AddressReconcilerDeps extends Omit<PeerFinderDeps, "addresses" | "seeds" | "hasLeader"> {
  readonly meta: MetaGroup;
  readonly finder: Pick<PeerFinder, "candidates" | "look">;
}

const RETRY_MS = 1_000;
/**
 * The delay before retrying a refused change. The refusal may be temporary, for example while
 * another node is still listed at this address.
 */
const AFTER_REFUSAL_MS = 10_000;
/**
 * An error is logged when this node's addresses in the map have been overwritten this often. A late
 * commit can do that once or twice, but more suggests that a second process runs as this node.
 */
const SUSPICIOUS_LOSSES = 3;
const AFTER_LOSS = { baseMs: RETRY_MS, maxMs: 60_000 };
const CALL = { timeoutMs: 3_000 };

export class AddressReconciler {
  readonly #deps: AddressReconcilerDeps;
  readonly #loop: BackgroundLoop<void>;
  #isRefused = false;
  #losses = 0;
  readonly #stopping = sharedController();

  constructor(deps: AddressReconcilerDeps) {
    this.#deps = deps;
    const retryMs = (): number => (this.#isRefused ? AFTER_REFUSAL_MS : RETRY_MS);
    const announce = () => this.#announce();
    let isAnnouncing = !this.#isKnown();
    this.#loop = new BackgroundLoop(deps.clock, announce, () => {
      isAnnouncing = !this.#isKnown();
      return isAnnouncing ? retryMs() : undefined;
    });
    if (isAnnouncing) this.#loop.runIn(0);
    // An announcement by this node's previous process may commit late, and overwrite the addresses.
    deps.map.onChange(() => {
      if (isAnnouncing || this.#isKnown()) return;
      isAnnouncing = true;
      this.#loop.runIn(backoffMs(this.#losses + 1, AFTER_LOSS));
      this.#noteLoss();
    });
  }

  /** Does not wait for other nodes, which may be stopping too and waiting for this one. */
  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#loop.stop();
  }

  async #announce(): Promise<void> {
    if (this.#isKnown()) return;
    const { self, number, meta } = this.#deps;
    // The meta group cannot commit a change without a leader, so try gRPC first.
    if (meta.leader === undefined && (await this.#announceByGrpc())) return;
    try {
      await meta.change({ type: "update-node", node: number, ...factsOf(self) }, CALL);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (error.code === "CLUSTER_STATE") this.#noteRefusal(error);
      else await this.#announceByGrpc();
    }
  }

  /**
   * Announces the addresses to every node that can be found. If all nodes have moved, this is how
   * they reconnect and elect a leader.
   */
  async #announceByGrpc(): Promise<boolean> {
    const { finder } = this.#deps;
    if (this.#stopping.signal.aborted) return true;
    await finder.look();
    if (this.#stopping.signal.aborted) return true;
    const accepted = await Promise.all(
      finder.candidates.map((address) => this.#announceTo(address)),
    );
    return accepted.includes(true);
  }

  async #announceTo(address: string): Promise<boolean> {
    const { self, map, dialer } = this.#deps;
    try {
      await dialer.join(address, joinRequest(self, map.current.clusterId), this.#stopping.signal);
      return true;
    } catch (error) {
      if (error instanceof DialFailure && error.isFinal) this.#noteRefusal(error);
      return false;
    }
  }

  #noteRefusal({ message: reason }: Error): void {
    if (this.#isRefused) return;
    this.#isRefused = true;
    this.#deps.logger.error({ reason }, "the cluster rejected this node's new addresses");
  }

  #noteLoss(): void {
    this.#losses += 1;
    if (this.#losses !== SUSPICIOUS_LOSSES) return;
    const { logger, map, number } = this.#deps;
    logger.error(
      { other: nodeOf(map.current, number)?.grpcAddr },
      "another process claims to be this node; if it runs on a copy of this data, stop one of them",
    );
  }

  #isKnown(): boolean {
    const { self, number, map } = this.#deps;
    const known = nodeOf(map.current, number);
    return known !== undefined && isDeepStrictEqual(factsOf(known), factsOf(self));
  }
}
