/** What the clients and nodes of an aging run do. */

export const TURNOVERS = [
  "overwrites",
  "deletes",
  "ttls",
  "range deletions",
  "transactions",
  "jobs",
  "leases",
  "watches",
  "quorum keys",
  "keyspaces",
  "clients",
] as const;
export type TurnoverName = (typeof TURNOVERS)[number];

export interface AgingPlan {
  readonly lastingKeys: number;
  readonly valueBytes: number;
  readonly turnovers: readonly TurnoverName[];
  /** How the nodes take turns to restart during the turnover. */
  readonly restarts: readonly ("stop" | "kill" | "power cut")[];
  readonly hasOpenSnapshot: boolean;
  /** Whether one of three nodes stays down until the last measurement. */
  readonly hasAbsentMember: boolean;
}
