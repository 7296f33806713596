/**
 * Authorizes the calls of one request or pipeline. The token is hashed once, and looked up again
 * only when the rules change, so an allowed call on a key allocates nothing.
 */

import type { JoinRequest } from "@titan/proto";
import type { KeyCount } from "../../cluster/admin/count-keys.js";
import { DEFAULT_KEYSPACE } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { ROOT_USER } from "../../model/map/access-state.js";
import { type AccessRule, ADMIN, type UserRule } from "../rpc/access-rules.js";
import type { AnyRules } from "../rpc/call-definition.js";
import type { Caller, MethodName, RequestContext } from "../rpc/calls.js";
import type { AuditEntry } from "./audit-log.js";
import type { Authorizer } from "./authorizer.js";
import { hashToken, type Identity, type Policy } from "./policy.js";

interface Denial {
  readonly code: "UNAUTHENTICATED" | "PERMISSION_DENIED";
  readonly message: string;
}

const NO_CREDENTIALS: Denial = {
  code: "UNAUTHENTICATED",
  message:
    "access control is on, and the call has neither a token nor a verified client certificate: " +
    "set the client's option `token`, TITAN_TOKEN_FILE for the CLI, " +
    "or the header `Authorization: Bearer TOKEN`",
};
const UNKNOWN_TOKEN: Denial = {
  code: "UNAUTHENTICATED",
  message:
    "the token is invalid, revoked or from another cluster: ask an administrator for a new one " +
    "(titan token create)",
};
const NEEDS_ROOT_TOKEN: Denial = {
  code: "UNAUTHENTICATED",
  message:
    "this node is empty, so it accepts only the token in its --root-token-file: " +
    "give that file with --token-file",
};
const NOT_A_NODE = "only nodes may make this call: it needs a node's certificate";
const MAY_NOT_JOIN: Denial = {
  code: "PERMISSION_DENIED",
  message:
    "access control is on: a new node needs a node's certificate, or an administrator's token " +
    "in --join-token-file",
};

export class CheckedCaller implements Caller {
  readonly address: string;
  readonly origin: Caller["origin"];
  readonly metadata: Caller["metadata"];
  readonly #authorizer: Authorizer;
  #tokenHash: string | undefined;
  /** The version of the rules in which `#identity` was looked up. */
  #policy: Policy | undefined;
  #identity: Identity | undefined;
  #wasAllowed = false;

  constructor(authorizer: Authorizer, context: RequestContext) {
    this.address = context.peer;
    this.origin = context.origin;
    this.metadata = context.metadata;
    this.#authorizer = authorizer;
  }

  get user(): string | undefined {
    return this.#identity?.user;
  }

  /** The names in the caller's certificate, if it is verified. */
  get certificateNames(): readonly string[] {
    return this.#authorizer.tls?.clientCertificateOf(this.address)?.names ?? [];
  }

