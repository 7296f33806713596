/**
 * The working state of a placement in progress: which node has which shard, and how full each node
 * is.
 */

import { compareIds, type ResolvedNode } from "./ring-node.js";
import { sharesOf, zoneOf, zoneSharesOf } from "./shares.js";

interface Bounds {
  readonly most: number;
  readonly least: number;
}

interface Load {
  readonly node: ResolvedNode;
  /** The bounds around the node's share by weight, which the zones may not allow. */
  readonly byWeight: Bounds;
  /** The bounds that moves aim for: `byWeight`, except during {@link Loads.shareZones}. */
  bounds: Bounds;
  readonly shards: Set<number>;
  /** The sum of those shards' sizes. */
  size: number;
}

export class Loads {
  readonly shards: number;
  readonly #wanted: number;
  readonly #sizes: readonly number[];
  readonly #total: number;
  readonly #loadFactor: number;
  #moves = 0;
  readonly #loads: ReadonlyMap<string, Load>;
  /** Replicas by shard. Invariant: different nodes, at most `wanted`, and zones used evenly. */
  readonly #replicas: ResolvedNode[][];

  constructor(
    nodes: readonly ResolvedNode[],
    limits: {
      readonly sizes: readonly number[];
      readonly wanted: number;
      readonly loadFactor: number;
    },
  ) {
    const { sizes, wanted, loadFactor } = limits;
    const total = sizes.reduce((sum, size) => sum + size, 0);
    this.shards = sizes.length;
    this.#sizes = sizes;
    this.#total = total;
    this.#loadFactor = loadFactor;
    this.#wanted = wanted;
    this.#replicas = sizes.map(() => []);
    const shares = sharesOf(nodes, total * wanted, total);
    this.#loads = new Map(
      nodes.map((node, at) => {
        const bounds = this.#boundsAround(shares[at] as number);
        return [node.id, { node, byWeight: bounds, bounds, shards: new Set(), size: 0 }];
      }),
    );
  }

  has(shard: number, node: ResolvedNode): boolean {
    return this.#of(node).shards.has(shard);
  }

  needsMore(shard: number): boolean {
    return this.#replicasOf(shard).length < this.#wanted;
  }

  hasRoom(shard: number, node: ResolvedNode): boolean {
    const { size, bounds } = this.#of(node);
    return size + this.#sizeOf(shard) <= bounds.most;
  }

  isLow(node: ResolvedNode): boolean {
    const { size, bounds } = this.#of(node);
    return size < bounds.least;
  }

  /** Whether `node` may take `shard`, in place of `without` if given, with zones still even. */
  isAllowed(shard: number, node: ResolvedNode, without?: ResolvedNode): boolean {
    if (this.has(shard, node)) return false;
    const zone = zoneOf(node);
    let inZone = 0;
    const perZone = new Map<string, number>();
    for (const replica of this.#replicasOf(shard)) {
      if (replica === without) continue;
      const other = zoneOf(replica);
      perZone.set(other, (perZone.get(other) ?? 0) + 1);
      if (other === zone) inZone += 1;
    }
    if (inZone === 0) return true;
    // A zone may get another replica only if no zone with a free node has fewer.
    for (const { node: candidate } of this.#loads.values()) {
      const used = perZone.get(zoneOf(candidate)) ?? 0;
      const isFree = candidate === without || !this.has(shard, candidate);
      if (isFree && used < inZone) return false;
    }
    return true;
  }

  add(shard: number, node: ResolvedNode): void {
    this.#replicasOf(shard).push(node);
    this.#of(node).shards.add(shard);
    this.#of(node).size += this.#sizeOf(shard);
  }

  /**
   * Places `shard` on one of the `allowed` nodes, after moving another of that node's shards to a
   * node with room.
   * @returns whether that could be done
   */
  makeRoom(shard: number, allowed: readonly ResolvedNode[]): boolean {
    const withRoom = [...this.#loads.values()].filter((load) => load.size < load.bounds.most);
    for (const full of allowed) {
      for (const other of this.#of(full).shards) {
        if (this.#sizeOf(other) < this.#sizeOf(shard)) continue;
        const taker = withRoom.find(
          ({ node }) => this.hasRoom(other, node) && this.isAllowed(other, node, full),
        );
        if (taker === undefined) continue;
        this.#move(other, full, taker.node);
        this.add(shard, full);
        return true;
      }
    }
    return false;
  }

  /** The node with the fewest shards for its weight. @param nodes at least one */
  leastLoaded(nodes: readonly ResolvedNode[]): ResolvedNode {
    return nodes.reduce((least, node) =>
      this.#fullness(node) < this.#fullness(least) ? node : least,
    );
  }

  /** Moves shards so that the nodes come closer to their bounds. */
  balance(): void {
    this.#lowerHigh();
    this.#raiseLow();
  }

  /**
   * Evens out nodes whose zones keep them from their shares by weight. These moves take no node
   * further from that share and fill none beyond the giver, so `balance` never undoes them. It may
   * find further moves after them, so the two alternate until neither finds one.
   */
  shareZones(): void {
    const loads = [...this.#loads.values()];
    const nodes = loads.map(({ node }) => node);
    const shares = zoneSharesOf(nodes, this.#wanted, this.#total);
    if (shares === undefined) return;
    for (let movesBefore = -1; movesBefore < this.#moves;) {
      movesBefore = this.#moves;
      for (const load of loads) load.bounds = this.#boundsAround(shares.get(load.node) as number);
      this.balance();
      for (const load of loads) load.bounds = load.byWeight;
      this.balance();
    }
  }

  /** Moves shards off nodes above their maximum, first to nodes below their minimum. */
  #lowerHigh(): void {
    for (const most of ["least", "most"] as const) {
      for (const high of this.#loads.values()) {
        for (const shard of [...high.shards].toReversed()) {
          if (high.size <= high.bounds.most) break;
          const takers = [...this.#loads.values()].filter(
            (load) =>
              load.size < load.bounds[most] &&
              this.#helps(shard, high, load) &&
              this.isAllowed(shard, load.node, high.node),
          );
          if (takers.length === 0) continue;
          this.#move(shard, high.node, this.leastLoaded(takers.map(({ node }) => node)));
        }
      }
    }
  }

  /** Moves shards to nodes below their minimum, from those with the most for their weight. */
  #raiseLow(): void {
    for (const low of this.#loads.values()) {
      while (low.size < low.bounds.least) {
        const givers = [...this.#loads.values()]
          .filter(({ node, size, bounds }) => node !== low.node && size > bounds.least)
          .toSorted(
            (a, b) =>
              this.#fullness(b.node) - this.#fullness(a.node) || compareIds(a.node.id, b.node.id),
          );
        if (!givers.some((giver) => this.#give(giver, low))) break;
      }
    }
  }

  placement(): string[][] {
    return this.#replicas.map((replicas) => replicas.map(({ id }) => id));
  }

  #give(giver: Load, taker: Load): boolean {
    for (const shard of giver.shards) {
      if (!this.#helps(shard, giver, taker)) continue;
      if (!this.isAllowed(shard, taker.node, giver.node)) continue;
      this.#move(shard, giver.node, taker.node);
      return true;
    }
    return false;
  }

  /** Whether a move brings two nodes closer to their bounds. A large shard may overshoot them. */
  #helps(shard: number, from: Load, to: Load): boolean {
    const size = this.#sizeOf(shard);
    const change = (bounds: "bounds" | "byWeight"): number =>
      excessChange(from.size, -size, from[bounds]) + excessChange(to.size, size, to[bounds]);
    if (change("bounds") >= 0) return false;
    if (from.bounds === from.byWeight) return true;
    return (
      change("byWeight") <= 0 && (to.size + size) / to.node.weight <= this.#fullness(from.node)
    );
  }

  #boundsAround(share: number): Bounds {
    // A node cannot have a shard twice, whatever its weight.
    const most = Math.min(this.#total, Math.ceil(share * this.#loadFactor - ROUNDING));
    return { most, least: Math.floor(share / this.#loadFactor + ROUNDING) };
  }

  #sizeOf(shard: number): number {
    return this.#sizes[shard] as number;
  }

  #move(shard: number, from: ResolvedNode, to: ResolvedNode): void {
    const replicas = this.#replicasOf(shard);
    replicas[replicas.indexOf(from)] = to;
    this.#moves += 1;
    this.#of(from).shards.delete(shard);
    this.#of(from).size -= this.#sizeOf(shard);
    this.#of(to).shards.add(shard);
    this.#of(to).size += this.#sizeOf(shard);
  }

  #fullness(node: ResolvedNode): number {
    return this.#of(node).size / node.weight;
  }

  #of(node: ResolvedNode): Load {
    return this.#loads.get(node.id) as Load;
  }

  #replicasOf(shard: number): ResolvedNode[] {
    return this.#replicas[shard] as ResolvedNode[];
  }
}

/**
 * A tolerance for floating-point error in shares. For example, 3 times a third must not round up to
 * 2.
 */
const ROUNDING = 1e-9;

/** How much further outside its bounds a node would be after a change of its size. */
function excessChange(size: number, change: number, { least, most }: Bounds): number {
  const excess = (load: number): number => Math.max(0, load - most, least - load);
  return excess(size + change) - excess(size);
}
