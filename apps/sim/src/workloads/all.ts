import { bulk } from "../bulk/workload.js";
import { collections } from "../collections/workload.js";
import { sets } from "../quorum/sets.js";
import { contexts, expiring, ordinary } from "../quorum/siblings.js";
import { RECOVERY_WORKLOADS } from "../recovery/workloads.js";
import { CROSS_SHARD_WORKLOADS } from "../transactions/workloads.js";
import { ledger, queue } from "./exactly-once.js";
import { leases, locks, timesToLive } from "./expiry.js";
import { registers, transactions } from "./linearizable.js";
import { overload } from "./overload.js";
import { mirrors, watches } from "./watches.js";

export const RAFT_WORKLOADS = {
  registers,
  transactions,
  ledger,
  queue,
  watches,
  mirrors,
  ttl: timesToLive,
  locks,
  leases,
  overload,
};

export const QUORUM_WORKLOADS = { contexts, ordinary, expiring, sets };

export const WORKLOADS = {
  ...RAFT_WORKLOADS,
  ...QUORUM_WORKLOADS,
  ...CROSS_SHARD_WORKLOADS,
  ...RECOVERY_WORKLOADS,
  collections,
  bulk,
};

export type WorkloadName = keyof typeof WORKLOADS;
