/** The access rules that call definitions use, and helpers for writing new ones. */

import type { KeyRange, TxnOperation } from "@titan/proto";
import { toKeySpan } from "../../routing/scan-range.js";
import { toBounds } from "./kv-codec.js";
import type { KeyRights, KeySet, Rights } from "./rights.js";

interface Audited {
  /** The record that an allowed call leaves in the audit log. `drop` adds the number of keys. */
  readonly audit?: "admin" | "drop" | "bulkDelete";
}

export interface UserRule<Request> extends Audited {
  readonly callers: "users";
  readonly needs: string;
  readonly allows: (rights: Rights, request: Request) => boolean;
  /** Whether a partitioned node may use the last rules that it knows, so that it can be diagnosed. */
  readonly worksCutOff?: boolean;
  /** Whether an empty node denies an unknown token, instead of sending its caller to another node. */
  readonly worksEmpty?: boolean;
  /**
   * Returns the request's keyspace. It is set for calls on keys, because a keyspace may allow them
   * under the node's saved rules when those cannot be confirmed.
   */
  readonly keyspaceOf?: (request: Request) => string;
}

/**
 * Who may make a call. If nodes have no certificates, any caller counts as `nodes`, but
 * `joiningNodes` still need a token.
 */
export type AccessRule<Request> =
  UserRule<Request> | (Audited & { readonly callers: "anybody" | "nodes" | "joiningNodes" });

export function users<Request>(
  needs: string,
  allows: UserRule<Request>["allows"],
): UserRule<Request> {
  return { callers: "users", needs, allows };
}

export function onKeys<Request extends InKeyspace>(
  needs: string,
  allows: (keys: KeyRights, request: Request) => boolean,
): UserRule<Request> {
  return {
    ...users<Request>(needs, (rights, request) => allows(rights.in(request.keyspace), request)),
    keyspaceOf: ({ keyspace }) => keyspace,
  };
}

export function keyspaceAdmin<Request>(
  nameOf: (request: Request) => string,
  audit: "admin" | "drop" = "admin",
): UserRule<Request> {
  const allows = (rights: Rights, request: Request) => rights.in(nameOf(request)).admin.isAll;
  return { ...users("admin on the whole keyspace", allows), audit };
}

/** Cursors need no check here: routing refuses one that lies outside its request's range. */
export function covers(keys: KeySet, range: KeyRange | undefined): boolean {
  const span = toKeySpan(toBounds(range));
  return span === undefined ? !keys.isEmpty : keys.covers(span);
}

/** An operation that is not set is refused later, as invalid. */
export function allowsAll(
  { read, write }: KeyRights,
  operations: readonly TxnOperation[],
): boolean {
  for (const { operation } of operations) {
    if (operation === undefined) continue;
    if (!(operation.$case === "get" ? read : write).has(operation.value.key)) return false;
  }
  return true;
}

type InKeyspace = { readonly keyspace: string };
type OfKey = InKeyspace & { readonly key: Uint8Array };
type OfRange = InKeyspace & { readonly range: KeyRange | undefined };

export const ANYBODY: AccessRule<unknown> = { callers: "anybody" };
export const ANY_USER = users<unknown>("a user", () => true);
export const STATUS = { ...ANY_USER, worksCutOff: true };
/** For the many individual calls of a job such as a backup. Only the job's start is audited. */
export const ADMIN_STEP = users<unknown>("the role admin", (rights) => rights.isAdmin);
export const ADMIN: UserRule<unknown> = { ...ADMIN_STEP, audit: "admin" };
export const READ_KEY = onKeys<OfKey>("read on the key", ({ read }, { key }) => read.has(key));
export const WRITE_KEY = onKeys<OfKey>("write on the key", ({ write }, { key }) => write.has(key));
/** A write whose answer reveals the value needs the read permission too. */
export const UPDATE_KEY = onKeys<OfKey>(
  "read and write on the key",
  ({ read, write }, { key }) => read.has(key) && write.has(key),
);
export const READ_RANGE = onKeys<OfRange>("read on the whole range", ({ read }, { range }) =>
  covers(read, range),
);
export const UPDATE_RANGE = onKeys<OfRange>(
  "read and write on the whole range",
  ({ read, write }, { range }) => covers(read, range) && covers(write, range),
);
/**
 * The rule for calls on sessions and snapshots. It need not check ownership: an ID has 128 random
 * bits, and only the caller that opened it knows it.
 */
export const SESSION = users<unknown>("a permission on some keys", (rights) => rights.hasGrants);
