/** Collects the limits and free space of every node, for backups and restores. */

import { GetStatusResponse, type NodeCapacity } from "@titan/proto";
import type { Cluster } from "../../cluster/admin/cluster.js";
import { ACTIVITY } from "../../cluster/control/report-calls.js";
import { presentNodes } from "../../model/map/cluster-map.js";

type Parts = Pick<Cluster, "map" | "calls">;

const MAX_WAIT_MS = 5_000;
/** Every backup waits for the disk check, but for at most half of this time. */
const DISK_CHECK_MS = 2_000;

/** Asks every node for its capacity, and omits those that do not answer. */
export async function nodeCapacities(
  { map, calls }: Parts,
  timeoutMs: number,
): Promise<NodeCapacity[]> {
  const scope = { timeoutMs: Math.min(MAX_WAIT_MS, timeoutMs / 2) };
  const answers = await Promise.allSettled(
    presentNodes(map.current).map(async ({ number }): Promise<NodeCapacity> => {
      const activity = await calls.call(number, ACTIVITY, undefined, scope);
      const { status, minFreeBytes, compresses } = activity;
      return {
        node: number,
        status: GetStatusResponse.decode(Buffer.from(status, "base64")),
        minFreeBytes,
        compresses,
      };
    }),
  );
  return answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
}

/** Whether so many nodes are below `--min-free-bytes` that a shard may have no majority with room. */
export async function areDisksFull(parts: Parts): Promise<boolean> {
  const nodes = await nodeCapacities(parts, DISK_CHECK_MS);
  const full = nodes.filter(
    ({ status, minFreeBytes }) => (status?.store?.diskFreeBytes ?? Infinity) < minFreeBytes,
  );
  const replicas = Math.min(parts.map.current.replicationFactor, nodes.length);
  return full.length > 0 && 2 * full.length >= replicas;
}
