/** AccessService: translates between the contract and the users and roles of the map. */

import { isDeepStrictEqual } from "node:util";
import type {
  AccessGrant,
  AccessRole,
  AccessServiceImplementation,
  AccessUser,
} from "@titan/proto";
import { z } from "zod";
import {
  type AccessState,
  accessSchema,
  allRoles,
  type Role,
  tokenIdOf,
  type User,
} from "../cluster/map/access-state.js";
import { decodeJson } from "../json.js";
import { DEFAULT_KEYSPACE } from "../kv/keyspace.js";
import { invalidField, KvError } from "../kv/kv-error.js";
import type { Calls } from "../services/calls.js";
import { type AccessAdmin, toAccessChange } from "./access-admin.js";
import type { Authorizer } from "./authorizer.js";
import { CheckedCaller } from "./checked-caller.js";

const EXPORT_VERSION = 1;
const exportSchema = accessSchema.extend({ version: z.literal(EXPORT_VERSION) });

export function createAccessService(
  authorizer: Authorizer,
  admin: AccessAdmin,
  calls: Calls,
): AccessServiceImplementation {
  const change = async (given: Parameters<typeof toAccessChange>[0]) => {
    await admin.change(toAccessChange(given));
    return {};
  };
  const state = (): AccessState => authorizer.cluster.map.current.access ?? authorizer.policy.state;
  return {
    whoAmI: calls.read((_request, context) => {
      const identity = new CheckedCaller(authorizer, context).authenticate();
      const { roles = [], isAdmin = false } = identity?.rights() ?? {};
      return { user: identity?.user, roles: roles.map(fromRole), isAdmin, mode: authorizer.mode };
    }),
    getAccess: calls.read(() => ({
      mode: authorizer.mode,
      users: state().users.map(fromUser),
      roles: allRoles(state()).map(fromRole),
    })),
    setAccessMode: calls.write(async ({ mode, adminToken, force }, context) => {
      await admin.requireLevel();
      if (mode === "on")
        await requireAdmin(authorizer, new CheckedCaller(authorizer, context), adminToken);
      await (mode === "on" && !force ? admin.switchOn() : change({ kind: "set-mode", mode }));
      return {};
    }),
    changeUser: calls.write((request) => change({ ...request, kind: "change-user" })),
    deleteUser: calls.write(({ name }) => change({ kind: "delete-user", name })),
    changeRole: calls.write(({ name, grant, revoke }) =>
      change({ kind: "change-role", name, grant: grant.map(toGrant), revoke: revoke.map(toGrant) }),
    ),
    deleteRole: calls.write(({ name }) => change({ kind: "delete-role", name })),
    addToken: calls.write(async ({ user, tokenHash, ttlMs }) => {
      const hash = Buffer.from(tokenHash).toString("hex");
      const createdAtMs = authorizer.cluster.clusterClock.nowMs();
      const token = {
        hash,
        createdAtMs,
        expiresAtMs: ttlMs === 0 ? undefined : createdAtMs + ttlMs,
      };
      await change({ kind: "add-token", user, token });
      // A repeated call keeps the end that the first one set.
      const { expiresAtMs } = authorizer.policy.byTokenHash(hash) ?? token;
      return { id: tokenIdOf(hash), expiresAtMs };
    }),
    revokeToken: calls.write(({ id }) => change({ kind: "revoke-token", id })),
    exportAccess: calls.read(() => ({ rules: encodeRules(state()) })),
    importAccess: calls.write(async ({ rules }) => {
      if (rules.length === 0) return { kept: [] };
      const { users, roles } = decodeRules(rules);
      await change({ kind: "import", users, roles });
      const now = state();
      return {
        kept: [...differing("user", users, now.users), ...differing("role", roles, now.roles)],
      };
    }),
  };
}

/** Whoever switches access control on must be able to get in afterwards. */
async function requireAdmin(
  authorizer: Authorizer,
  caller: CheckedCaller,
  adminToken: string,
): Promise<void> {
  await authorizer.confirm("catchUp");
  if (caller.authenticate()?.rights().isAdmin === true || authorizer.isAdminToken(adminToken))
    return;
  const message =
    "this would lock you out: call as a user with the role admin, or give such a user's token; " +
    "titan access enable makes one";
  throw new KvError({ code: "CLUSTER_STATE", message });
}

function encodeRules({ users, roles }: AccessState): Uint8Array {
  const isEmpty = users.length + roles.length === 0;
  return Buffer.from(isEmpty ? "" : JSON.stringify({ version: EXPORT_VERSION, users, roles }));
}

function decodeRules(rules: Uint8Array): AccessState {
  try {
    return decodeJson(exportSchema, rules);
  } catch {
    throw invalidField("rules", "are damaged, or were exported by a later release");
  }
}

function differing(what: string, given: (User | Role)[], kept: (User | Role)[]): string[] {
  const byName = new Map(kept.map((one) => [one.name, one]));
  return given
    .filter((one) => !isDeepStrictEqual(one, byName.get(one.name)))
    .map(({ name }) => `${what} ${name}`);
}

function toGrant({ permission, keyspace, prefix }: AccessGrant) {
  return {
    permission,
    keyspace: keyspace || DEFAULT_KEYSPACE,
    prefix: Buffer.from(prefix).toString("hex"),
  };
}

function fromRole({ name, grants }: Role): AccessRole {
  return {
    name,
    grants: grants.map((one) => ({ ...one, prefix: Buffer.from(one.prefix, "hex") })),
  };
}

function fromUser({ name, roles, certificateNames, tokens }: User): AccessUser {
  const shown = tokens.map(({ hash, createdAtMs, expiresAtMs }) => ({
    id: tokenIdOf(hash),
    createdAtMs,
    expiresAtMs,
  }));
  return { name, roles, certificateNames, tokens: shown };
}
