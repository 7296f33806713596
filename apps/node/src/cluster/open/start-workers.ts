/** Starts a node's background workers. */

import type { RaftGroup } from "@titan/raft";
import { loggingAs } from "../../model/logger.js";
import { nodeOf } from "../../model/map/cluster-map.js";
import { type Cluster, Workers } from "../admin/cluster.js";
import { BALANCER_DEFAULTS, Balancer } from "../balancer/balancer.js";
import { ClusterPort } from "../balancer/cluster-balancer.js";
import { DroppedKeyspaces } from "../control/dropped-keyspaces.js";
import type { MetaGroup, MetaMachine } from "../control/meta-group.js";
import { MetaReconciler } from "../control/meta-reconciler.js";
import type { WorkerDeps } from "../control/worker-deps.js";
import { Auditor } from "../integrity/auditor.js";
import { ReplicaRepairer } from "../integrity/replica-repairer.js";
import { AddressReconciler } from "../join/address-reconciler.js";
import { SplitDriver } from "../split/split-driver.js";
import type { Network } from "./open-network.js";
import { divergenceMarker, presentShards } from "./open-replicas.js";
import type { Storage } from "./open-storage.js";
import type { ClusterSetup } from "./setup.js";

export interface StartedWorkers extends Pick<Cluster, "balancer" | "auditor"> {
  readonly splits: SplitDriver;
  readonly workers: Workers;
}

export function startWorkers(
  setup: ClusterSetup,
  parts: Network & Storage,
  { meta, group, machine }: { meta: MetaGroup; group: RaftGroup; machine: MetaMachine },
): StartedWorkers {
  const { settings, data, log, dialer, logger } = setup;
  const { self, map, clock, calls, replicas, reports, finder, repair } = parts;
  const deps: WorkerDeps = { self, clock, map, meta, replicas, reports, calls, logger };
  const workers = new Workers();
  const balancer = new Balancer(new ClusterPort(loggingAs("balancer", { ...deps, repair })), {
    ...BALANCER_DEFAULTS,
    replaceAfterMs: settings.replaceAfter === 0 ? Infinity : settings.replaceAfter,
  });
  workers.start(new MetaReconciler({ ...deps, group, machine, balancer }));
  // The replicas and the quorum store serve until the cluster closes, so they are not workers.
  workers.start(parts.clones);
  const splits = workers.start(new SplitDriver(loggingAs("balancer", deps)));
  replicas.start(presentShards(log, map.current));
  for (const worker of [parts.detector, reports, parts.quotas]) workers.start(worker);
  parts.quorum.start();
  for (const worker of [repair, parts.memory, parts.transactions]) workers.start(worker);
  const address = { self: setup.self, number: self, map, meta, dialer, finder, clock, logger };
  workers.start(new AddressReconciler(address));
  workers.start(finder);
  map.onChange((next) => {
    if (nodeOf(next, self)?.state === "left") setup.onLeft();
    data.directory.writeMap(next).catch((error: unknown) => {
      // The saved map only tells the next start where to look for the others.
      logger.warn({ error }, "the cluster map could not be saved in the data directory");
    });
  });
  workers.start(balancer);
  map.onChange(() => balancer.nudge());
  const integrity = loggingAs("integrity", { ...deps, markDivergent: divergenceMarker(setup) });
  const auditor = new Auditor(integrity, { everyMs: settings.auditInterval });
  workers.start(auditor);
  workers.start(new ReplicaRepairer(integrity));
  workers.start(new DroppedKeyspaces({ ...deps, longestCallMs: settings.requestTimeout }));
  return { balancer, auditor, splits, workers };
}