  /** Whether an administrative call would be allowed at once. Asking leaves no audit record. */
  get mayAdminister(): boolean {
    if (this.#authorizer.mode !== "on") return true;
    return this.authenticate()?.rights().isAdmin === true && this.#trustsRules(ADMIN, undefined);
  }

  /**
   * Returns the identity that the caller's credentials belong to, if they are valid. It works in
   * every access mode.
   */
  authenticate(policy: Policy = this.#authorizer.policy): Identity | undefined {
    if (policy !== this.#policy) {
      this.#policy = policy;
      const header = this.metadata.get("authorization");
      if (header === undefined) {
        this.#identity = policy.byCertificate(this.certificateNames);
      } else {
        this.#tokenHash ??= hashToken(header.replace(/^bearer +/i, ""));
        this.#identity = policy.byTokenHash(this.#tokenHash);
      }
    }
    const identity = this.#identity;
    return identity === undefined || this.#authorizer.hasExpired(identity) ? undefined : identity;
  }

  authorize(method: MethodName, rules: AnyRules, request: unknown): Promise<void> | undefined {
    const rule = rules.access as AccessRule<unknown>;
    if (rule.callers !== "users" && rule.callers !== "anybody")
      return this.#authorizeNode(method, rules, request);
    if (rule.callers === "users" && this.#authorizer.mode !== "off") {
      const denial = this.#evaluate(method, rule, request);
      if (this.#authorizer.mode === "permissive") this.#conclude(method, denial);
      else if (denial !== undefined || !this.#trustsRules(rule, request)) {
        return this.#reconsider(method, rule, request, denial);
      }
    }
    this.#wasAllowed = true;
    return undefined;
  }

  allowsAtOnce({ access }: AnyRules, request: unknown): boolean {
    const rule = access as AccessRule<unknown>;
    if (rule.callers !== "users") return false;
    if (this.#authorizer.mode === "off") return true;
    const rights = this.authenticate()?.rights();
    return rights !== undefined && rule.allows(rights, request) && this.#trustsRules(rule, request);
  }

  supervise(
    method: MethodName,
    rules: AnyRules,
    request: unknown,
    onDenied: (error: unknown) => void,
  ): () => void {
    let isRechecking = false;
    const evaluate = async (): Promise<void> => {
      isRechecking = true;
      await this.authorize(method, rules, request);
      isRechecking = false;
    };
    return this.#authorizer.supervise(() => {
      if (!isRechecking) evaluate().catch(onDenied);
    });
  }

  audit(
    method: MethodName,
    rules: AnyRules,
    request: unknown,
    code: string,
    result?: unknown,
  ): void {
    const record = rules.access.audit;
    if (record === undefined || !this.#wasAllowed) return;
    const { audit } = this.#authorizer;
    if (record === "bulkDelete") {
      // With access control off, nothing has looked at the credentials yet.
      if (this.#policy === undefined) this.authenticate();
      audit.deletedRange(this.#entry(method, code), request as never, result as never);
    } else {
      const dropped = record === "drop" && code === "OK" ? (result as KeyCount) : undefined;
      audit.administered(this.#entry(method, code), request, dropped);
    }
  }

  #trustsRules({ worksCutOff, keyspaceOf }: UserRule<unknown>, request: unknown): boolean {
    if (this.#authorizer.isCurrent || worksCutOff === true || this.user === ROOT_USER) return true;
    if (keyspaceOf === undefined || this.#identity === undefined) return false;
    return this.#authorizer.acceptsSavedRules(keyspaceOf(request), this.#identity);
  }

  /**
   * Confirms the rules with the meta group and decides again. This node's rules may be too old to
   * trust, or lack a token that was just created.
   */
  async #reconsider(
    method: MethodName,
    rule: UserRule<unknown>,
    request: unknown,
    denial: Denial | undefined,
  ): Promise<void> {
    const authorizer = this.#authorizer;
    if (rule.worksEmpty === true && authorizer.isEmpty) {
      return this.#conclude(method, NEEDS_ROOT_TOKEN);
    }
    if (denial === undefined) await authorizer.confirm("renew");
    else if (denial !== NO_CREDENTIALS && !authorizer.isCrowded)
      await authorizer.confirm("catchUp");
    else return this.#conclude(method, denial);
    this.#conclude(method, this.#evaluate(method, rule, request));
  }

  #evaluate(method: MethodName, rule: UserRule<unknown>, request: unknown): Denial | undefined {
    const identity = this.authenticate();
    if (identity === undefined) return this.#whyUnknown();
    if (rule.allows(identity.rights(), request)) return undefined;
    const message =
      `user ${identity.user} may not call ${method}${keyspaceIn(request)}: that needs ` +
      `${rule.needs}; titan whoami shows what the user may do`;
    return { code: "PERMISSION_DENIED", message };
  }

  #whyUnknown(): Denial {
    const expiresAtMs = this.#identity?.expiresAtMs;
    if (expiresAtMs !== undefined) {
      const message =
        `the token expired at ${new Date(expiresAtMs).toISOString()}: ask an administrator for ` +
        "a new one (titan token create)";
      return { code: "UNAUTHENTICATED", message };
    }
    if (this.#tokenHash !== undefined) return UNKNOWN_TOKEN;
    const [name] = this.certificateNames;
    if (name === undefined) return NO_CREDENTIALS;
    const message =
      `no user has the certificate name ${JSON.stringify(name)}: send a token, or ask an ` +
      "administrator to add it (titan user grant --cert-name)";
    return { code: "UNAUTHENTICATED", message };
  }

  /** Without TLS anybody may call Hello, which returns the map only to members. */
  async #authorizeNode(method: MethodName, { access }: AnyRules, request: unknown): Promise<void> {
    const authorizer = this.#authorizer;
    const isNode = authorizer.tls?.clientCertificateOf(this.address)?.isNode === true;
    const refusal = authorizer.tls?.grpcConnections.get(this.address)?.nodeRefusal;
    if (refusal !== undefined || (!isNode && authorizer.verifiesPeers)) {
      const message = refusal ?? NOT_A_NODE;
      return this.#conclude(method, { code: "PERMISSION_DENIED", message }, true);
    }
    const isAllowed =
      isNode ||
      authorizer.mode !== "on" ||
      access.callers === "nodes" ||
      (await this.#mayJoin(request as JoinRequest));
    this.#conclude(method, isAllowed ? undefined : MAY_NOT_JOIN);
  }

  async #mayJoin({ joinToken, adminToken }: JoinRequest): Promise<boolean> {
    const authorizer = this.#authorizer;
    // Accept an existing member without confirming the rules. That would need a majority, which may
    // depend on this member's new address.
    const { nodes } = authorizer.cluster.map.current;
    if (nodes.some((node) => node.joinToken === joinToken && node.state !== "left")) return true;
    if (adminToken === undefined) return false;
    await authorizer.confirm("catchUp");
    return authorizer.isAdminToken(adminToken);
  }

  /** @throws KvError for a denial that is enforced */
  #conclude(
    method: MethodName,
    denial: Denial | undefined,
    isEnforced = this.#authorizer.mode === "on",
  ): void {
    if (denial !== undefined) {
      this.#authorizer.audit.denied(this.#entry(method, denial.code), denial.message, isEnforced);
      if (isEnforced) throw new KvError(denial);
    }
    this.#wasAllowed = true;
  }

  #entry(method: MethodName, code: string): AuditEntry {
    const { address, user } = this;
    return { method, address, user, credential: this.#identity?.credential, code };
  }
}

function keyspaceIn(request: unknown): string {
  const { keyspace } = request as { readonly keyspace?: unknown };
  if (typeof keyspace !== "string" || !/^[\w-]{0,64}$/.test(keyspace)) return "";
  return ` in keyspace ${keyspace || DEFAULT_KEYSPACE}`;
}
