/** The call of `titan init`, which is the only administrative call that an empty node serves. */

import type { InitClusterRequest, InitClusterResponse } from "@titan/proto";
import { type ClusterParts, knowsLeaders } from "../../cluster/admin/cluster.js";
import type { Founding } from "../../cluster/join/founding.js";
import type { NodeIdentity } from "../../cluster/join/node-identity.js";
import { ADMIN_STEP } from "./access-rules.js";
import type { CallRules } from "./call-definition.js";

export const INIT_CALL: CallRules = {
  access: { ...ADMIN_STEP, worksEmpty: true },
  onStandby: "allow",
  pacing: "poll",
};

export interface InitDeps {
  readonly founding: Founding;
  /** The identity with which the node has started. */
  readonly identity: NodeIdentity;
  /** Undefined until the node belongs to a cluster. */
  readonly openCluster: () => ClusterParts | undefined;
}

export async function initCluster(
  { founding, identity, openCluster }: InitDeps,
  { dryRun }: InitClusterRequest,
): Promise<InitClusterResponse> {
  if (!dryRun) await founding.request();
  const cluster = openCluster();
  return {
    clusterId: cluster?.map.current.clusterId ?? identity.member?.clusterId ?? "",
    serving: cluster !== undefined && knowsLeaders(cluster),
    founders: founding.founders.map(({ id, grpcAddr }) => `${id}@${grpcAddr}`).toSorted(),
    missing: [...founding.missing],
  };
}
