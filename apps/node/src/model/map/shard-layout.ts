/**
 * Which tokens each shard owns, and how shards descend from each other.
 *
 * A *token* is the 64-bit hash by which a key is routed. Each shard owns one range of tokens, and a
 * split gives the upper part of that range to a new *child* shard.
 */
import { TOKEN_SPACE, type Token, TokenRanges, toToken } from "@titan/ring";
import type { ClusterMap, MapShard } from "./cluster-map.js";

type Shards = Pick<ClusterMap, "shards">;

const MAX_SIZE = 1024;

/** The tokens from `start` (inclusive) to `end` (exclusive). `end` is at most 2^64. */
export interface TokenRange {
  readonly start: bigint;
  readonly end: bigint;
}

export function parseToken(hex: string): Token {
  return toToken(BigInt(`0x${hex}`));
}

export function formatToken(token: bigint): string {
  return token.toString(16).padStart(16, "0");
}

/** A *position* is a shard's rank in token order. It equals the shard's number until a split. */
export class ShardLayout {
  /** The shards' numbers, by position. */
  readonly order: readonly number[];
  /** The ranges, by position. */
  readonly ranges: TokenRanges;
  /** The cluster's initial number of shards. They have the lowest numbers. */
  readonly foundingCount: number;
  readonly #parents: readonly (number | undefined)[];
  readonly #positions: number[] = [];
  readonly #children: number[][];

  constructor(shards: readonly MapShard[]) {
    const sorted = shards.toSorted((a, b) => (a.start < b.start ? -1 : 1));
    this.order = sorted.map(({ shard }) => shard);
    this.ranges = new TokenRanges(sorted.map(({ start }) => parseToken(start)));
    this.#parents = shards.map(({ origin }) => origin?.parent);
    this.foundingCount = this.#parents.filter((parent) => parent === undefined).length;
    this.#children = shards.map(() => []);
    for (const [position, shard] of this.order.entries()) this.#positions[shard] = position;
    for (const { shard, origin } of shards) if (origin) this.#children[origin.parent]?.push(shard);
  }

  get count(): number {
    return this.order.length;
  }

  /**
   * The width of each shard's range, indexed by shard number. Widths are relative to the narrowest
   * range, and are at most 1,024.
   */
  get sizes(): readonly number[] {
    const widths = this.#parents.map((_, shard) => {
      const { start, end } = this.rangeOf(shard);
      return Number(end - start);
    });
    const unit = Math.max(Math.min(...widths), Math.max(...widths) / MAX_SIZE);
    return widths.map((width) => Math.max(1, Math.round(width / unit)));
  }

  shardOf(key: string | Uint8Array): number {
    return this.order[this.ranges.rangeOf(key)] as number;
  }

  /** @throws RangeError for a shard that the layout does not have */
  positionOf(shard: number): number {
    const position = this.#positions[shard];
    if (position === undefined) throw new RangeError(`there is no shard ${shard}`);
    return position;
  }

  /** @throws RangeError for a shard that the layout does not have */
  rangeOf(shard: number): TokenRange {
    const { starts } = this.ranges;
    const position = this.positionOf(shard);
    return { start: starts[position] as Token, end: starts[position + 1] ?? TOKEN_SPACE };
  }

  /** The number of the shard's newest child, or 0. It rises whenever the shard's range narrows. */
  generationOf(shard: number): number {
    return this.#children[shard]?.at(-1) ?? 0;
  }

  /** Returns the shards that were split from `shard`, oldest first. */
  childrenOf(shard: number): readonly number[] {
    return this.#children[shard] ?? [];
  }

  /**
   * Returns the shards that now own the tokens that `shard` has lost to splits since `generation`,
   * sorted by shard number.
   */
  descendantsOf(shard: number, generation = 0): readonly number[] {
    const found = this.childrenOf(shard).filter((child) => child > generation);
    for (const one of found) found.push(...this.childrenOf(one));
    return found.toSorted((a, b) => a - b);
  }

  /** Returns the shard's ancestors, from its parent back to one of the cluster's initial shards. */
  ancestorsOf(shard: number): readonly number[] {
    const parent = this.#parents[shard];
    return parent === undefined ? [] : [parent, ...this.ancestorsOf(parent)];
  }

  /** The initial shard that once owned this shard's tokens, which may be the shard itself. */
  foundingAncestorOf(shard: number): number {
    return this.ancestorsOf(shard).at(-1) ?? shard;
  }
}

const layouts = new WeakMap<readonly MapShard[], ShardLayout>();

/** The current layout. It is cached, so calls are cheap. */
export function layoutOf({ shards }: Shards): ShardLayout {
  let layout = layouts.get(shards);
  if (layout === undefined) {
    layout = new ShardLayout(shards);
    layouts.set(shards, layout);
  }
  return layout;
}

/** The layout as it was when the cluster had `count` shards. Earlier layouts are not cached. */
export function layoutAt(map: Shards, count: number): ShardLayout {
  return count >= map.shards.length ? layoutOf(map) : new ShardLayout(map.shards.slice(0, count));
}
