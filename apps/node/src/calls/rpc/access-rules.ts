/** Who may call each method of the contract. A method without a rule does not compile. */

import type { KeyRange, TxnOperation } from "@titan/proto";
import { toKeySpan } from "../../routing/scan-range.js";
import type { MethodName, RequestOf } from "./calls.js";
import { toBounds } from "./kv-codec.js";
import type { KeyRights, KeySet, Rights } from "./rights.js";

export interface UserRule<Request> {
  readonly callers: "users";
  readonly needs: string;
  readonly allows: (rights: Rights, request: Request) => boolean;
  /** Whether calls that are allowed go to the audit log too. */
  readonly isAudited?: boolean;
  /** Whether a node that is cut off answers by the last rules it knows, so it can be diagnosed. */
  readonly worksCutOff?: boolean;
  /** Set for calls on keys, which a keyspace may allow by saved rules. */
  readonly keyspaceOf?: (request: Request) => string;
}

export type Rule<Request> =
  | UserRule<Request>
  | { readonly callers: "anybody" | "nodes"; readonly isAudited?: boolean };

function users<Request>(needs: string, allows: UserRule<Request>["allows"]): UserRule<Request> {
  return { callers: "users", needs, allows };
}

function onKeys<Request>(needs: string, allows: (keys: KeyRights, request: Request) => boolean) {
  type InKeyspace = Request & { readonly keyspace: string };
  return {
    ...users<InKeyspace>(needs, (rights, request) => allows(rights.in(request.keyspace), request)),
    keyspaceOf: ({ keyspace }: InKeyspace): string => keyspace,
  };
}

function keyspaceAdmin<Request>(nameOf: (request: Request) => string): UserRule<Request> {
  const allows = (rights: Rights, request: Request) => rights.in(nameOf(request)).admin.isAll;
  return { ...users("admin on the whole keyspace", allows), isAudited: true };
}

/** Cursors need no check here: routing refuses one that lies outside its request's range. */
function covers(keys: KeySet, range: KeyRange | undefined): boolean {
  const span = toKeySpan(toBounds(range));
  return span === undefined ? !keys.isEmpty : keys.covers(span);
}

/** An operation that is not set is refused later, as invalid. */
function allowsAll({ read, write }: KeyRights, operations: readonly TxnOperation[]): boolean {
  for (const { operation } of operations) {
    if (operation === undefined) continue;
    if (!(operation.$case === "get" ? read : write).has(operation.value.key)) return false;
  }
  return true;
}

type OfKey = { readonly key: Uint8Array };
type OfRange = { readonly range: KeyRange | undefined };

const ANY_USER = users<unknown>("a user", () => true);
const STATUS = { ...ANY_USER, worksCutOff: true };
/** The many steps of a job are not audited, since its start is. */
const ADMIN_STEP = users<unknown>("the role admin", (rights) => rights.isAdmin);
const ADMIN = { ...ADMIN_STEP, isAudited: true };
const WRITE_KEY = onKeys<OfKey>("write on the key", ({ write }, { key }) => write.has(key));
/** A write whose answer reveals the value needs the read permission too. */
const UPDATE_KEY = onKeys<OfKey>(
  "read and write on the key",
  ({ read, write }, { key }) => read.has(key) && write.has(key),
);
const READ_RANGE = onKeys<OfRange>("read on the whole range", ({ read }, { range }) =>
  covers(read, range),
);
const UPDATE_RANGE = onKeys<OfRange>(
  "read and write on the whole range",
  ({ read, write }, { range }) => covers(read, range) && covers(write, range),
);
/** The id of a session or snapshot has 128 random bits, and only the caller who opened it is told. */
const SESSION = users<unknown>("a permission on some keys", (rights) => rights.hasGrants);

