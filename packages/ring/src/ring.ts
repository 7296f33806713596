/**
 * A hash ring (Karger et al., "Consistent hashing and random trees", 1997) with weights and zones.
 * It never changes: `withNode` and `withoutNode` make another. Placement depends only on the nodes,
 * not on the order in which they were added.
 *
 * Each point owns the tokens after the previous point, up to and including itself.
 */

import { wrongType } from "@titan/platform/portable-checks";
import { checkCount, checkOptions } from "./checks.js";
import { createPoints, type Points, pointAt } from "./points.js";
import { choosePreferred } from "./preference.js";
import { compareIds, type ResolvedNode, type RingNode, resolveNode } from "./ring-node.js";
import { hashKey, KEY_OPTIONS, type KeyOptions, split, type Token, usesHashTags } from "./token.js";
import { U64 } from "./u64.js";

export interface RingOptions extends KeyOptions {
  /**
   * Virtual nodes per unit of weight, from 1 to 10,000. More spread the load more evenly and cost
   * memory (48 bytes each). Rings only agree if this is the same. @default 150
   */
  readonly virtualNodes?: number | undefined;
}

const OPTIONS: readonly string[] = ["virtualNodes", ...KEY_OPTIONS];
const DEFAULT_VIRTUAL_NODES = 150;
const MAX_VIRTUAL_NODES = 10_000;
/** Points are counted in 32 bits, and more than this is a mistake. */
const MAX_VIRTUAL_NODES_IN_ALL = 4_000_000;

export class Ring {
  /** The nodes, sorted by id. */
  readonly nodes: readonly ResolvedNode[];
  readonly virtualNodes: number;
  readonly hashTags: boolean;
  readonly #places: ReadonlyMap<string, number>;
  readonly #points: Points;

  /**
   * @throws TypeError, RangeError for an invalid option or node, or an id given twice
   */
  constructor(nodes: Iterable<RingNode> = [], options: RingOptions = {}) {
    if (typeof nodes !== "object" || typeof nodes?.[Symbol.iterator] !== "function") {
      throw wrongType("nodes", 'a list such as [{ id: "cache-1" }]', nodes);
    }
    checkOptions(options, OPTIONS, "new Ring()");
    const { virtualNodes = DEFAULT_VIRTUAL_NODES } = options;
    checkCount("virtualNodes", virtualNodes, MAX_VIRTUAL_NODES);
    this.virtualNodes = virtualNodes;
    this.hashTags = usesHashTags(options);
    this.nodes = [...nodes]
      .map((node, at) => resolveNode(node, `nodes[${at}]`))
      .toSorted((a, b) => compareIds(a.id, b.id));
    this.#places = new Map(this.nodes.map(({ id }, place) => [id, place]));
    const repeated = this.nodes.find(({ id }, place) => this.#places.get(id) !== place);
    if (repeated !== undefined) {
      throw new RangeError(`two nodes have the same id "${repeated.id}"; list each node once`);
    }
    const counts = this.nodes.map(({ weight }) => Math.max(1, Math.round(weight * virtualNodes)));
    if (counts.reduce((sum, count) => sum + count, 0) > MAX_VIRTUAL_NODES_IN_ALL) {
      throw new RangeError(
        `more than ${MAX_VIRTUAL_NODES_IN_ALL} virtual nodes; lower virtualNodes or the weights`,
      );
    }
    const ids = this.nodes.map(({ id }) => id);
    this.#points = createPoints(ids, counts);
  }

  /** A ring with `node`, which replaces one of the same id, for example to change its weight. */
  withNode(node: RingNode): Ring {
    const added = resolveNode(node, "node");
    return this.#with([...this.nodes.filter(({ id }) => id !== added.id), added]);
  }

  /** A ring without the node of that id; the same one if there is none. */
  withoutNode(id: string): Ring {
    if (typeof id !== "string") throw wrongType("id", "a string", id);
    if (!this.#places.has(id)) return this;
    return this.#with(this.nodes.filter((node) => node.id !== id));
  }

  node(id: string): ResolvedNode | undefined {
    // An empty ring's `ownerOf` returns undefined, which is no node's id.
    if (typeof id !== "string" && id !== undefined) throw wrongType("id", "a string", id);
    const place = this.#places.get(id);
    return place === undefined ? undefined : this.nodes[place];
  }

  /** The id of the node that owns a key, by its routing key; undefined on an empty ring. */
  ownerOf(key: string | Uint8Array): string | undefined {
    return this.#ownerAt(hashKey(key, this.hashTags, hash));
  }

  /** The id of the node that owns a token; undefined on an empty ring. */
  ownerOfToken(token: Token): string | undefined {
    return this.#ownerAt(split(token, hash));
  }

  /**
   * Up to `count` different nodes for a key, the owner first, then in the order of their points
   * after it. As long as there is a zone without one, no zone gets a second; then none gets a
   * third; and so on.
   * @returns ids; fewer than `count` only when the ring has fewer nodes
   * @throws RangeError when `count` is not a whole number from 0
   */
  preferenceList(key: string | Uint8Array, count: number): string[] {
    return this.#preferred(hashKey(key, this.hashTags, hash), count);
  }

  /** As {@link preferenceList}, for a token. */
  preferenceListOfToken(token: Token, count: number): string[] {
    return this.#preferred(split(token, hash), count);
  }

  /** The ring's points in order, as (token, owner's id); for move plans, tests and debugging. */
  *points(): Generator<{ readonly token: Token; readonly owner: string }> {
    const { count, hi, lo, owner } = this.#points;
    for (let at = 0; at < count; at += 1) {
      const token = (BigInt(hi[at] as number) << 32n) | BigInt(lo[at] as number);
      yield { token: token as Token, owner: this.#node(owner[at] as number).id };
    }
  }

  #with(nodes: readonly RingNode[]): Ring {
    return new Ring(nodes, { virtualNodes: this.virtualNodes, hashTags: this.hashTags });
  }

  #ownerAt(token: U64): string | undefined {
    if (this.#points.count === 0) return undefined;
    return this.#node(this.#points.owner[pointAt(this.#points, token)] as number).id;
  }

  #preferred(token: U64, count: number): string[] {
    if (typeof count !== "number") throw wrongType("count", "the number of nodes to list", count);
    if (!Number.isSafeInteger(count) || count < 0) {
      throw new RangeError(`count must be a non-negative integer: ${count}`);
    }
    if (this.#points.count === 0) return [];
    const start = pointAt(this.#points, token);
    return choosePreferred(this.#nodesFrom(start), this.nodes.length, count).map(({ id }) => id);
  }

  /** Each node once, in the order of its first point from `start` on. */
  *#nodesFrom(start: number): Generator<ResolvedNode> {
    const { count, owner } = this.#points;
    const seen = new Set<number>();
    for (let step = 0; step < count && seen.size < this.nodes.length; step += 1) {
      const place = owner[(start + step) % count] as number;
      if (seen.has(place)) continue;
      seen.add(place);
      yield this.#node(place);
    }
  }

  #node(place: number): ResolvedNode {
    return this.nodes[place] as ResolvedNode;
  }
}

/** Accepts the rings of another copy of this package too. */
export function checkRing(name: string, ring: Ring): void {
  if (typeof ring?.preferenceList === "function") return;
  throw wrongType(name, "a Ring", ring, "create one with new Ring(nodes)");
}

// One scratch value serves all calls, since nothing yields while it is in use.
const hash = new U64();
