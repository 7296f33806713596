/** The checks of a named session that a node makes before any shard sees its write. */

import { KvError } from "../model/kv/kv-error.js";
import type { ClusterMap } from "../model/map/cluster-map.js";
import { refusalUntilRaised } from "../model/map/feature-level.js";
import type { WriteId } from "../shard/commands/definition.js";
import { namedStampOf } from "../shard/commands/session-id.js";
import type { ClusterView } from "./shard-routes.js";

/** Returns `SESSION_EXPIRED` if the cluster must not open this session, or `NO_LEADER` if it cannot yet. */
export function refusalOfNamed(map: ClusterMap, sessionId: Uint8Array): KvError | undefined {
  const early = refusalUntilRaised(map);
  if (early !== undefined) return early;
  // A promoted standby has the writes of its primary, but not their sessions.
  const promotedAtMs = map.promotion?.atMs;
  if (promotedAtMs === undefined || namedStampOf(sessionId) > promotedAtMs) return undefined;
  const message = "the session began before this cluster was promoted: this write was not done";
  const metadata = { stamp: String(promotedAtMs + 1) };
  return new KvError({ code: "SESSION_EXPIRED", message, metadata });
}

/**
 * Returns `SESSION_EXPIRED` if this node's replicas show that one of these shards has no place for a named
 * session. A write that is not atomic would otherwise be applied on the others, and could not be sent
 * again under a new ID.
 */
export function refusalByShards(
  view: Pick<ClusterView, "replica">,
  shards: Iterable<number>,
  writeId: WriteId | undefined,
): KvError | undefined {
  if (writeId?.checksum === undefined) return undefined;
  for (const shard of shards) {
    const refusal = view.replica(shard)?.refusalOfSession?.(writeId.sessionId);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}
