/**
 * A *chain* is the compare-and-sets of several updates of one key, which are sent without waiting for
 * each other. The first *link* expects the revision that was read, and each later one the value that its
 * function saw. A link is therefore right whenever it applies, in any order and beside any other writer.
 */
import type { CompareAndSetRequest, KeyValue } from "@titan/proto";

export interface Link {
  /** The value that the update's function saw. */
  readonly old: Uint8Array | undefined;
  readonly value: Uint8Array | undefined;
  /** If this is undefined, the key keeps its expiry. */
  readonly ttlMs: number | undefined;
  readonly skipDefaultTtl: true | undefined;
}

const MIN_LINKS = 2;
const MAX_LINKS = 256;
/** A link carries two values, so none follows a larger one. */
const MAX_LINKED_BYTES = 64 * 1024;

/** Shortens the chains while they break in the middle, as when the links arrive out of order. */
export class ChainLimit {
  #links = MAX_LINKS;

  isReached(links: readonly Link[]): boolean {
    return links.length >= this.#links || (links.at(-1)?.value?.length ?? 0) > MAX_LINKED_BYTES;
  }

  /** @param applied whether each link of a chain was applied */
  adapt(applied: readonly boolean[]): void {
    // If the first link has failed, another client came first, which says nothing about the length.
    if (applied[0] !== true) return;
    const unbroken = applied.indexOf(false);
    const links = 2 * (unbroken < 0 ? this.#links : unbroken);
    this.#links = Math.max(MIN_LINKS, Math.min(MAX_LINKS, links));
  }
}

/** The request of the link at index `at`. @param stored what was read before the first */
export function toRequest(
  { key, keyspace }: { readonly key: Uint8Array; readonly keyspace: string },
  links: readonly Link[],
  at: number,
  stored: Pick<KeyValue, "revision"> | undefined,
): CompareAndSetRequest {
  const { old, value, ttlMs, skipDefaultTtl } = links[at] as Link;
  let expected: CompareAndSetRequest["expected"] = { $case: "absent", value: true };
  if (at === 0 && stored !== undefined) expected = { $case: "revision", value: stored.revision };
  else if (old !== undefined) expected = { $case: "value", value: old };
  return {
    key,
    keyspace,
    expected,
    update: value ? { $case: "newValue", value } : { $case: "remove", value: true },
    ttlMs: ttlMs ?? 0,
    keepTtl: ttlMs === undefined && old !== undefined,
    skipDefaultTtl,
    writeId: undefined,
  };
}
