/**
 * Decides which denials of one second are logged. Anybody can cause denials, so the rest are only
 * counted, to protect the disk. Each caller has a share that no other caller can use up.
 */

/** The number of denials that are logged, whoever causes them. */
const SHARED_LINES = 100;
/** The number of each caller's denials that are logged even after those. */
const LINES_PER_CALLER = 10;
/** The number of users is limited by the cluster map, but that of hosts is not. */
const MAX_HOSTS = 100;

export class DenialQuota {
  /** The number of denials that were not logged, by user. */
  readonly omitted = new Map<string | undefined, number>();
  readonly #byUser = new Map<string, number>();
  /** Callers without a user are told apart by their host. */
  readonly #byHost = new Map<string, number>();
  #total = 0;

  /** Counts a denial. @returns whether to log it */
  admit(user: string | undefined, address: string): boolean {
    this.#total += 1;
    const ofCaller = user === undefined ? this.#countHost(address) : increment(this.#byUser, user);
    if (this.#total <= SHARED_LINES || ofCaller <= LINES_PER_CALLER) return true;
    increment(this.omitted, user);
    return false;
  }

  #countHost(address: string): number {
    const host = address.replace(/:\d+$/, "");
    if (this.#byHost.size >= MAX_HOSTS && !this.#byHost.has(host)) return Number.POSITIVE_INFINITY;
    return increment(this.#byHost, host);
  }
}

function increment<Name>(counts: Map<Name, number>, name: Name): number {
  const count = (counts.get(name) ?? 0) + 1;
  counts.set(name, count);
  return count;
}
