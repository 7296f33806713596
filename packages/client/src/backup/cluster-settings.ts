/** What a backup holds beside keys and keyspaces: quotas, users and roles. */
import type { ClusterCalls } from "./cluster-calls.js";
import type { BackupKeyspace, BackupPlan } from "./manifest.js";

interface Quota {
  readonly keyspace: string;
  readonly maxBytes: number;
  readonly maxKeys: number;
  readonly maxRate: number;
}

export interface ClusterSettings {
  readonly quotas: readonly Quota[];
  /** What `ExportAccess` gave, in base64. Empty if there is nothing to restore. */
  readonly access: string;
}

export async function readSettings(
  calls: ClusterCalls,
  plan: BackupPlan,
  withAccess: boolean,
): Promise<ClusterSettings> {
  const quotas = quotasOf((await calls.read("listQuotas", {})).quotas, plan.keyspaces);
  if (!withAccess) return { quotas, access: "" };
  const { rules } = await calls.read("exportAccess", {});
  return { quotas, access: Buffer.from(rules).toString("base64") };
}

export async function restoreQuotas(
  calls: ClusterCalls,
  { quotas }: ClusterSettings,
  keyspaces: readonly BackupKeyspace[],
): Promise<void> {
  for (const quota of quotasOf(quotas, keyspaces)) await calls.write("setQuota", quota);
}

/** @returns the users and roles that the cluster had already, with another definition */
export async function restoreAccess(calls: ClusterCalls, { access }: ClusterSettings) {
  if (access === "") return [];
  return (await calls.write("importAccess", { rules: Buffer.from(access, "base64") })).kept;
}

function quotasOf(quotas: readonly Quota[], keyspaces: readonly BackupKeyspace[]): Quota[] {
  return quotas
    .filter(({ keyspace }) => keyspaces.some(({ name }) => name === keyspace))
    .map(({ keyspace, maxBytes, maxKeys, maxRate }) => ({ keyspace, maxBytes, maxKeys, maxRate }));
}
