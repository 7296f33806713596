/** The types of the findings of `titan doctor`. */
import type { ClusterStatus, NodeStatus } from "../features/admin/cluster-status.js";

/** A problem means that something fails or is about to. A warning means that reserves are low. */
export type Severity = "ok" | "warning" | "problem";

/** What a finding is about. These names are stable, since scripts test them. */
export type Check =
  | "endpoint"
  | "cluster"
  | "coverage"
  | "access"
  | "disk"
  | "memory"
  | "index"
  | "requests"
  | "nodes"
  | "map"
  | "meta-leader"
  | "leaving"
  | "versions"
  | "clocks"
  | "troubles"
  | "shard-leaders"
  | "replicas"
  | "machines"
  | "lag"
  | "divergence"
  | "quorum"
  | "transactions"
  | "balancer"
  | "even-leaders";

export interface Finding {
  readonly severity: Severity;
  readonly check: Check;
  /** One sentence that says what was found and what it means. */
  readonly meaning: string;
  /** What to do; `undefined` where nothing has to be done. */
  readonly advice: string | undefined;
  /** Whether the finding keeps `--wait` waiting. By default, that depends on `check`. */
  readonly delaysRestart?: boolean;
}

/** A problem or warning with the findings that follow from it. Its advice resolves all of them. */
export interface Cause extends Finding {
  readonly effects: readonly Finding[];
}

/** How a finding relates to others. Findings with the same `cause` form one {@link Cause}. */
export interface Relation extends Pick<Finding, "delaysRestart"> {
  readonly cause?: string | undefined;
  /** Whether the finding describes the cause itself. */
  readonly isRoot?: boolean;
}

/** A finding as a check returns it. */
export type Observation = Finding & Relation;

/** Worst first. */
export const SEVERITIES: readonly Severity[] = ["problem", "warning", "ok"];

/** The cause shared by the findings that result from some node being down, or from an election. */
export const OUTAGE = "outage";
export const PAUSED_BALANCER = "paused balancer";
export const nodeCause = (nodeId: string): string => `node ${nodeId}`;
export const diskCause = (nodeId: string): string => `disk of ${nodeId}`;
export const damageCause = (nodeId: string): string => `damage on ${nodeId}`;

export const rootOf = (cause: string): Relation => ({ cause, isRoot: true });

/** Why an endpoint gave no status. */
export interface EndpointFailure {
  readonly message: string;
  readonly reason?: string | undefined;
  /** The `metadata.layer` of the error. */
  readonly layer?: string | undefined;
  readonly advice?: string | undefined;
}

/** The result of asking one endpoint for its status. */
export type StatusAnswer<Failure extends EndpointFailure = EndpointFailure> =
  | { readonly kind: "status"; readonly status: NodeStatus }
  | { readonly kind: "no-status"; readonly endpoint: string; readonly failure: Failure };

/** A node that answered, with the cluster as it sees it. */
export interface View extends NodeStatus {
  readonly cluster: ClusterStatus;
}

export function ok(check: Check, meaning: string, advice?: string): Finding {
  return { severity: "ok", check, meaning, advice };
}

type Observe = (check: Check, meaning: string, advice: string, relation?: Relation) => Observation;

export const warning: Observe = withSeverity("warning");
export const problem: Observe = withSeverity("problem");

function withSeverity(severity: Severity): Observe {
  return (check, meaning, advice, relation) => ({ severity, check, meaning, advice, ...relation });
}

/** Returns `found`, or `fine` when nothing was found. */
export function orFine(found: readonly Observation[], fine: Finding): readonly Observation[] {
  return found.length === 0 ? [fine] : found;
}

/** A list spells out this many names, and counts the rest. */
const MAX_NAMES = 8;

/** `n1`, `n1 and n2`, `n1, n2 and 40 more`. */
export function listed(names: readonly (string | number)[]): string {
  const shown = names.length > MAX_NAMES ? names.slice(0, MAX_NAMES) : names.slice(0, -1);
  const rest = names.length > MAX_NAMES ? `${names.length - MAX_NAMES} more` : names.at(-1);
  return shown.length === 0 ? `${rest ?? ""}` : `${shown.join(", ")} and ${rest ?? ""}`;
}

/** `shard 3`, `shards 3 and 5`, `all 16 shards`. */
export function shardsNamed(
  shards: readonly { readonly shard: number }[],
  totalCount: number,
): string {
  if (shards.length === totalCount && totalCount > 1) return `all ${totalCount} shards`;
  return `${shards.length === 1 ? "shard" : "shards"} ${listed(shards.map(({ shard }) => shard))}`;
}

/** Capitalizes the first letter. */
export function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
