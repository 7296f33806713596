/** Chooses the *route* of a try, which is an endpoint with its open connection. */
import { Consistency, type GetRequest } from "@titan/proto";
import type { EndpointPool, Route } from "../routing/endpoint-pool.js";
import type { LeaderRoutes } from "../routing/leader-routes.js";

/** A node that has not been heard for this long is probed. */
const TRUST_MS = 1_000;
/**
 * A shorter limit for quorum writes that cannot be resent elsewhere, since no election would unblock
 * them.
 */
const QUORUM_TRUST_MS = 250;

/** Where a call should go. Without a target or a key, any endpoint will do. */
export interface Destination {
  /** The only address that may take the call. Connecting to it is tried once. */
  readonly target?: string | undefined;
  /** The call prefers the leader of this key's shard. */
  readonly key?: Uint8Array | undefined;
  /** The key is in a quorum keyspace, so any of its replicas will do. */
  readonly isQuorum?: boolean;
  /** Set for a read that any replica serves without its peers. */
  readonly stale?: { readonly key: Uint8Array | undefined } | undefined;
  /** The call goes here if this address is connected and fit, until a try fails. */
  readonly prefers?: string | undefined;
  /** These addresses were silent, so any other is preferred. */
  readonly besides?: readonly string[];
  /** A lower limit on tries, for a caller that does its own retrying. */
  readonly maxAttempts?: number;
}

/** The `stale` of a request's destination. A read with a bound on its age may need the leader. */
export function staleReadOf({
  key,
  read,
}: Partial<Pick<GetRequest, "key" | "read">>): Destination["stale"] {
  const isBounded = read !== undefined && (read.maxStalenessMs > 0 || read.atLeast.length > 0);
  return read?.consistency === Consistency.STALE && !isBounded ? { key } : undefined;
}

/**
 * @param prefers the destination's preference, until a try has failed
 * @param isAfterFailure whether the call's last try has failed
 * @returns undefined if the try has to connect first
 */
export function chooseRoute(
  { pool, routes }: { readonly pool: EndpointPool; readonly routes: LeaderRoutes },
  { target, key, besides, isQuorum, stale }: Destination,
  prefers: string | undefined,
  isAfterFailure: boolean,
): Route | undefined {
  if (target !== undefined) return undefined;
  const preferred = prefers === undefined ? undefined : pool.routeIfUp(prefers);
  if (preferred !== undefined) return preferred;
  if (stale !== undefined && !isAfterFailure) return routes.currentForStale(stale.key, besides);
  return isQuorum ? routes.currentReplica(key, besides) : routes.current(key, besides);
}

/** Whether the route's node may have failed. @param mayOverlap whether the call can be copied */
export function needsProbe(
  routes: LeaderRoutes,
  route: Route,
  { target, isQuorum }: Destination,
  mayOverlap: boolean,
): boolean {
  if (target !== undefined) return false;
  return routes.health.isInDoubt(route, isQuorum && !mayOverlap ? QUORUM_TRUST_MS : TRUST_MS);
}
