/** Starts a node's cluster components: network, storage, Raft host, meta group and workers. */

import type { RaftHost } from "@titan/raft";
import { started } from "../../model/kv/kv-error.js";
import { META_GROUP } from "../../model/map/cluster-map.js";
import { type Cluster, runningCluster } from "../admin/cluster.js";
import { activityOf, describeBalancer } from "../balancer/activity.js";
import { serveReplicaChanges } from "../balancer/replica-change.js";
import { campaignEarly } from "../control/first-leader.js";
import { CHANGE_MAP, MetaGroup, MetaMachine } from "../control/meta-group.js";
import { metaFounders } from "../control/meta-reconciler.js";
import { serveAudits } from "../integrity/auditor.js";
import { serveClones } from "../split/split-driver.js";
import { openNetwork } from "./open-network.js";
import { divergenceMarker } from "./open-replicas.js";
import { openStorage } from "./open-storage.js";
import type { ClusterSetup } from "./setup.js";
import { startHost } from "./start-host.js";
import { type StartedWorkers, startWorkers } from "./start-workers.js";

/** @throws NodeError `NODE_ADDRESS`; what the transport, the log and the store throw */
export async function openCluster(setup: ClusterSetup): Promise<Cluster> {
  // Peers call as soon as the host starts, so the earlier stages must work without the later ones.
  let host: RaftHost | undefined;
  let meta: MetaGroup | undefined;
  let work: StartedWorkers | undefined;
  let freeBytes: number | undefined;
  const network = await openNetwork(setup, {
    groups: () => host?.groups() ?? [],
    hasLeader: () => meta?.leader !== undefined,
  });
  const storage = openStorage(setup, network, {
    host: () => host,
    meta: () => started(meta),
    freeBytes: () => freeBytes,
    workerFindings: () => ({
      balancer: work === undefined ? "" : describeBalancer(work.balancer.status()),
      activity: work && activityOf(work.balancer.status()),
      divergent: work?.auditor.divergent ?? [],
    }),
    onSealed: () => work?.splits.nudge(),
  });
  const parts = { ...network, ...storage };
  const { self, map, calls, clock, replicas, forks } = parts;
  await forks.load();
  calls.serve(CHANGE_MAP, (body, scope) => started(meta).serve(body, scope));
  serveReplicaChanges(calls, replicas);
  serveClones(calls, replicas);
  serveAudits(calls, replicas, (shard) => work?.auditor.request(shard), divergenceMarker(setup));
  setup.servePeers(parts);
  host = await startHost(setup, parts, (bytes) => (freeBytes = bytes));
  parts.condition.host = host;
  try {
    const machine = new MetaMachine((next) => map.offer(next));
    const group = await host.openGroup({
      group: META_GROUP,
      stateMachine: machine,
      // After epoch 1 the group already exists, and its leader adds this node if necessary.
      ...(setup.map.epoch === 1 && { founders: metaFounders(setup.map) }),
      options: { compaction: { everyEntries: 10_000, keepEntries: 1_000, keepBytes: Infinity } },
    });
    const { random } = setup.data.ports;
    meta = new MetaGroup({ self, map, calls, clock, group, machine, random, host });
    map.catchUp = meta.catchUp.bind(meta);
    campaignEarly(group, () => group.status().config.voters, { self, calls, clock });
    work = startWorkers(setup, parts, { meta, group, machine });
    return runningCluster({ ...parts, ...work, meta, host }, work.workers, setup.logger);
  } catch (error) {
    await Promise.allSettled([host.close(), storage.quorum.close()]);
    throw error;
  }
}
