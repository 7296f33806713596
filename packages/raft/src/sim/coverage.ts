/**
 * The rare events (*sites*) that a batch of simulation runs must reach. For example, runs that
 * never install a snapshot prove nothing about snapshots.
 */

export const SITES = [
  "leader-elected",
  "candidate-deposed",
  "conflict-truncated",
  "snapshot-taken",
  "snapshot-installed",
  "snapshot-stream-cut",
  "snapshot-resumed",
  "joint-config",
  "learner-promoted",
  "leader-removed",
  "member-replaced",
  "group-reopened",
  "group-removed",
  "bit-flipped",
  "bit-flip-found",
  "transfer-completed",
  "lease-held",
  "lease-lost",
  "quiesced",
  "read-answered",
  "read-retried",
  "read-refused",
  "session-opened",
  "session-retried",
  "session-answered-again",
  "proposal-superseded",
  "proposal-unknown",
  "proposal-refused",
  "frame-lost",
  "frame-repeated",
  "frame-overtaken",
  "one-way-cut",
  "shared-connection-broken",
  "deferred-promptly",
  "power-cut-lost-something",
  "torn-tail-cut",
  "wal-segment-collected",
  "wal-segment-made",
  "log-poisoned",
  "log-short-of-space",
  "disk-stalled",
  "process-stalled",
  "clock-jumped",
  "all-crashed",
  "state-behind-log",
] as const;

export type Site = (typeof SITES)[number];

/** How often each site was hit. */
export type Coverage = Readonly<Record<Site, number>>;

export class CoverageCounter {
  readonly counts = countEach(() => 0);

  hit(site: Site): void {
    this.counts[site] += 1;
  }
}

function countEach(countOf: (site: Site) => number): Record<Site, number> {
  return Object.fromEntries(SITES.map((site) => [site, countOf(site)])) as Record<Site, number>;
}

/** Adds the counts of many runs. */
export function addCoverage(total: Coverage | undefined, more: Coverage): Coverage {
  return total === undefined ? more : countEach((site) => total[site] + more[site]);
}

/** Sites that were never hit. */
export function missedSites(coverage: Coverage): readonly Site[] {
  return SITES.filter((site) => coverage[site] === 0);
}
