/** The part of a cluster that a backup or a restore covers. */
import { boundToBytes } from "../keys.js";
import { mismatch } from "./errors.js";
import type { BackupKeyspace, BackupPlan } from "./manifest.js";
import type { TransferOptions } from "./options.js";

export type Selection = BackupPlan["selection"];

/** An unfinished restore keeps its progress in a keyspace of such a name. */
export const PROGRESS_KEYSPACE = /^titan-restore-[0-9a-f]{16}$/;

/** @throws TypeError, RangeError */
export function toSelection({ keyspaces, prefix = "" }: TransferOptions): Selection {
  if (keyspaces !== undefined && (!Array.isArray(keyspaces) || keyspaces.length === 0)) {
    throw new TypeError("keyspaces must be a list of at least one name");
  }
  return {
    keyspaces: keyspaces === undefined ? null : [...new Set<string>(keyspaces)].sort(),
    prefix: Buffer.from(boundToBytes(prefix, "prefix")).toString("hex"),
  };
}

export function isEverything({ keyspaces, prefix }: Selection): boolean {
  return keyspaces === null && prefix === "";
}

/** @throws BackupError `BACKUP_MISMATCH` if a chosen keyspace is not among `all` */
export function selectKeyspaces(
  all: readonly BackupKeyspace[],
  { keyspaces }: Selection,
  owner: "cluster" | "backup",
): BackupKeyspace[] {
  const names = all.map(({ name }) => name);
  const unknown = keyspaces?.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw mismatch(`the ${owner} has no keyspace "${unknown}": choose from ${names.join(", ")}`);
  }
  return all.filter(({ name }) => keyspaces?.includes(name) ?? !PROGRESS_KEYSPACE.test(name));
}
