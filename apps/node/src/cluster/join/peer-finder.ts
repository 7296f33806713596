/**
 * Looks for the other nodes over gRPC when the Raft transport cannot reach them. It tries the
 * addresses in the map, in `--join` and in `--peers`. This lets nodes with new addresses find each
 * other. It also lets a node that was removed while it was down learn of its removal.
 */

import type { Clock } from "@titan/platform";
import type { HelloResponse } from "@titan/proto";
import type { Logger } from "../../model/logger.js";
import { type ClusterMap, nodeById, nodeOf, presentNodes } from "../../model/map/cluster-map.js";
import type { Self } from "../../model/map/genesis.js";
import { decodeMap, encodeMap } from "../../model/map/map-schema.js";
import { canFollow, type MapSource } from "../../model/map/map-source.js";
import { sharedController } from "../../model/waiting.js";
import { type ClusterDialer, DialFailure, joinRequest } from "./cluster-dialer.js";
import type { PeerAddresses } from "./peer-addresses.js";

export interface PeerFinderDeps {
  /** Called when a peer's map has forked from this node's map and says that this node has left. */
  readonly onLeft?: () => void;
  readonly self: Self;
  readonly number: number;
  readonly map: MapSource;
  readonly addresses: Pick<PeerAddresses, "hear" | "announced">;
  /** gRPC addresses that the command line names. */
  readonly seeds: readonly string[];
  readonly hasLeader: () => boolean;
  readonly dialer: ClusterDialer;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The first polling interval. It doubles each time, because nodes that start together belong to no
 * cluster at first.
 */
const FIRST_POLL_MS = 500;
/**
 * How long to wait for a leader of the meta group before adopting a peer's map. The leader's log is
 * the better source.
 */
const LEADER_MS = 1_000;
const LAST_POLL_MS = 32_000;

export class PeerFinder {
  readonly #deps: PeerFinderDeps;
  /** Addresses where another cluster was found. */
  readonly #foreignAddresses = new Set<string>();
  readonly #stopping = sharedController();
  #cancel: () => void = () => undefined;

  constructor(deps: PeerFinderDeps) {
    this.#deps = deps;
  }

  /**
   * Starts polling the seed addresses, to report any that belong to another cluster. Nothing else
   * would detect that.
   */
  start(): void {
    const { seeds, self } = this.#deps;
    this.#askIn(
      FIRST_POLL_MS,
      seeds.filter((address) => address !== self.grpcAddr),
    );
  }

  stop(): void {
    this.#stopping.abort();
    this.#cancel();
  }

  /** gRPC addresses at which other nodes may be; not those where another cluster was found. */
  get candidates(): readonly string[] {
    const { seeds, map, number, self } = this.#deps;
    const known = presentNodes(map.current).filter((node) => node.number !== number);
    const all = new Set([...known.map(({ grpcAddr }) => grpcAddr), ...seeds]);
    for (const address of this.#deps.addresses.announced.values()) all.add(address);
    all.delete(self.grpcAddr);
    return [...all].filter((address) => !this.#foreignAddresses.has(address));
  }

  /** Asks all candidates where they are, and for a newer map. Never rejects. */
  async look(): Promise<void> {
    // Also retry the addresses where another cluster was found, because they may belong to this one
    // by now.
    const foreignAddresses = [...this.#foreignAddresses];
    await this.#ask([...this.candidates, ...foreignAddresses]);
  }

  #askIn(delayMs: number, addresses: readonly string[]): void {
    if (addresses.length === 0 || delayMs > LAST_POLL_MS || this.#stopping.signal.aborted) return;
    this.#cancel = this.#deps.clock.schedule(delayMs, () => {
      void this.#ask(addresses).then((silent) => this.#askIn(2 * delayMs, silent));
    });
  }

  /** @returns the addresses that did not report a cluster ID. Never rejects. */
  async #ask(addresses: readonly string[]): Promise<readonly string[]> {
    const { self, dialer, logger } = this.#deps;
    const { id: nodeId, joinToken } = self;
    const silent = new Set(addresses);
    const asked = addresses.map(async (address) => {
      try {
        const { signal } = this.#stopping;
        const request = { nodeId, joinToken, peersDigest: "" };
        const answer = await dialer.hello(address, request, signal);
        if (answer.clusterId === "" || signal.aborted) return;
        silent.delete(address);
        await this.#handleResponse(address, answer);
      } catch (error) {
        // Another candidate may answer.
        if (error instanceof DialFailure) return;
        logger.warn({ error, address }, "a node sent a malformed cluster map");
      }
    });
    await Promise.all(asked);
    return [...silent];
  }

  async #handleResponse(address: string, answer: HelloResponse): Promise<void> {
    const { clusterId, nodeId, map: bytes, self: there } = answer;
    const { self, map, number, addresses, dialer, logger } = this.#deps;
    const known = map.current;
    if (clusterId !== known.clusterId) {
      if (this.#foreignAddresses.has(address)) return;
      this.#foreignAddresses.add(address);
      logger.error(
        { address, itsCluster: clusterId, clusterId: known.clusterId },
        "a node of another cluster responds at an address from the cluster map, --join or --peers: this node remains in the " +
          "cluster of its data directory. To join the other one, start with an empty --data-dir",
      );
      return;
    }
    this.#foreignAddresses.delete(address);
    const node = nodeById(known, nodeId);
    if (node !== undefined && there !== undefined) addresses.hear(node.number, there);
    // Most peers have the same map, and a large one takes milliseconds to decode.
    if (bytes.length === 0 || Buffer.compare(bytes, encodeMap(known)) === 0) return;
    const newer = decodeMap(bytes);
    const isAt = (one: ClusterMap): boolean => nodeOf(one, number)?.raftAddr === self.raftAddr;
    // The peer missed this node's move and still replies to the old address, so it cannot get the
    // new map through Raft.
    if (newer.epoch < known.epoch && isAt(known) && !isAt(newer)) {
      await dialer.join(address, joinRequest(self, clusterId), this.#stopping.signal);
    }
    if (newer.epoch <= known.epoch) return;
    await map.adopt(newer, LEADER_MS);
    const hasLeft = nodeOf(newer, number)?.state === "left";
    if (hasLeft && !canFollow(newer, known) && !map.isForked && !this.#deps.hasLeader()) {
      logger.error(
        { from: nodeId },
        "this node was removed from a cluster whose history has forked from its own: keep its data directory",
      );
      this.#deps.onLeft?.();
    }
    if (map.current !== newer) return;
    logger.info(
      { from: nodeId, epoch: newer.epoch, hasLeft },
      "no peer is responding, but a newer cluster map was received over gRPC",
    );
  }
}
