/**
 * Tracks the nodes' current addresses for the Raft transport and for clients.
 *
 * Addresses normally come from the cluster map, but changing the map needs a leader. For example,
 * node 2 restarts at address B while the map has A, and no leader can be elected without it. It
 * announces B over gRPC, and this node uses B for as long as the map has A.
 */
import { toNodeId } from "@titan/raft";
import type { Transport } from "@titan/raft/transport";
import type { Logger } from "../../model/logger.js";
import { type ClusterMap, type MapNode, presentNodes } from "../../model/map/cluster-map.js";

/** A Raft address that a node has announced directly, and that the map may lack. */
interface RaftOverride {
  readonly raftAddr: string;
  /**
   * The Raft address that the map had at the announcement. The override ends when the map has a
   * different one.
   */
  readonly insteadOf: string;
}

export class PeerAddresses {
  /** The gRPC addresses that nodes have announced, which the map may lack. One for each node. */
  readonly announced = new Map<number, string>();
  readonly #self: Pick<MapNode, "number" | "grpcAddr">;
  readonly #transport: Pick<Transport, "setPeer" | "removePeer">;
  readonly #logger: Logger;
  readonly #raftAddrsInUse = new Map<number, string>();
  readonly #raftAddrsInMap = new Map<number, string>();
  readonly #raftOverrides = new Map<number, RaftOverride>();

  constructor(
    self: Pick<MapNode, "number" | "grpcAddr">,
    transport: Pick<Transport, "setPeer" | "removePeer">,
    logger: Logger,
  ) {
    this.#self = self;
    this.#transport = transport;
    this.#logger = logger;
  }

  take(map: ClusterMap): void {
    for (const { number, raftAddr, state } of map.nodes) {
      if (number === this.#self.number) continue;
      if (state === "left") {
        this.#raftAddrsInMap.delete(number);
        this.announced.delete(number);
        if (this.#raftAddrsInUse.delete(number)) this.#transport.removePeer(toNodeId(number));
        continue;
      }
      this.#raftAddrsInMap.set(number, raftAddr);
      const override = this.#raftOverrides.get(number);
      this.#setRaftAddr(number, override?.insteadOf === raftAddr ? override.raftAddr : raftAddr);
    }
  }

  /** Records the addresses that a member has announced. */
  hear(number: number, { grpcAddr, raftAddr }: Pick<MapNode, "grpcAddr" | "raftAddr">): void {
    const insteadOf = this.#raftAddrsInMap.get(number);
    if (insteadOf === undefined) return;
    this.announced.set(number, grpcAddr);
    this.#raftOverrides.set(number, { raftAddr, insteadOf });
    this.#setRaftAddr(number, raftAddr);
  }

  /**
   * Returns the current members, with their latest known gRPC addresses. The map's address is not
   * enough: a moved node serves before the map is updated, and if it runs on a copied disk, the old
   * address leads to the original. No two nodes in the result have the same address.
   */
  locate(map: ClusterMap): MapNode[] {
    const nodes = presentNodes(map);
    return nodes.map((node) => {
      const grpcAddr = this.#grpcAddrOf(node);
      if (grpcAddr === node.grpcAddr) return node;
      const isTaken = nodes.some((other) => other !== node && this.#grpcAddrOf(other) === grpcAddr);
      return isTaken ? node : { ...node, grpcAddr };
    });
  }

  #grpcAddrOf({ number, grpcAddr, raftAddr }: MapNode): string {
    if (number === this.#self.number) return this.#self.grpcAddr;
    // An announcement can be older than the map, so use it only while the transport uses the
    // announced Raft address.
    const hasMoved = this.#raftAddrsInUse.get(number) !== raftAddr;
    return hasMoved ? (this.announced.get(number) ?? grpcAddr) : grpcAddr;
  }

  #setRaftAddr(number: number, raftAddr: string): void {
    if (this.#raftAddrsInUse.get(number) === raftAddr) return;
    try {
      this.#transport.setPeer(toNodeId(number), raftAddr);
      this.#raftAddrsInUse.set(number, raftAddr);
    } catch (error) {
      this.#logger.error({ error, number, raftAddr }, "a node's address is not usable");
    }
  }
}
