/** Users, roles and tokens. See docs/operate/access-control.md. */
import { createHash, randomBytes } from "node:crypto";
import { checkOptions } from "@titan/platform";
import type { AccessGrant } from "@titan/proto";
import type { Caller } from "../../call/caller.js";
import { REPEATABLE_WRITE } from "../../call/retry-policies.js";
import { boundToBytes, type Key } from "../../model/keys.js";
import { CALL_OPTIONS, checkOptional, mapList, WRITE_OPTIONS } from "../../model/options.js";
import type { CallOptions } from "../../model/requests.js";

/** `"permissive"` allows every call, and logs those that `"on"` would deny. */
export type AccessMode = "off" | "permissive" | "on";

/** `"write"` does not include `"read"`. `"admin"` includes both. */
export type Permission = "read" | "write" | "admin";

export interface Grant {
  readonly permission: Permission;
  /** A keyspace's name, or `"*"` for all. @default the client's keyspace */
  readonly keyspace?: string | undefined;
  /** Only keys that begin with this. @default all keys */
  readonly prefix?: Key | undefined;
}

export interface RoleInfo {
  readonly name: string;
  readonly grants: readonly {
    readonly permission: Permission;
    readonly keyspace: string;
    readonly prefix: Uint8Array;
  }[];
}

export interface UserInfo {
  readonly name: string;
  readonly roles: readonly string[];
  readonly certificateNames: readonly string[];
  /** Times are milliseconds since the Unix epoch. */
  readonly tokens: readonly {
    readonly id: string;
    readonly createdAtMs: number;
    readonly expiresAtMs?: number | undefined;
  }[];
}

export interface AccessInfo {
  readonly mode: AccessMode;
  readonly users: readonly UserInfo[];
  readonly roles: readonly RoleInfo[];
}

export interface CallerInfo {
  readonly mode: AccessMode;
  /** Undefined without valid credentials, which passes unless the mode is `"on"`. */
  readonly user?: string | undefined;
  readonly roles: readonly RoleInfo[];
  readonly isAdmin: boolean;
}

export interface NewToken {
  /** The secret. The cluster keeps only its hash, so it cannot be shown again. */
  readonly token: string;
  /** The id names the token in lists, in the audit log and for `revokeToken`. */
  readonly id: string;
  readonly expiresAtMs: number | undefined;
}

export interface UserOptions extends CallOptions {
  readonly roles?: readonly string[] | undefined;
  /** Common names or subject alternative names of client certificates that stand for the user. */
  readonly certificateNames?: readonly string[] | undefined;
}

export interface TokenOptions extends CallOptions {
  /** Milliseconds for which the token is valid. @default until it is revoked */
  readonly ttlMs?: number | undefined;
}

export interface AccessModeOptions extends CallOptions {
  /** An administrator's token. `"on"` needs it, unless this client is an administrator itself. */
  readonly adminToken?: string | undefined;
  /**
   * Turns access control on although a node is down. That node stays unprotected until it learns of
   * the change. @default false
   */
  readonly force?: boolean | undefined;
}

/**
 * Manages users, roles and tokens. All calls but `whoAmI` are for administrators. A change holds on
 * every reachable node once its call resolves. Naming a user, role, grant or token that is not
 * there rejects with the reason `FIELD_INVALID`, and locking out the last administrator with
 * `CLUSTER_STATE`.
 */
export interface AccessAdmin {
  whoAmI(options?: CallOptions): Promise<CallerInfo>;
  /** The mode, and all users and roles. */
  list(options?: CallOptions): Promise<AccessInfo>;
  setMode(mode: AccessMode, options?: AccessModeOptions): Promise<void>;
  createUser(name: string, options?: UserOptions): Promise<void>;
  /** Adds roles and certificate names. */
  grantUser(name: string, options: UserOptions): Promise<void>;
  /** Removes roles and certificate names. */
  revokeUser(name: string, options: UserOptions): Promise<void>;
  deleteUser(name: string, options?: CallOptions): Promise<void>;
  /** Adds grants to a role, and creates it if needed. */
  grantRole(name: string, grants: readonly Grant[], options?: CallOptions): Promise<void>;
  /** Removes grants, exactly as they were given. */
  revokeRole(name: string, grants: readonly Grant[], options?: CallOptions): Promise<void>;
  /** Deletes a role, and takes it from its users. */
  deleteRole(name: string, options?: CallOptions): Promise<void>;
  /** Makes a token. The user's other tokens stay valid. */
  createToken(user: string, options?: TokenOptions): Promise<NewToken>;
  revokeToken(id: string, options?: CallOptions): Promise<void>;
}

