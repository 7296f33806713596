/**
 * Restores the original cluster's access control, and refuses to expose keys that it protected.
 */

import { coversGrant, type StoredGrant } from "@titan/kv-common";
import type { GetStatusResponse, NodeCapacity } from "@titan/proto";
import { type ClusterCalls, type ClusterSettings, protectionOf } from "../model/cluster-calls.js";
import { mismatch } from "../model/errors.js";

export interface AccessPlan {
  /** The users and roles to import; empty for none. */
  readonly rules: Uint8Array;
  /** The mode to set before the first key is written. A restore never lowers the mode. */
  readonly mode: "on" | "permissive" | undefined;
  readonly warnings: readonly string[];
}

interface AccessChoice {
  /** The caller's `access` option. */
  readonly access: boolean | undefined;
  readonly isWholeCluster: boolean;
  /** Whether an earlier run may have stopped before every node had confirmed the mode. */
  readonly mayBeUnconfirmed: boolean;
}

const NOTHING = new Uint8Array(0);
const EXPOSED = "anybody can read and change the restored keys until you run titan access enable";

/**
 * Decides which users and access mode to restore, without changing anything.
 * @throws BackupError `BACKUP_MISMATCH` if protected keys would be exposed
 */
export async function planAccess(
  calls: ClusterCalls,
  settings: ClusterSettings,
  status: GetStatusResponse,
  { access, isWholeCluster, mayBeUnconfirmed }: AccessChoice,
): Promise<AccessPlan> {
  const original = settings.protection?.accessMode;
  const isOpen = status.accessMode !== "on";
  const exposure = exposureOf(settings, status);
  const wouldExpose = exposure !== undefined;
  // A partial restore must not shut out the clients of a cluster that is in use.
  const isUnused = status.cluster?.shards.every(({ keys }) => keys === 0) === true;
  const withUsers = access ?? (isWholeCluster || (wouldExpose && isUnused));
  const rules = withUsers ? Buffer.from(settings.access, "base64") : NOTHING;
  const warnings = userWarnings(settings, rules);
  const obstacle = await obstacleToEnabling(calls, rules, status);
  let mode: AccessPlan["mode"];
  if (wouldExpose && access === false) {
    warnings.push(`${exposure} and is not here: ${EXPOSED}`);
  } else if (wouldExpose && obstacle !== undefined) {
    throw mismatch(
      `${exposure}, and the restore cannot enable it here: ${obstacle}. ` +
        "You can run titan access enable first, or restore the keys unprotected with --no-access",
    );
  } else if (original === "on") {
    if (obstacle === undefined && (isOpen || mayBeUnconfirmed)) mode = "on";
  } else if (original === "permissive") {
    if (withUsers && status.accessMode === "off") mode = "permissive";
  } else if (original === undefined && isOpen) {
    // A caller with the credentials of an administrator in the backup was using access control.
    if (obstacle === undefined) mode = "on";
    const effect = mode ? "it is enabled, because the caller is an administrator" : EXPOSED;
    warnings.push(`this backup does not record whether access control was on: ${effect}`);
  }
  return { rules, mode, warnings };
}

/** @returns why the keys need access control, if they do and this cluster has none */
export function exposureOf(
  { access, protection }: ClusterSettings,
  { accessMode }: GetStatusResponse,
): string | undefined {
  if (accessMode === "on") return undefined;
  const original = protection?.accessMode;
  if (original === "on") return "access control was on in the original cluster";
  if (original !== undefined || parseRules(Buffer.from(access, "base64")).users.length === 0)
    return undefined;
  return "the backup has users, so access control may have been on in the original cluster";
}

function userWarnings({ access, protection }: ClusterSettings, rules: Uint8Array): string[] {
  if (rules.length > 0)
    return ["access tokens that were revoked after the backup may be valid again"];
  if (access !== "") return ["the users and roles in the backup are not restored"];
  const hadUsers = protection !== undefined && protection.accessMode !== "off";
  return hadUsers ? ["the backup contains no users or roles"] : [];
}

/**
 * Returns the reason why access control cannot be enabled, if there is one.
 * @throws ClientError if the rules cannot be imported at all
 */
async function obstacleToEnabling(
  calls: ClusterCalls,
  checkRules: Uint8Array,
  { cluster }: GetStatusResponse,
): Promise<string | undefined> {
  if (checkRules.length === 0) return "it restores no users";
  const { lockout } = await calls.read("importAccess", { rules: NOTHING, checkRules });
  if (lockout !== "") return lockout;
  const down = cluster?.nodes.find(({ reachable }) => !reachable);
  return down && `node ${down.node?.nodeId} is not responding and would remain unprotected`;
}

/**
 * Imports the users and roles, and sets the access mode. It is safe to repeat.
 * @returns the users and roles that the cluster already has with another definition
 */
export async function restoreAccess(
  calls: ClusterCalls,
  { rules, mode }: AccessPlan,
): Promise<string[]> {
  const kept = rules.length === 0 ? [] : (await calls.write("importAccess", { rules })).kept;
  if (mode !== undefined)
    await calls.write("setAccessMode", { mode, adminToken: "", force: false });
  return kept;
}

