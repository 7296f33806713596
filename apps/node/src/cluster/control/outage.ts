/** The balancer's classification of silent nodes, which also affects the meta group's voters. */
export interface Outage {
  /** The active nodes that a majority has been unable to reach for `--replace-after`. */
  readonly overdue: readonly number[];
  /** The nodes that placement ignores: all overdue ones, or none if they cannot be replaced. */
  readonly lost: readonly number[];
}

export const NO_OUTAGE: Outage = { overdue: [], lost: [] };
