/** Puts the lease table and the routing of snapshots together. */

import type { Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import type { PeerCalls } from "../peer/peer-calls.js";
import type { ClusterView } from "../routing/shard-routes.js";
import type { Cuts } from "./cuts/cuts.js";
import { ClusterSnapshots } from "./snapshots/cluster-snapshots.js";
import { serveSnapshots } from "./snapshots/local-reads.js";
import { SnapshotLeases } from "./snapshots/snapshot-leases.js";

interface SnapshotDeps {
  readonly view: ClusterView;
  readonly cuts: Cuts;
  readonly peers: Pick<PeerCalls, "serve">;
  readonly ports: StorePorts;
  readonly stopping: AbortSignal;
}

export interface SnapshotParts {
  readonly snapshots: ClusterSnapshots;
  readonly leases: SnapshotLeases;
}

/** It must be called once, before the transport starts. */
export function openSnapshots(settings: Settings, deps: SnapshotDeps): SnapshotParts {
  const { view, cuts } = deps;
  const { clock, random, fileSystem } = deps.ports;
  const leases = new SnapshotLeases({
    clock,
    limits: {
      cuts: settings.maxSnapshots,
      clientCuts: settings.maxClientSnapshots,
      maxAgeMs: settings.maxSnapshotAge,
    },
    claim: (shard, limits, forBackup) => cuts.claim(shard, limits, !forBackup),
    isDiskLow: () =>
      fileSystem.freeBytes(settings.dataDir).then(
        (bytes) => bytes < 2 * settings.minFreeBytes,
        () => false,
      ),
  });
  deps.stopping.addEventListener("abort", () => leases.stop(), { once: true });
  serveSnapshots(deps.peers, leases);
  return { leases, snapshots: new ClusterSnapshots({ view, clock, random, cuts, leases }) };
}
