/**
 * A *selection* reads several ranges as one, and can pass over keys without returning them. Each
 * range, or *part*, has a *head* with which all its keys begin. The merged order is that of the
 * *tails*, which are the rest of the keys, and then that of the parts.
 *
 * A backend serves a selection by answering *probes*, which are short reads of one part on one
 * shard. No cursor stays open between them, so they can be spread over time and over nodes.
 * Backends compare *names*, which are keys as Latin-1 strings.
 */

export const MAX_PARTS = 1000;

/**
 * What becomes of equal tails: `each` keeps them all, `any` keeps the first, and `all` keeps the
 * first if every part has that tail. The order is that of the contract's numbers.
 */
export const MATCHES = ["each", "any", "all"] as const;
export type Match = (typeof MATCHES)[number];

/** The keys from `head + from` up to, but not including, `head + to`. */
export interface SelectionPart {
  readonly head: string;
  readonly from: string;
  readonly to: string;
}

export interface KeySelection {
  /** Equal tails come in this order, whatever the direction of the scan. */
  readonly parts: readonly SelectionPart[];
  readonly match: Match;
  /** How many keys are passed over before the first row. */
  readonly skip: number;
  /** Only passes over keys, and returns no rows. */
  readonly countOnly: boolean;
}

/** Asks for the first `limit` keys of a part, in the direction of the scan. */
export interface Probe extends SelectionPart {
  readonly shard: number;
  readonly limit: number;
  /** Whether the keys are only counted. */
  readonly passes: boolean;
}

export interface Probed {
  /** It is below the probe's limit only if the part has ended. */
  readonly count: number;
  /** After a pass, this has only the tail at which the limit was reached, if it was. */
  readonly tails: readonly string[];
}

/** The costs of probes. One unit of work is counting one key within an index in memory. */
const WORK = { seek: 400, copiedKey: 40 };

export function workOf({ passes }: Probe, { count }: Probed): number {
  return WORK.seek + count * (passes ? 1 : WORK.copiedKey);
}

/** Answers a probe by listing keys, for a backend that has no faster way. */
export function probeNames(
  names: Iterable<string>,
  { head, limit, passes }: Pick<Probe, "head" | "limit" | "passes">,
): Probed {
  const tails: string[] = [];
  let count = 0;
  for (const name of names) {
    count += 1;
    if (!passes || count === limit) tails.push(name.slice(head.length));
    if (count === limit) break;
  }
  return { count, tails };
}