interface Rules {
  readonly users: readonly { name: string; roles: string[] }[];
  readonly roles: readonly { name: string; grants: StoredGrant[] }[];
}

function parseRules(json: Uint8Array): Rules {
  return JSON.parse(Buffer.from(json).toString() || '{"users":[],"roles":[]}') as Rules;
}

/**
 * An import keeps the cluster's own roles, and gives them to the restored users by name.
 * @throws BackupError `BACKUP_MISMATCH` if a restored user would gain a grant in that way
 */
export async function checkRoles(calls: ClusterCalls, { rules }: AccessPlan): Promise<void> {
  const saved = parseRules(rules);
  if (saved.users.length === 0) return;
  const present = parseRules((await calls.read("exportAccess", {})).rules);
  const names = new Set(present.users.map(({ name }) => name));
  const added = saved.users.filter(({ name }) => !names.has(name));
  for (const { name, grants } of saved.roles) {
    const user = added.find(({ roles }) => roles.includes(name));
    const here = present.roles.find((one) => one.name === name)?.grants ?? [];
    const gained = here.find((grant) => !grants.some((one) => coversGrant(one, grant)));
    if (user === undefined || gained === undefined) continue;
    throw mismatch(
      `role ${name} allows more here than in the backup (${gained.permission} in keyspace ${gained.keyspace}), and the restored user ${user.name} would gain that: revoke it, create that user first, or restore no users with --no-access`,
    );
  }
}

/**
 * Returns warnings about missing grants, which are removed when a keyspace is dropped. A restore
 * does not add them, because it cannot tell them from grants that were revoked on purpose.
 * @param names the name of each restored keyspace in the cluster, by its name in the backup
 * @param importsRoles whether the roles that the cluster lacks are restored
 */
export async function missingGrants(
  calls: ClusterCalls,
  { access }: ClusterSettings,
  names: ReadonlyMap<string, string>,
  importsRoles = false,
): Promise<string[]> {
  const saved = parseRules(Buffer.from(access, "base64"));
  const { roles } = parseRules((await calls.read("exportAccess", {})).rules);
  if (access === "") {
    const granted = new Set(roles.flatMap(({ grants }) => grants.map((one) => one.keyspace)));
    const list = [...names.values()].filter((name) => !granted.has(name)).join(", ");
    const warning = `the backup has no roles, and no grant here names these keyspaces: ${list}. If their applications need one, add it with titan role grant`;
    return list === "" ? [] : [warning];
  }
  return saved.roles.flatMap(({ name, grants }) => {
    const present = roles.find((one) => one.name === name)?.grants;
    const commands = grants.flatMap((grant) => {
      const keyspace = names.get(grant.keyspace);
      if (!keyspace || present?.some((one) => coversGrant(one, { ...grant, keyspace }))) return [];
      return `titan role grant ${name} ${grant.permission} --keyspace ${keyspace}${prefixFlags(grant)}`;
    });
    if (commands.length === 0 || (present === undefined && importsRoles)) return [];
    const users = saved.users.filter((one) => one.roles.includes(name)).map((one) => one.name);
    return `role ${name} (users in the backup: ${users.join(", ") || "none"}) ${present ? "lacks grants that it had" : "does not exist here"}. To add its grants, run: ${commands.join("; ")}`;
  });
}

function prefixFlags({ prefix }: StoredGrant): string {
  const text = Buffer.from(prefix, "hex").toString();
  if (/^[\w/:.@-]*$/.test(text)) return text && ` --prefix=${text}`;
  return ` --prefix=${prefix} --key-encoding hex`;
}

const SAFEGUARDS = [
  ["encrypted", "encryption at rest (--encryption-key-file)"],
  ["requiresTls", "mandatory TLS (--tls-cert-file, --tls-mode)"],
  ["requiresClientCertificates", "mandatory client certificates (--tls-client-auth)"],
] as const;

/**
 * Warns of weaker protection in the nodes' own settings, which a restore cannot change.
 * @throws BackupError `BACKUP_MISMATCH` if encrypted data would be stored in the clear, unless
 *   `encryption` is false
 */
export function protectionWarnings(
  { protection }: ClusterSettings,
  {
    status,
    nodes = [],
  }: { status: GetStatusResponse; nodes?: readonly NodeCapacity[] | undefined },
  encryption: false | undefined,
): string[] {
  const here = protectionOf(status);
  const isEncrypted = [status, ...nodes.flatMap((node) => node.status ?? [])].every(
    (one) => one.encrypted === true,
  );
  if (protection?.encrypted === true && !isEncrypted && encryption !== false) {
    throw mismatch(
      "the original cluster was encrypted at rest, and this one is not: start all its nodes with --encryption-key-file, or accept that with --no-encryption (SDK: encryption: false)",
    );
  }
  const lacking = SAFEGUARDS.filter(([field]) => here[field] !== true);
  const warnings = lacking
    .filter(([field]) => protection?.[field] === true)
    .map(([, name]) => `the original cluster had ${name}, and this one does not report it`);
  const unknown = lacking.filter(([field]) => protection?.[field] === undefined);
  if (unknown.length === 0) return warnings;
  const names = unknown.map(([, name]) => name).join(", ");
  return [
    ...warnings,
    `this backup does not record whether its cluster had what this one lacks: ${names}`,
  ];
}
