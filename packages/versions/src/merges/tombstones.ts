/**
 * Keeps the tombstones of a set or map from growing with each change of the same key.
 *
 * Once a value has some tombstones, new tags also name their key and a **chain**. Each tag of a
 * chain replaces the one before, so the chain's last tombstone stands for all earlier ones. Only
 * the process that made a chain's last tag may continue it, once, so a chain never forks.
 *
 * Each writer of a key leaves one tombstone until it is pruned. With fewer, a replaced change could
 * not be distinguished from one that was never seen.
 *
 * Adding a tombstone never restores an item, which keeps merging associative.
 */
import { type ChangeOptions, createTag, hashOf, TAG_LENGTH, TIME_DIGITS } from "./tag.js";

export type Tombstone = readonly [tag: string, removedAtMs: number];

/** A value with fewer tombstones uses plain tags, which are shorter. */
const PLAIN_TOMBSTONES = 16;
/** The latest tombstones always stay, since older releases know nothing of chains. */
const RECENT = 32;
/** A process remembers this many of its chains. Forgetting one costs a tombstone. */
const MOST_OWN_CHAINS = 65_536;
/**
 * Added to the time of a chain's tombstones, so that an older release does not prune them. Its
 * merge can leave earlier items of the chain in the value, and pruning would restore those.
 */
const CHAIN_TIME_OFFSET = 1e15;

/**
 * The last tag of each chain that this process may continue, the least recently used first. Each
 * random source has its own, so that a seeded run does not depend on what the process did before.
 */
const chainsBySource = new WeakMap<object, Set<string>>();

/** A chained tag is a plain one, whose random digits name the chain, followed by the key's hash. */
const chainOf = (tag: string): string => tag.slice(TIME_DIGITS);
const keyOf = (tag: string): string => tag.slice(TAG_LENGTH);

export const isChained = (tag: string): boolean => tag.length > TAG_LENGTH;

export const removedAtOf = ([, time]: Tombstone): number =>
  time >= CHAIN_TIME_OFFSET ? time - CHAIN_TIME_OFFSET : time;

/** The form in which a tombstone is stored. Older releases write them without the offset. */
export function toStored(tombstone: Tombstone): Tombstone {
  const [tag, time] = tombstone;
  return isChained(tag) && time < CHAIN_TIME_OFFSET ? [tag, time + CHAIN_TIME_OFFSET] : tombstone;
}

/**
 * Creates the tag of an assignment to `key`, which sorts after `lastItem`.
 * @param removed sorted, and including the items that the assignment replaces
 */
export function nextTag(
  key: string,
  lastItem: string | undefined,
  removed: readonly Tombstone[],
  options?: ChangeOptions,
): string {
  if (removed.length < PLAIN_TOMBSTONES) return createTag(lastItem, options);
  const hash = hashOf(key).toString(36);
  const tags = removed.map(([tag]) => tag).filter((tag) => keyOf(tag) === hash);
  const lastRemoved = tags.at(-1) ?? "";
  const fresh = createTag(lastRemoved > (lastItem ?? "") ? lastRemoved : lastItem, options);
  const source = options?.random ?? crypto;
  const ownChains = chainsBySource.get(source) ?? new Set<string>();
  chainsBySource.set(source, ownChains);
  const own = tags.find((tag) => ownChains.delete(tag));
  const tag = own === undefined ? fresh + hash : fresh.slice(0, TIME_DIGITS) + chainOf(own);
  ownChains.add(tag);
  if (ownChains.size > MOST_OWN_CHAINS) ownChains.delete(ownChains.values().next().value ?? "");
  return tag;
}

/** An index of a sorted list of tombstones, which tells whether an item has been removed. */
export class Tombstones {
  /** The tombstones that the others do not imply, and the latest ones. */
  readonly needed: Tombstone[] = [];
  /** The last removed tag of each chain. A plain tag is a chain by itself. */
  readonly #lastOf = new Map<string, string>();

  constructor(removed: readonly Tombstone[]) {
    let chained = 0;
    for (const tombstone of [...removed].reverse()) {
      const [tag] = tombstone;
      if (!isChained(tag)) {
        this.#lastOf.set(tag, tag);
        this.needed.push(tombstone);
        continue;
      }
      const isImplied = this.cover(tag);
      chained += 1;
      if (!isImplied || chained <= RECENT) this.needed.push(toStored(tombstone));
      if (!isImplied) this.#lastOf.set(chainOf(tag), tag);
    }
    this.needed.reverse();
  }

  /** Whether the item with this tag has been removed. */
  cover(tag: string): boolean {
    if (!isChained(tag)) return this.#lastOf.has(tag);
    return tag <= (this.#lastOf.get(chainOf(tag)) ?? "");
  }
}
