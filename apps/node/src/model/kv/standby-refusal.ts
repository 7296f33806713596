import { KvError } from "./kv-error.js";

const REFUSALS = {
  write:
    "this cluster is a standby and refuses writes: send them to the primary, or promote this cluster with titan promote",
  restore:
    "this cluster is a standby and refuses writes: fill it from a continuous backup with titan restore --follow",
  backup:
    "this cluster is a standby and cannot be backed up: back up its primary, copy the continuous " +
    "backup that it follows, or save a keyspace with titan export",
  loading:
    "this standby refuses reads until titan restore --follow has loaded a backup of its primary; see titan status",
  applying:
    "this standby holds a part of its primary's changes, so it has no consistent state to read: " +
    "try again, and check that titan restore --follow is running",
} as const;

export function standbyRefusal(reason: keyof typeof REFUSALS): KvError {
  const metadata = { standby: reason === "restore" ? "write" : reason };
  return new KvError({ code: "CLUSTER_STATE", message: REFUSALS[reason], metadata });
}
