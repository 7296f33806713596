/** Users and roles as the cluster map keeps them, and the commands that change them. */
import { z } from "zod";

/** In a grant, it stands for every keyspace. */
export const ALL_KEYSPACES = "*";
/** The user of `--root-token-file`. It is not in the map. */
export const ROOT_USER = "root";
const TOKEN_ID_DIGITS = 12;
export const TOKEN_ID = /^[0-9a-f]{12}$/;
const MAX_PREFIX_BYTES = 1024;

const name = z
  .string()
  .regex(/^[a-zA-Z0-9][\w.@-]{0,63}$/, "a name must have 1 to 64 letters, digits and _ . @ -");
const names = z.array(name);
const certificateNames = z.array(
  z.string().regex(/^\P{C}{1,255}$/u, "a certificate name must have 1 to 255 printable characters"),
);
const mode = z.enum(["off", "permissive", "on"]);

const grant = z.looseObject({
  permission: z.enum(["read", "write", "admin"]),
  keyspace: z.string().regex(/^(\*|[a-z][a-z0-9_-]{0,63})$/, "must be a keyspace's name, or *"),
  /** The prefix is in hex digits. */
  prefix: z
    .string()
    .max(2 * MAX_PREFIX_BYTES, {
      error: `must have at most ${MAX_PREFIX_BYTES} bytes`,
      abort: true,
    })
    .regex(/^([0-9a-f]{2})*$/),
});
const grants = z.array(grant);
const token = z.looseObject({
  hash: z.string().regex(/^[0-9a-f]{64}$/, "must be a SHA-256 hash"),
  createdAtMs: z.int().min(0),
  expiresAtMs: z.int().min(0).max(8.64e15, "is too far in the future").optional(),
});
const user = z.looseObject({ name, roles: names, certificateNames, tokens: z.array(token) });
const role = z.looseObject({ name, grants });
const usersAndRoles = { users: z.array(user), roles: z.array(role) };

/** `mode` is absent until somebody sets it. */
export const accessSchema = z.looseObject({ mode: mode.optional(), ...usersAndRoles });

export const accessChangeSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("set-mode"), mode, ifUnset: z.boolean().optional() }),
  z.object({
    kind: z.literal("change-user"),
    name,
    create: z.boolean(),
    addRoles: names,
    removeRoles: names,
    addCertificateNames: certificateNames,
    removeCertificateNames: certificateNames,
  }),
  z.object({ kind: z.literal("delete-user"), name }),
  z.object({ kind: z.literal("change-role"), name, grant: grants, revoke: grants }),
  z.object({ kind: z.literal("delete-role"), name }),
  z.object({ kind: z.literal("add-token"), user: name, token }),
  z.object({
    kind: z.literal("revoke-token"),
    id: z.string().regex(TOKEN_ID, "a token ID must have 12 hex digits; see titan token list"),
  }),
  z.object({ kind: z.literal("import"), ...usersAndRoles }),
]);

export type AccessState = z.output<typeof accessSchema>;
export type AccessChange = z.output<typeof accessChangeSchema>;
export type AccessMode = z.output<typeof mode>;
export type Grant = z.output<typeof grant>;
export type Role = z.output<typeof role>;
export type User = z.output<typeof user>;

export const NO_ACCESS_STATE: AccessState = { users: [], roles: [] };

export const BUILT_IN_ROLES: readonly Role[] = [
  { name: "admin", grants: [everywhere("admin")] },
  { name: "read-write", grants: [everywhere("read"), everywhere("write")] },
  { name: "read-only", grants: [everywhere("read")] },
];

function everywhere(permission: Grant["permission"]): Grant {
  return { permission, keyspace: ALL_KEYSPACES, prefix: "" };
}

export function allRoles({ roles }: AccessState): readonly Role[] {
  return [...BUILT_IN_ROLES, ...roles];
}

/** Whether a role makes its users administrators of the cluster. */
export function isAdminRole(one: Role): boolean {
  return one.grants.some(
    ({ permission, keyspace, prefix }) =>
      permission === "admin" && keyspace === ALL_KEYSPACES && prefix === "",
  );
}

export function tokenIdOf(hash: string): string {
  return hash.slice(0, TOKEN_ID_DIGITS);
}
