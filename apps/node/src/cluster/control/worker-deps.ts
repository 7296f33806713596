import type { Clock } from "@titan/platform";
import type { Logger } from "../../model/logger.js";
import type { MapView } from "../../model/map/map-source.js";
import type { PeerNetwork } from "../../peer/peer-network.js";
import type { MetaGroup } from "./meta-group.js";
import type { NodeReports } from "./node-reports.js";
import type { ReplicaReconciler } from "./replica-reconciler.js";

/** The dependencies of a node's background workers. */
export interface WorkerDeps {
  /** The number of this node. */
  readonly self: number;
  readonly clock: Clock;
  readonly map: MapView;
  readonly meta: MetaGroup;
  readonly replicas: ReplicaReconciler;
  readonly reports: NodeReports;
  readonly calls: PeerNetwork;
  readonly logger: Logger;
}
