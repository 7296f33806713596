/** The status of a local cluster, in one line. */

import { closeChannel } from "@titan/platform/grpc-channel";
import { ClusterServiceDefinition, type GetStatusResponse } from "@titan/proto";
import { createClient } from "nice-grpc";
import { ClientError, Status } from "nice-grpc-common";
import { openNodeChannel } from "../../cluster/join/cluster-dialer.js";
import type { NodeTls } from "../../security/tls/node-tls.js";

const ASK_MS = 1_000;
const TIMEOUT_MS = 2_000;

/** Asks one node after the other until one answers. @throws when none does */
async function askAny(addresses: readonly string[], tls?: NodeTls): Promise<GetStatusResponse> {
  let failure: unknown = new Error("no node is running");
  for (const address of addresses) {
    const channel = openNodeChannel(address, tls);
    try {
      const client = createClient(ClusterServiceDefinition, channel);
      return await client.getStatus({}, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    } catch (error) {
      failure = error;
    } finally {
      closeChannel(channel);
    }
  }
  throw failure;
}

function whyUnknown(error: unknown): string {
  const isClosed = error instanceof ClientError && error.code === Status.UNAUTHENTICATED;
  return isClosed
    ? "access control is enabled: use titan status with a token"
    : "no node is responding";
}

/** `3/3 nodes up | 4/4 shards with a leader | n1 2, n2 1, n3 1 | 12 keys`. */
function statusLine({ cluster }: GetStatusResponse): string {
  if (cluster === undefined) return "the cluster is being created";
  const { nodes, shards, balancer, balancerPaused, divergent } = cluster;
  const up = nodes.filter(({ reachable }) => reachable);
  const led = shards.filter(({ leader }) => leader > 0).length;
  const moving = shards.filter(({ movingTo, movingFrom }) => movingTo + movingFrom > 0).length;
  const keys = shards.reduce((sum, shard) => sum + shard.keys, 0);
  const leads = up.map(({ node, leads: count }) => `${node?.nodeId ?? "?"} ${count}`).join(", ");
  return [
    `${up.length}/${nodes.length} nodes up`,
    `${led}/${shards.length} shards with a leader`,
    leads,
    `${keys} keys`,
    ...(moving > 0 ? [`${moving} moving`] : []),
    ...(balancerPaused ? ["balancer paused"] : []),
    ...(divergent.length > 0 ? [`${divergent.length} replicas DIFFER`] : []),
    ...(moving > 0 && balancer !== "" ? [balancer] : []),
  ].join(" | ");
}

/**
 * Shows the status periodically.
 * @returns a function that stops the updates
 */
export function watchStatus(
  addresses: readonly string[],
  show: (line: string) => void,
  tls?: NodeTls,
): () => void {
  let isEnded = false;
  let timer: NodeJS.Timeout | undefined;
  const look = async (): Promise<void> => {
    const line = await askAny(addresses, tls).then(statusLine, whyUnknown);
    if (isEnded) return;
    show(line);
    timer = setTimeout(() => void look(), ASK_MS);
  };
  void look();
  return () => {
    isEnded = true;
    clearTimeout(timer);
  };
}
