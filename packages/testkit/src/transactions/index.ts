/** Transaction workloads with their checks, for both the simulator and real processes. */
import { Bank } from "./bank.js";
import { ExpiringGuards } from "./expiring-guards.js";
import { ListAppend } from "./list-append.js";
import { WatchedBatches } from "./watched-batches.js";
import type { Environment, Workload } from "./workload.js";
import { WriteSkew } from "./write-skew.js";

export { backupContents } from "./backup-contents.js";
export { collect } from "./database.js";
export type { Caller, Environment, Result, Workload } from "./workload.js";
export { CROSS_SHARD_COMMITS, findShardTags, sample } from "./workload.js";

export type TransactionWorkloadName = "append" | "bank" | "skew" | "guards" | "batches";
type WorkloadClass = new (env: Environment) => Workload;

export const TRANSACTION_WORKLOADS: Record<TransactionWorkloadName, WorkloadClass> = {
  append: ListAppend,
  bank: Bank,
  skew: WriteSkew,
  guards: ExpiringGuards,
  batches: WatchedBatches,
};
