/**
 * Assembles a node's components for backups, snapshots and continuous backups. All of them read from
 * *cuts*, states of all shards at one instant. A *pin* is a store view that is kept for a backup.
 */

import type { Cluster } from "../cluster/admin/cluster.js";
import type { RoutingSetup } from "../routing/open-routing.js";
import type { Router } from "../routing/router.js";
import { ShardAccess } from "../routing/shard-access.js";
import { type ClusterView, ShardRoutes } from "../routing/shard-routes.js";
import { ClusterPins, type PageReader, servePins } from "./backup/cluster-pins.js";
import { LocalPins } from "./backup/local-pins.js";
import { readQuorumPage } from "./backup/quorum-entries.js";
import { RescuePins } from "./backup/rescue/rescue-pins.js";
import { Cuts } from "./cuts/cuts.js";
import { ClusterChanges } from "./feed/cluster-changes.js";
import { ClusterSnapshots } from "./snapshots/cluster-snapshots.js";
import { serveSnapshots } from "./snapshots/local-reads.js";
import { serveCounts } from "./snapshots/snapshot-counts.js";
import { SnapshotLeases } from "./snapshots/snapshot-leases.js";
import { serveProbes } from "./snapshots/snapshot-selections.js";

interface RecoverySetup extends Pick<RoutingSetup, "settings" | "ports" | "peers"> {
  readonly view: Omit<ClusterView, "replica"> & {
    readonly replica: Cluster["replicas"]["replica"];
  };
  readonly router: Router;
  readonly stopping: AbortSignal;
}

export interface Recovery {
  readonly localPins: LocalPins;
  readonly pins: ClusterPins;
  readonly rescue: RescuePins;
  readonly cuts: Cuts;
  readonly snapshots: ClusterSnapshots;
  readonly leases: SnapshotLeases;
  readonly changes: ClusterChanges;
}

/** It must be called once, before the transport starts. */
export function openRecovery(setup: RecoverySetup): Recovery {
  const { settings, view, router, peers, stopping } = setup;
  const { clock, random, fileSystem } = setup.ports;
  const { nodeNumber: self, replica } = view;
  const localPins = new LocalPins({ self, clock, replica });
  stopping.addEventListener("abort", () => localPins.releaseAll(), { once: true });
  const read: PageReader = (request, scope) =>
    request.quorum === undefined
      ? localPins.read(request)
      : readQuorumPage({ view, router, clock }, request, scope);
  servePins(peers, localPins, read);
  const routes = new ShardRoutes(view);
  const routing = { view, clock, random, routes, access: new ShardAccess(view) };
  const rescue = new RescuePins({ view, clock, local: localPins }, peers);
  const cuts = new Cuts({ ...routing, replica });
  cuts.serve(peers);
  const pins = new ClusterPins({ view, clock, local: localPins, cuts });
  const leases = new SnapshotLeases({
    clock,
    limits: {
      cuts: settings.maxSnapshots,
      clientCuts: settings.maxClientSnapshots,
      maxAgeMs: settings.maxSnapshotAge,
    },
    claim: (shard, scope, forBackup) => cuts.claim(shard, scope, !forBackup),
    isDiskLow: () =>
      fileSystem.freeBytes(settings.dataDir).then(
        (bytes) => bytes < 2 * settings.minFreeBytes,
        () => false,
      ),
  });
  stopping.addEventListener("abort", () => leases.stop(), { once: true });
  serveSnapshots(peers, leases);
  serveCounts(peers, leases, clock);
  serveProbes(peers, leases, clock);
  const snapshots = new ClusterSnapshots({ view, clock, random, cuts, leases });
  const changes = new ClusterChanges({ routing, snapshots, leases });
  changes.serve(peers);
  return { localPins, pins, rescue, cuts, snapshots, leases, changes };
}
