/** What the balancer has decided about silent nodes. The map's voters follow it too. */
export interface Outage {
  /** The active nodes that a majority has missed for `--replace-after`. */
  readonly overdue: readonly number[];
  /** The nodes that placement ignores: all overdue ones, or none if they cannot be replaced. */
  readonly lost: readonly number[];
}

export const NO_OUTAGE: Outage = { overdue: [], lost: [] };
