/**
 * Implements StandbyService. A *restorer* (in `@titan/client/backup`) applies the primary's continuous
 * backup to this read-only cluster. It *claims* the standby with a new *term*, which locks out earlier
 * restorers, and then reports its progress. *Promotion* makes the standby an ordinary cluster.
 */

import type {
  ClaimStandbyRequest,
  GetStandbyRequest,
  ListStandbyKeysRequest,
  ProbeClusterRequest,
  PromoteStandbyRequest,
  UpdateStandbyRequest,
} from "@titan/proto";
import type { AccessControl } from "../../calls/access/access-control.js";
import { ADMIN_CALL, ADMIN_STEP_CALL, PUBLIC_CALL } from "../../calls/rpc/call-definition.js";
import type { Calls, ServiceHandlers } from "../../calls/rpc/calls.js";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import { ADMIN_CHANGE, changeEverywhere } from "../../cluster/admin/cluster-admin.js";
import { ALL_KEYS } from "../../cluster/admin/count-keys.js";
import { requireTerm, STANDBY_RESTORE } from "../../cluster/admin/standby-term.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { standbyRefusal } from "../../model/kv/standby-refusal.js";
import type { AccessState } from "../../model/map/access-state.js";
import { type MapNode, presentNodes } from "../../model/map/cluster-map.js";
import { LINEARIZABLE } from "../../routing/replication.js";
import type { Router } from "../../routing/router.js";
import { PROMOTED_REVISION } from "../../shard/shard-clock.js";
import { nodeCapacities } from "../backup/node-capacities.js";
import { fenceQuorumWrites } from "../backup/quorum-fence.js";
import { toCatalog } from "./standby-catalog.js";
import {
  PROGRESS_RESTORE,
  readProgress,
  requireConfirmed,
  toPromotion,
  toStatus,
  writeProgress,
} from "./standby-progress.js";

type Parts = ClusterParts & { readonly router: Router };

/**
 * The timeout for the majority's confirmation. It is half the time that a backup waits for the
 * answer to its probe.
 */
const CONFIRM = { timeoutMs: 1_000 };
const MAX_HOLDER_LENGTH = 64;
const MAX_POSITION_BYTES = 4096;
const MAX_REVISION_FLOOR = 8e15;
/**
 * The primary's cluster ID is validated, because it comes from the restorer and is later sent in a
 * header.
 */
const CLUSTER_ID = /^[\w-]{1,64}$/;

export function createStandbyService(
  parts: () => Parts,
  access: Pick<AccessControl, "adminIn">,
  calls: Calls,
): ServiceHandlers<"standby"> {
  return {
    listStandbyKeys: calls.read(ADMIN_STEP_CALL, (request) => listKeys(parts(), request)),
    getStandby: calls.read(ADMIN_STEP_CALL, (request) => describe(parts(), request)),
    claimStandby: calls.write(ADMIN_CALL, (request) => claim(parts(), request)),
    updateStandby: calls.write(ADMIN_STEP_CALL, (request, context) =>
      update(parts(), request, (rules) => access.adminIn(rules, context)),
    ),
    promoteStandby: calls.write(ADMIN_CALL, (request) => promote(parts(), request)),
    // This call is public, since it only confirms a random cluster ID that the caller already
    // knows.
    probeCluster: calls.read(PUBLIC_CALL, async (request) => ({
      isMember: await isMember(parts(), request),
    })),
  };
}

/**
 * Whether this node is a member of the given cluster, and is not one of the nodes in `except`. A
 * node may learn late that it has left, and must not be mistaken for a second cluster meanwhile. So
 * if it is leaving, or its map shares a node with the caller's cluster, it first confirms its map
 * with a majority.
 */
export async function isMember(
  { map, meta, self, addresses }: Pick<Parts, "map" | "meta" | "self" | "addresses">,
  { clusterId, except }: ProbeClusterRequest,
): Promise<boolean> {
  if (map.current.clusterId !== clusterId) return false;
  if (except === undefined) return true;
  const listed = except.split(",");
  const isListed = ({ grpcAddr }: MapNode): boolean => listed.includes(grpcAddr);
  // The caller may know this node by a new address that the map does not have yet.
  if (addresses.locate(map.current).some((node) => node.number === self && isListed(node)))
    return false;
  const unlistedSelf = (): MapNode | undefined =>
    presentNodes(map.current).find((node) => node.number === self && !isListed(node));
  const own = unlistedSelf();
  if (own === undefined) return false;
  if (own.state === "active" && !presentNodes(map.current).some(isListed)) return true;
  return meta.refresh(CONFIRM).then(
    () => unlistedSelf() !== undefined,
    () => false,
  );
}

async function listKeys({ router }: Parts, { keyspace, cursor }: ListStandbyKeysRequest) {
  const { number } = router.keyspace(keyspace);
  const request = { ...ALL_KEYS, keyspace: number, cursor };
  for await (const page of router.scan(request, LINEARIZABLE, { ...ADMIN_CHANGE, isOnePage: true }))
    return { keys: page.entries.map(({ key }) => key), cursor: page.cursor };
  return {};
}

