/**
 * Implements `--auto-join`, with which one command line serves for a first start, a new node and a
 * node that has lost its disk.
 *
 * A cluster is created only on evidence that none exists: every node of `--peers` responds and is
 * empty, no seed knows a cluster, and no member dials this node. While a listed node does not
 * respond, the others wait.
 */

import type { HelloResponse } from "@titan/proto";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import type { Settings } from "../../model/settings/settings.js";
import { DialFailure, digestOfPeers } from "./cluster-dialer.js";
import { foundersMap } from "./level-checks.js";
import {
  bootstrapMap,
  describeMissing,
  greet,
  isUnknownToClusters,
  joinCluster,
  type MembershipDeps,
  pause,
  waitingLog,
} from "./membership.js";

const HAS_LEFT = {
  problem:
    "this node has left a cluster, so it can only join one. To create a new one, empty its data directory",
};

/**
 * @param hasLeft whether the directory was emptied after a departure, which proves that a cluster exists
 * @throws NodeError `NODE_CLUSTER_REFUSED`, `NODE_STOPPED`
 */
export async function autoJoin(
  { peers, join }: Pick<Settings, "peers" | "join">,
  hasLeft: boolean,
  deps: MembershipDeps,
): Promise<ClusterMap> {
  const { self } = deps;
  const others = peers.filter(({ id }) => id !== self.id);
  const isListed = others.length < peers.length;
  const isFirst = isListed && others.every(({ id }) => self.id < id);
  const digest = digestOfPeers(peers);
  const reportWaiting = waitingLog(deps, "waiting for a cluster, or for all nodes of --peers");
  let isUnclaimed = false;
  for (;;) {
    const [greetings, seeds] = await Promise.all([
      Promise.all(others.map((peer) => greet(peer, digest, deps))),
      Promise.all(join.map((address) => greetSeed(address, deps))),
    ]);
    const answers = [...greetings.map(({ answer }) => answer), ...seeds];
    const members = answers.flatMap((answer) => (answer?.clusterId ? answer : []));
    const areAllUp = greetings.every(({ answer }) => answer !== undefined);
    deps.setBootstrapping(isListed && areAllUp && members.length === 0);
    const admitted = members.find(({ map }) => map.length > 0);
    if (admitted !== undefined) return foundersMap(admitted);
    if (members.length > 0) {
      const addresses = [...others.map(({ grpcAddr }) => grpcAddr), ...join];
      return joinCluster(addresses, deps, { replace: true });
    }
    const missing = greetings.filter(({ answer }) => answer?.peersDigest !== digest);
    if (missing.length > 0 || !isFirst) {
      isUnclaimed = false;
      reportWaiting(missing.map(describeMissing));
    } else if (hasLeft) {
      reportWaiting([HAS_LEFT]);
    } else if (isUnclaimed) {
      return bootstrapMap(greetings, deps);
    } else {
      // This check takes seconds, so the peers are asked again afterwards.
      isUnclaimed = await isUnknownToClusters(deps, reportWaiting);
    }
    await pause(deps);
  }
}

async function greetSeed(
  address: string,
  { self, dialer, signal }: MembershipDeps,
): Promise<HelloResponse | undefined> {
  try {
    return await dialer.hello(address, { nodeId: self.id, joinToken: self.joinToken }, signal);
  } catch (error) {
    if (error instanceof DialFailure) return undefined;
    throw error;
  }
}