const TOKEN_BYTES = 32;
const USER_OPTIONS = { ...CALL_OPTIONS, roles: true, certificateNames: true } as const;
const MODE_OPTIONS = { ...CALL_OPTIONS, adminToken: true, force: true } as const;
const GRANT_FIELDS = { permission: true, keyspace: true, prefix: true } as const;

export class CallingAccessAdmin implements AccessAdmin {
  readonly #caller: Caller;
  readonly #keyspace: string;

  constructor(caller: Caller, keyspace: string) {
    this.#caller = caller;
    this.#keyspace = keyspace;
  }

  async whoAmI(options?: CallOptions): Promise<CallerInfo> {
    return (await this.#caller.call("whoAmI", {}, plain(options))).answer as CallerInfo;
  }

  async list(options?: CallOptions): Promise<AccessInfo> {
    return (await this.#caller.call("getAccess", {}, plain(options))).answer as AccessInfo;
  }

  async setMode(mode: AccessMode, options: AccessModeOptions = {}): Promise<void> {
    checkOptions(options, MODE_OPTIONS, "setMode()");
    const { adminToken = "", force = false } = options;
    await this.#caller.call("setAccessMode", { mode, adminToken, force }, options);
  }

  createUser(name: string, options: UserOptions = {}): Promise<void> {
    return this.#changeUser("createUser", name, options);
  }

  grantUser(name: string, options: UserOptions): Promise<void> {
    return this.#changeUser("grantUser", name, options);
  }

  revokeUser(name: string, options: UserOptions): Promise<void> {
    return this.#changeUser("revokeUser", name, options);
  }

  async deleteUser(name: string, options?: CallOptions): Promise<void> {
    await this.#caller.call("deleteUser", { name }, plain(options));
  }

  async grantRole(name: string, grants: readonly Grant[], options?: CallOptions): Promise<void> {
    const request = { name, grant: this.#toGrants(grants), revoke: [] };
    await this.#caller.call("changeRole", request, plain(options), REPEATABLE_WRITE);
  }

  async revokeRole(name: string, grants: readonly Grant[], options?: CallOptions): Promise<void> {
    const request = { name, grant: [], revoke: this.#toGrants(grants) };
    await this.#caller.call("changeRole", request, plain(options));
  }

  async deleteRole(name: string, options?: CallOptions): Promise<void> {
    await this.#caller.call("deleteRole", { name }, plain(options));
  }

  async createToken(user: string, options: TokenOptions = {}): Promise<NewToken> {
    checkOptions(options, WRITE_OPTIONS, "createToken()");
    // The secret does not come from the `Random` port, which may be seeded.
    const token = `titan_${randomBytes(TOKEN_BYTES).toString("base64url")}`;
    const tokenHash = createHash("sha256").update(token).digest();
    const request = { user, tokenHash, ttlMs: checkOptional(options.ttlMs, "ttlMs") };
    const { answer } = await this.#caller.call("addToken", request, options, REPEATABLE_WRITE);
    return { token, id: answer.id, expiresAtMs: answer.expiresAtMs };
  }

  async revokeToken(id: string, options?: CallOptions): Promise<void> {
    await this.#caller.call("revokeToken", { id }, plain(options));
  }

  async #changeUser(
    call: "createUser" | "grantUser" | "revokeUser",
    name: string,
    options: UserOptions,
  ): Promise<void> {
    checkOptions(options, USER_OPTIONS, `${call}()`);
    const roles = toNames(options.roles, "roles");
    const names = toNames(options.certificateNames, "certificateNames");
    const removes = call === "revokeUser";
    const request = {
      name,
      create: call === "createUser",
      addRoles: removes ? [] : roles,
      removeRoles: removes ? roles : [],
      addCertificateNames: removes ? [] : names,
      removeCertificateNames: removes ? names : [],
    };
    await this.#caller.call("changeUser", request, options);
  }

  #toGrants(grants: readonly Grant[]): AccessGrant[] {
    return mapList(grants, "grants", (grant) => {
      // A misspelled `prefix` would open the whole keyspace.
      checkOptions(grant, GRANT_FIELDS, "a grant");
      const { permission, keyspace = this.#keyspace, prefix = "" } = grant;
      return { permission, keyspace, prefix: boundToBytes(prefix, "prefix") };
    });
  }
}

function plain(options: CallOptions | undefined): CallOptions | undefined {
  checkOptions(options, CALL_OPTIONS, "this call");
  return options;
}

function toNames(names: unknown, option: string): string[] {
  if (names === undefined) return [];
  if (Array.isArray(names) && names.every((name) => typeof name === "string")) return names;
  throw new TypeError(`${option} must be an array of strings`);
}
