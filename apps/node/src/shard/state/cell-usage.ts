/**
 * Counts quota usage per *cell*: a range of key hashes (tokens) so small that shard splits are not
 * expected to divide it. Both halves of a split therefore know their usage without a recount.
 */

import { TOKEN_SPACE, type Token, TokenRanges, toToken } from "@titan/ring";
import { countBefore } from "../../model/collections.js";
import { MAX_SHARDS } from "../../model/map/cluster-map.js";
import type { ShardLayout, TokenRange } from "../../model/map/shard-layout.js";

/** `bytes` are those of keys and values as clients see them. */
export interface Usage {
  keys: number;
  bytes: number;
}

/** Computes the cells by halving the initial shards until there are at least `MAX_SHARDS` ranges. */
export function cellsOf(layout: ShardLayout): TokenRanges {
  let starts: Token[] = Array.from({ length: layout.foundingCount }, (_, shard) =>
    toToken(layout.rangeOf(shard).start),
  );
  while (starts.length < MAX_SHARDS) {
    starts = starts.flatMap((start, at, all) => [
      start,
      toToken((start + (all[at + 1] ?? TOKEN_SPACE)) / 2n),
    ]);
  }
  return new TokenRanges(starts);
}

export class CellUsage implements Usage {
  keys = 0;
  bytes = 0;
  readonly #cells: TokenRanges;
  readonly #used = new Map<number, Usage>();

  constructor(cells: TokenRanges) {
    this.#cells = cells;
  }

  /** Notes that a key's size has changed. An absent key has size 0. */
  adjust(key: Uint8Array, before: number, after: number): void {
    if (before === after) return;
    this.#add(this.#cells.rangeOf(key), Math.sign(after) - Math.sign(before), after - before);
  }

  /** Returns a copy of the usage within `range`, or undefined if the range divides a cell. */
  within({ start, end }: TokenRange): CellUsage | undefined {
    const [from, to] = [this.#cellAt(start), this.#cellAt(end)];
    if (from === undefined || to === undefined) return undefined;
    const part = new CellUsage(this.#cells);
    for (let cell = from; cell < to; cell += 1) {
      const used = this.#used.get(cell);
      if (used !== undefined) part.#add(cell, used.keys, used.bytes);
    }
    return part;
  }

  #cellAt(token: bigint): number | undefined {
    const { starts } = this.#cells;
    const cell = countBefore(starts, (start) => start < token);
    return (starts[cell] ?? TOKEN_SPACE) === token ? cell : undefined;
  }

  #add(cell: number, keys: number, bytes: number): void {
    const used = this.#used.get(cell) ?? { keys: 0, bytes: 0 };
    used.keys += keys;
    used.bytes += bytes;
    this.#used.set(cell, used);
    this.keys += keys;
    this.bytes += bytes;
  }
}