export const RULES: { readonly [Name in MethodName]: Rule<RequestOf<Name>> } = {
  get: onKeys<OfKey>("read on the key", ({ read }, { key }) => read.has(key)),
  put: WRITE_KEY,
  delete: WRITE_KEY,
  expire: WRITE_KEY,
  compareAndSet: UPDATE_KEY,
  increment: UPDATE_KEY,
  batch: onKeys<RequestOf<"batch">>(
    "write on every key",
    (keys, { operations }) => !keys.write.isEmpty && allowsAll(keys, operations),
  ),
  txn: onKeys<RequestOf<"txn">>(
    "read on every key that it compares or gets, and write on every key that it may change",
    (keys, { compares, then, otherwise }) =>
      !(keys.read.isEmpty && keys.write.isEmpty) &&
      compares.every(({ key }) => keys.read.has(key)) &&
      allowsAll(keys, then) &&
      allowsAll(keys, otherwise),
  ),
  commit: onKeys<RequestOf<"commit">>(
    "read on every key and range that it has read, and write on every key that it changes",
    (keys, { reads, ranges, operations }) =>
      !(keys.read.isEmpty && keys.write.isEmpty) &&
      reads.every(({ key }) => keys.read.has(key)) &&
      operations.every(({ putKeepingTtl: put }) => put === undefined || keys.write.has(put.key)) &&
      // Routing refuses entries that lie outside their range.
      ranges.every(({ range }) => covers(keys.read, range)) &&
      allowsAll(keys, operations),
  ),
  getMany: onKeys<RequestOf<"getMany">>(
    "read on every key and range",
    ({ read }, { gets, ranges }) =>
      !read.isEmpty &&
      ranges.every((range) => covers(read, range)) &&
      gets.every(({ key }) => read.has(key)),
  ),
  scan: READ_RANGE,
  watch: READ_RANGE,
  take: UPDATE_RANGE,
  // The cursor in its answer reveals a key.
  deleteRange: UPDATE_RANGE,
  openSession: SESSION,
  closeSession: SESSION,
  openSnapshot: users<RequestOf<"openSnapshot">>(
    "read on some keys, in the keyspace that it names if any, and for a backup the role admin",
    (rights, { forBackup, keyspace }) => {
      if (forBackup) return rights.isAdmin;
      return keyspace === undefined ? rights.mayRead : !rights.in(keyspace).read.isEmpty;
    },
  ),
  renewSnapshot: SESSION,
  releaseSnapshot: SESSION,
  readSnapshot: onKeys<RequestOf<"readSnapshot">>(
    "read on every key",
    ({ read }, { keys }) => !read.isEmpty && keys.every((key) => read.has(key)),
  ),
  scanSnapshot: READ_RANGE,
  // Each call in a pipeline, and each watch of a stream, is judged by its own rule.
  pipeline: { callers: "anybody" },
  watchMany: { callers: "anybody" },

  getStatus: STATUS,
  getClusterMap: STATUS,
  listKeyspaces: ANY_USER,
  createKeyspace: keyspaceAdmin(({ keyspace }) => keyspace?.name ?? ""),
  createQuorumKeyspace: {
    callers: "users",
    needs: "admin on the whole keyspace, and for saved rules the role admin",
    allows: (rights, { keyspace }) =>
      keyspace?.quorum?.savedRules ? rights.isAdmin : rights.in(keyspace?.name ?? "").admin.isAll,
    isAudited: true,
  },
  dropKeyspace: keyspaceAdmin(({ name }) => name),
  alterKeyspace: keyspaceAdmin(({ name }) => name),
  setReplicationFactor: ADMIN,
  growShards: ADMIN,
  setAutoSplit: ADMIN,
  reportBackup: ADMIN_STEP,
  forgetBackups: ADMIN,
  leave: ADMIN,
  setBalancer: ADMIN,
  transferLeader: ADMIN,
  hello: { callers: "nodes" },
  join: { callers: "nodes", isAudited: true },

  whoAmI: ANY_USER,
  getAccess: ADMIN,
  setAccessMode: ADMIN,
  changeUser: ADMIN,
  deleteUser: ADMIN,
  changeRole: ADMIN,
  deleteRole: ADMIN,
  addToken: ADMIN,
  revokeToken: ADMIN,
  exportAccess: ADMIN,
  importAccess: ADMIN,

  pinShards: ADMIN,
  renewPins: ADMIN_STEP,
  readPin: ADMIN_STEP,
  reconcilePins: ADMIN_STEP,
  restoreEntries: ADMIN_STEP,
  writeStep: ADMIN_STEP,
  fenceSteps: ADMIN_STEP,
  getStandby: ADMIN_STEP,
  claimStandby: ADMIN,
  updateStandby: ADMIN_STEP,
  listStandbyKeys: ADMIN_STEP,
  promoteStandby: ADMIN,
  // It only confirms a random ID that the caller knows already.
  probeCluster: { callers: "anybody" },
  takeCut: ADMIN_STEP,
  listChanges: ADMIN_STEP,

  getLogLevels: ADMIN,
  setLogLevel: ADMIN,
  listQuotas: ADMIN,
  setQuota: ADMIN,
};
