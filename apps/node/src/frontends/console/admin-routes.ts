/** The console's calls on keyspaces, quotas, users and roles. */

import { randomBytes } from "node:crypto";
import { z } from "zod";
import { hashToken } from "../../calls/access/policy.js";
import { KvError } from "../../model/kv/kv-error.js";
import { ALL_KEYSPACES } from "../../model/map/access-state.js";
import { type Fields, type Gateway, toBase64, type UnaryName } from "./gateway.js";
import type { KEY_ROUTES } from "./key-routes.js";
import { count, OF_PREFIX, type Route, type Routes, route } from "./route.js";
import type { QueueApi, RecordApi } from "./stored-api.js";

const TOKEN_BYTES = 32;
const MAX_LIST = 1000;

const name = z.string();
const names = z.array(name).max(MAX_LIST).default([]);
const flag = z.boolean().default(false);
const limit = count.optional();
const replicas = z.uint32().default(0);
const grants = z
  .array(z.strictObject({ ...OF_PREFIX, permission: name }))
  .max(MAX_LIST)
  .default([]);

/**
 * Creates a route that passes its request unchanged to a gRPC method and returns an empty response.
 */
function forward<Name extends UnaryName>(
  method: Name,
  shape: { [Field in keyof Fields<Name>]-?: z.ZodType<Fields<Name>[Field]> } & z.ZodRawShape,
): Route<Record<string, never>> {
  return route(shape, async (request, gateway) => {
    await gateway.call(method, request);
    return {};
  });
}

/** ChangeRole creates a missing role, merges into an existing one, and takes any keyspace's name. */
async function checkRoleChange(
  change: { name: string; create: boolean; grant: readonly { keyspace: string }[] },
  gateway: Gateway,
): Promise<void> {
  const { keyspaces } = await gateway.call("listKeyspaces", {});
  const { roles } = await gateway.call("getAccess", {});
  if (roles.some((role) => role.name === change.name) === change.create) {
    const message = `the role ${change.name} ${change.create ? "already exists" : "does not exist"}`;
    throw new KvError({ code: "FIELD_INVALID", message });
  }
  const known = new Set([ALL_KEYSPACES, ...keyspaces.map((one) => one.name)]);
  const unknown = change.grant.find(({ keyspace }) => !known.has(keyspace));
  if (unknown === undefined) return;
  const message = `the keyspace ${unknown.keyspace} does not exist`;
  throw new KvError({ code: "KEYSPACE_UNKNOWN", message });
}

export const ADMIN_ROUTES: Omit<
  Routes,
  keyof typeof KEY_ROUTES | keyof RecordApi | keyof QueueApi | "session" | "overview"
> = {
  createKeyspace: route(
    {
      name,
      defaultTtlMs: count.default(0),
      quorum: z
        .strictObject({ r: replicas, w: replicas, sloppy: flag, savedRules: flag })
        .optional(),
    },
    async (keyspace, gateway) => {
      await gateway.call(keyspace.quorum ? "createQuorumKeyspace" : "createKeyspace", { keyspace });
      return {};
    },
  ),
  alterKeyspace: forward("alterKeyspace", {
    name,
    defaultTtlMs: limit,
    r: z.uint32().optional(),
    w: z.uint32().optional(),
    force: flag,
  }),
  dropKeyspace: forward("dropKeyspace", { name }),
  listQuotas: route({}, (_request, gateway) => gateway.call("listQuotas", {})),
  setQuota: forward("setQuota", {
    keyspace: name,
    maxBytes: limit,
    maxKeys: limit,
    maxRate: limit,
  }),
  setBalancer: forward("setBalancer", { paused: z.boolean() }),
  transferLeader: forward("transferLeader", { shard: z.uint32(), nodeId: name }),
  getAccess: route({}, async (_request, gateway) => {
    const access = await gateway.call("getAccess", {});
    const roles = access.roles.map((role) => ({
      name: role.name,
      grants: role.grants.map((grant) => ({ ...grant, prefix: toBase64(grant.prefix) })),
    }));
    return { ...access, roles };
  }),
  changeUser: forward("changeUser", {
    name,
    create: flag,
    addRoles: names,
    removeRoles: names,
    addCertificateNames: names,
    removeCertificateNames: names,
  }),
  deleteUser: forward("deleteUser", { name }),
  changeRole: route(
    { name, create: flag, grant: grants, revoke: grants },
    async (change, gateway) => {
      await checkRoleChange(change, gateway);
      await gateway.call("changeRole", change);
      return {};
    },
  ),
  deleteRole: forward("deleteRole", { name }),
  createToken: route({ user: name, ttlMs: count.default(0) }, async (request, gateway) => {
    // The secret does not come from the `Random` port, which may be seeded.
    const token = `titan_${randomBytes(TOKEN_BYTES).toString("base64url")}`;
    const tokenHash = Buffer.from(hashToken(token), "hex");
    return { token, ...(await gateway.call("addToken", { ...request, tokenHash })) };
  }),
  revokeToken: forward("revokeToken", { id: name }),
};
