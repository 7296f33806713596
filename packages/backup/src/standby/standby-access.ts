/**
 * Copies the access control settings of a primary cluster to its standby, and refuses to load protected
 * keys into a standby that could not protect them. The settings come from the backup's *catalog*, which
 * lists the primary's keyspaces, quotas and access rules.
 */

import type { StandbyCatalog } from "@titan/proto";
import type { FeedCatalog } from "../continuous/types.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import type { RestoreOptions } from "../model/options.js";
import { planAccess, protectionWarnings } from "../restore/restore-protection.js";

export function toStandbyCatalog(
  { keyspaces, settings }: FeedCatalog,
  withAccess: boolean,
): StandbyCatalog {
  return {
    keyspaces: [...keyspaces],
    quotas: [...settings.quotas],
    accessRules: withAccess ? Buffer.from(settings.access, "base64") : undefined,
  };
}

/**
 * Checks, without changing anything, that the standby can protect the keys as the primary does.
 * @returns warnings for the operator
 * @throws BackupError `BACKUP_MISMATCH` if protected keys would be exposed
 */
export async function checkProtection(
  calls: ClusterCalls,
  { settings }: FeedCatalog,
  { access, encryption }: Pick<RestoreOptions, "access" | "encryption">,
): Promise<string[]> {
  const status = await calls.read("getStatus", {});
  const choice = { access, isWholeCluster: true, mayBeUnconfirmed: false };
  if (status.accessMode !== "on") await planAccess(calls, settings, status, choice);
  const withNodes = settings.protection?.encrypted === true;
  const { nodes = [] } = withNodes ? await calls.read("getStandby", { withNodes }) : {};
  return protectionWarnings(settings, { status, nodes }, encryption);
}

/**
 * Raises the standby's access mode to that of the primary. It never lowers the mode.
 * @returns a warning if the user has chosen to leave the standby unprotected
 */
export async function followAccessMode(
  calls: ClusterCalls,
  { settings }: FeedCatalog,
  withAccess: boolean,
): Promise<string | undefined> {
  const mode = settings.protection?.accessMode;
  if (mode !== "on" && mode !== "permissive") return undefined;
  const { accessMode } = await calls.read("getStatus", {});
  if (accessMode === "on" || accessMode === mode) return undefined;
  const open = "access control is on in the primary, and anybody can read this standby";
  if (!withAccess) return mode === "on" ? `${open}: run titan access enable` : undefined;
  await calls.write("setAccessMode", { mode, adminToken: "", force: false });
  return undefined;
}
