/** The dependencies and counters that all components of quorum repair share on one node. */

import type { MapView } from "../../model/map/map-source.js";
import type { Quorum } from "../replication/quorum.js";
import type { LocalRecords } from "./local-records.js";
import type { RecordIndex } from "./record-index.js";
import type { RepairCalls } from "./repair-calls.js";

/** Counts since the node started. */
export const ZERO_COUNTERS = {
  /** Completed comparisons with a peer. */
  comparisons: 0,
  recordsSent: 0,
  /** Received records that changed the local copy. */
  recordsRepaired: 0,
  bytesSent: 0,
  recordsHandedOver: 0,
  tombstonesCollected: 0,
  /** Expired values that were removed. Values of one key that are removed together count as one. */
  siblingsExpired: 0,
  /** Completed rounds of tombstone collection that this node led. */
  collectionRounds: 0,
  failures: 0,
};

export interface RepairContext {
  readonly self: number;
  readonly map: MapView;
  readonly epochs: Quorum["epochs"];
  readonly records: LocalRecords;
  readonly index: RecordIndex;
  readonly peers: RepairCalls;
  readonly counters: typeof ZERO_COUNTERS;
  readonly isReachable: (node: number) => boolean;
  /** The memory for the tombstones of one round of collection. */
  readonly maxMarkedBytes: number;
}
