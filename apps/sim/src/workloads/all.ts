import { ledger, queue } from "./exactly-once.js";
import { leases, locks, timesToLive } from "./expiry.js";
import { registers, transactions } from "./linearizable.js";
import { overload } from "./overload.js";
import { mirrors, watches } from "./watches.js";

export const WORKLOADS = {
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

export type WorkloadName = keyof typeof WORKLOADS;
