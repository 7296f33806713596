/**
 * Keeps the tombstones of a set or map from growing with each change of the same key.
 *
 * Once a value has some tombstones, new tags also name their key and a **chain**. Each tag of a
 * chain replaces the one before, so the chain's last tombstone stands for all earlier ones. Only
 * the process that made a chain's last tag may continue it, once, so a chain never forks.
 *
 * Short-lived writers each leave a chain. Of those, a key keeps the latest {@link MOST_CHAINS}, and
 * everything of that key before them counts as removed. No bounded state can tell such an old
 * change that it has seen from one that it has not.
 *
 * All rules only ever remove more as tombstones are added, which keeps merging associative.
 */
import { type ChangeOptions, createTag, TAG_LENGTH, TIME_DIGITS } from "./tag.js";

export type Tombstone = readonly [tag: string, removedAtMs: number];

/** A value with fewer tombstones uses plain tags, which are shorter. */
const PLAIN_TOMBSTONES = 16;
/** Twice the siblings that a key has by default, so that contention alone does not reach it. */
const MOST_CHAINS = 128;
/** The latest tombstones always stay, since older releases know nothing of chains. */
const RECENT = 32;
/** A process remembers this many of its chains. Forgetting one costs a tombstone. */
const MOST_OWN_CHAINS = 16_384;

/**
 * The last tag of each chain that this process may continue, the least recently used first. Each
 * random source has its own, so that a seeded run does not depend on what the process did before.
 */
const chainsBySource = new WeakMap<object, Set<string>>();

/** A chained tag is a plain one, whose random digits name the chain, followed by the key's hash. */
const chainOf = (tag: string): string => tag.slice(TIME_DIGITS);
const keyOf = (tag: string): string => tag.slice(TAG_LENGTH);

export const isChained = (tag: string): boolean => tag.length > TAG_LENGTH;

/** FNV-1a with 64 bits. */
function hashOf(key: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(JSON.stringify(key))) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash.toString(36);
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
  const isPlain = options?.keepTombstones === true || removed.length < PLAIN_TOMBSTONES;
  if (isPlain) return createTag(lastItem, options);
  const hash = hashOf(key);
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

/** What a sorted list of tombstones says. */
export class Tombstones {
  /** The tombstones that the others do not imply, and the latest ones. */
  readonly needed: Tombstone[] = [];
  /** The last removed tag of each chain. A plain tag is a chain by itself. */
  readonly #lastOf = new Map<string, string>();
  /** For each key with too many chains, the tag up to which everything is removed. */
  readonly #floors = new Map<string, string>();

  constructor(removed: readonly Tombstone[]) {
    const chainCounts = new Map<string, number>();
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
      if (!isImplied || chained <= RECENT) this.needed.push(tombstone);
      if (isImplied) continue;
      this.#lastOf.set(chainOf(tag), tag);
      const key = keyOf(tag);
      const chains = (chainCounts.get(key) ?? 0) + 1;
      chainCounts.set(key, chains);
      if (chains === MOST_CHAINS) this.#floors.set(key, tag);
    }
    this.needed.reverse();
  }

  /** Whether the item with this tag has been removed. */
  cover(tag: string): boolean {
    if (!isChained(tag)) return this.#lastOf.has(tag);
    return (
      tag <= (this.#lastOf.get(chainOf(tag)) ?? "") || tag <= (this.#floors.get(keyOf(tag)) ?? "")
    );
  }
}
