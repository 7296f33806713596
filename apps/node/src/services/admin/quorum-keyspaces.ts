/** Creates quorum keyspaces. */

import { checkTtl } from "../../model/kv/limits.js";
import { FEATURE_LEVELS } from "../../model/map/feature-level.js";
import { checkLevel } from "../../routing/quorum/tally.js";
import type { QuorumLevels } from "../../routing/replication.js";
import type { ClusterParts } from "./cluster.js";
import { ADMIN_CHANGE } from "./cluster-admin.js";
import { requireFeatureLevel } from "./raise-feature-level.js";

interface NewQuorumKeyspace extends QuorumLevels {
  readonly name: string;
  readonly defaultTtlMs: number;
  readonly sloppy?: boolean | undefined;
  readonly savedRules?: boolean | undefined;
}

/** @throws KvError `FIELD_INVALID`, `KEYSPACE_EXISTS`, `CLUSTER_STATE`, and as `MetaGroup.change` */
export async function createQuorumKeyspace(
  cluster: ClusterParts,
  request: NewQuorumKeyspace,
): Promise<void> {
  const { name, defaultTtlMs, r = "quorum", w = "quorum", sloppy = false, savedRules } = request;
  const { replicationFactor } = cluster.map.current;
  checkTtl(defaultTtlMs);
  checkLevel("r", r, replicationFactor);
  checkLevel("w", w, replicationFactor);
  await requireFeatureLevel(cluster, FEATURE_LEVELS.quorum, "quorum keyspaces need");
  const quorum = { r, w, sloppy, savedRules };
  const secret = cluster.quorum.newSecret();
  await cluster.meta.change(
    { type: "create-quorum-keyspace", name, defaultTtlMs, quorum, secret },
    ADMIN_CHANGE,
  );
}