async function describe(parts: Parts, { withNodes }: GetStandbyRequest) {
  const { map, meta, router, clock, clusterClock } = parts;
  await meta.refresh(ADMIN_CHANGE);
  const { standby, keyspaces: own } = map.current;
  if (standby === undefined) return { promotion: toPromotion(map.current) };
  const progress = await readProgress(router, ADMIN_CHANGE);
  const { term, holder } = standby;
  const status = toStatus(standby, progress, clusterClock.nowMs());
  const nodes = withNodes === true ? await nodeCapacities(parts, ADMIN_CHANGE.timeoutMs) : [];
  const keyspaces = own.map(({ name, number }) => ({ name, id: standby.sources[number] ?? 0 }));
  const wallMs = Math.floor(clock.wallMs());
  const sources = withNodes === true ? { keyspaces } : undefined;
  return { standby: status, term, holder, progress, nodes, sources, wallMs };
}

async function claim(parts: Parts, { term, holder, promoting }: ClaimStandbyRequest) {
  if (term < 1) throw invalidField("term", "must be at least 1");
  if (holder.length > MAX_HOLDER_LENGTH)
    throw invalidField("holder", `has at most ${MAX_HOLDER_LENGTH} characters`);
  await changeEverywhere(parts, { type: "claim-standby", term, holder, isPromoting: promoting });
  await fence(parts, term, 0);
  return { progress: await readProgress(parts.router, ADMIN_CHANGE) };
}

async function fence(parts: Parts, run: number, step: number): Promise<void> {
  for (const restoreId of [STANDBY_RESTORE, PROGRESS_RESTORE])
    await parts.router.restores.fence({ restoreId, run, step }, ADMIN_CHANGE);
  await fenceQuorumWrites(parts, ADMIN_CHANGE);
}

/**
 * Records a restorer's update. The progress is written before the map is changed, because it
 * announces a change of keyspaces and marks a load as complete.
 */
async function update(
  parts: Parts,
  request: UpdateStandbyRequest,
  adminIn: (rules: AccessState) => string | undefined,
) {
  const { term, sequence, progress } = request;
  if (sequence < 1) throw invalidField("sequence", "must be at least 1");
  if (progress === undefined || Buffer.byteLength(progress.position) > MAX_POSITION_BYTES)
    throw invalidField("progress", `needs a position of at most ${MAX_POSITION_BYTES} bytes`);
  const isLoading = progress.partial && progress.momentMs === 0;
  // This node may have missed a change of `isLoading`, or of the users.
  await parts.meta.refresh(ADMIN_CHANGE);
  const standby = await requireTerm(parts, term, ADMIN_CHANGE);
  await requireConfirmed(parts.router, request, ADMIN_CHANGE);
  const context = { map: parts.map.current, standby, adminIn };
  const { catalog, warnings = [] } = request.catalog
    ? toCatalog(request.catalog, { ...context, secret: parts.quorum.newSecret() })
    : {};
  await writeProgress(parts.router, request, progress, ADMIN_CHANGE);
  if (catalog !== undefined || isLoading !== standby.isLoading)
    await changeEverywhere(parts, { type: "update-standby", term, sequence, isLoading, catalog });
  return { warnings };
}

async function promote(parts: Parts, request: PromoteStandbyRequest) {
  const { map, meta, router, clusterClock } = parts;
  const { term, acceptPartial, revisionFloor } = request;
  if (revisionFloor > MAX_REVISION_FLOOR)
    throw invalidField("revision_floor", `must be at most ${MAX_REVISION_FLOOR}`);
  await meta.refresh(ADMIN_CHANGE);
  if (map.current.promotion !== undefined) return { promotion: toPromotion(map.current) };
  const { isPromoting } = await requireTerm(parts, term, ADMIN_CHANGE);
  if (!isPromoting) throw invalidField("term", "was not claimed for a promotion");
  await fence(parts, term, Number.MAX_SAFE_INTEGER);
  const progress = await readProgress(router, ADMIN_CHANGE);
  const { momentMs = 0, partial = true, primaryClusterId = "" } = progress ?? {};
  if (partial && !acceptPartial) throw standbyRefusal(momentMs === 0 ? "loading" : "applying");
  await router.raiseRevisions(Math.max(revisionFloor, PROMOTED_REVISION), ADMIN_CHANGE);
  const atMs = clusterClock.nowMs();
  const promotion = {
    atMs,
    isPartial: partial,
    ...(momentMs > 0 && { momentMs }),
    ...(CLUSTER_ID.test(primaryClusterId) && { primaryClusterId }),
  };
  await changeEverywhere(parts, { type: "promote-standby", term, promotion });
  return { promotion: toPromotion(map.current) };
}
