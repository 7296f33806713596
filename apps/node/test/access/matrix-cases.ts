/** The requests that the access matrix test sends, and the users that each must be allowed for. */
import type { Grant } from "@titan/client";
import type { DeepPartial } from "@titan/proto";
import type { MethodName, RequestOf } from "../../src/calls/rpc/calls.js";

const onPrefix = (permission: Grant["permission"]) => ({
  permission,
  keyspace: "app",
  prefix: "in/",
});

/** There is a user for each of these roles and for each built-in one, with the role's name. */
export const ROLES: Readonly<Record<string, readonly Grant[]>> = {
  nothing: [],
  reader: [onPrefix("read")],
  writer: [onPrefix("write")],
  both: [onPrefix("read"), onPrefix("write")],
  "prefix-admin": [onPrefix("admin"), { ...onPrefix("admin"), keyspace: "*", prefix: "z" }],
  owner: [
    { permission: "admin", keyspace: "app" },
    { permission: "admin", keyspace: "unborn" },
  ],
};

const ADMINS = ["admin", "root"];
const GLOBAL = [...ADMINS, "read-write"];
/**
 * The users that may read and write under the prefix. The user "certificate" has the role "both"
 * and no token.
 */
const INSIDE = [...GLOBAL, "owner", "prefix-admin", "both", "certificate"];
const GRANTED = [...INSIDE, "reader", "writer", "read-only"];
export const USERS = [...GRANTED, "nothing"];

type Need = "read" | "write" | "both";
const PLACES = [
  { keyspace: "app", key: "in/k", both: INSIDE, read: ["reader", "read-only"], write: ["writer"] },
  { keyspace: "app", key: "in", both: [...GLOBAL, "owner"], read: ["read-only"], write: [] },
  { keyspace: "", key: "in/k", both: GLOBAL, read: ["read-only"], write: [] },
];

export interface Case<Request = unknown> {
  readonly request: Request;
  readonly allowed: readonly string[];
  /**
   * Whether an allowed call must succeed. The other requests are deliberately invalid, so that they
   * change nothing.
   */
  readonly succeeds?: boolean;
}

/**
 * Builds three cases: a key inside the prefix, one outside it, and one under the same prefix in
 * another keyspace.
 */
function everywhere<const Request>(need: Need, make: (key: Uint8Array) => Request) {
  return PLACES.map((place) => ({
    request: { ...make(Buffer.from(place.key)), keyspace: place.keyspace },
    allowed: [...place.both, ...place[need]],
    succeeds: true,
  }));
}

/** Marks cases whose allowed calls still fail, because they have no valid `snapshot_id`. */
function withoutSnapshot<Request>(cases: readonly Case<Request>[]): Case<Request>[] {
  return cases.map((one) => ({ ...one, succeeds: false }));
}

const OTHER = Buffer.from("in/other");
/** A read of a snapshot whose own range is granted, but is not what it reads. */
const fetching = <const Fetch>(fetch: Fetch) => ({ range: { prefix: OTHER }, fetch });

const value = Buffer.from("1");
const put = (key: Uint8Array) => ({ operation: { $case: "put", value: { key, value } } }) as const;
const step = <Kind extends string>($case: Kind, key: Uint8Array) => ({
  operation: { $case, value: { key } },
});
const list = <Items extends unknown[]>(...items: Items): Items[number][] => items;
const ALLOWED_PUT = put(Buffer.from("in/other"));
const range = (prefix: Uint8Array) => ({ range: { prefix } });
const ADMIN = [{ request: {}, allowed: ADMINS }];
const ANY_USER = [{ request: {}, allowed: USERS, succeeds: true }];

export const CASES: {
  readonly [Name in Exclude<MethodName, "pipeline" | "watchMany" | "probeCluster">]: readonly Case<
    DeepPartial<RequestOf<Name>>
  >[];
} = {
  get: [
    ...everywhere("read", (key) => ({ key })),
    ...everywhere("both", (key) => ({ key, turn: { id: 1, holdMs: 1 } })),
  ],
  put: everywhere("write", (key) => ({ key, value })),
  delete: everywhere("write", (key) => ({ key })),
  expire: everywhere("write", (key) => ({ key })),
  increment: everywhere("both", (key) => ({ key, delta: 1 })),
  compareAndSet: everywhere("both", (key) => ({
    key,
    expected: { $case: "absent", value: true },
    update: { $case: "newValue", value },
  })),
  batch: everywhere("write", (key) => ({ operations: list(ALLOWED_PUT, step("delete", key)) })),
  txn: [
    ...everywhere("read", (key) => ({
      compares: list({ key, target: { $case: "exists" as const, value: true } }),
    })),
    ...everywhere("read", (key) => ({ then: list(step("get", key)) })),
    ...everywhere("write", (key) => ({ then: list(ALLOWED_PUT), otherwise: list(put(key)) })),
  ],
  commit: [
    ...everywhere("both", (key) => ({ reads: list({ key }), turn: { key, id: 1 } })),
    ...everywhere("read", (key) => ({ reads: list({ key }) })),
    ...everywhere("read", (key) => ({ ranges: list(range(key)) })),
    ...everywhere("write", (key) => ({ operations: list(ALLOWED_PUT, put(key)) })),
  ],
  getMany: [
    ...everywhere("read", (key) => ({ gets: list({ key }) })),
    ...everywhere("read", (prefix) => ({ ranges: list({ prefix }) })),
    ...everywhere("read", (prefix) => ({ scan: range(prefix) })),
    ...everywhere("read", (fetchPrefix) => ({
      scan: { ...range(Buffer.from("in/other")), fetchPrefix },
    })),
  ],
  scan: everywhere("read", range),
  watch: everywhere("read", range),
  take: everywhere("both", range),
  deleteRange: everywhere("both", range),
  openSession: [{ request: {}, allowed: GRANTED, succeeds: true }],
  closeSession: [{ request: { sessionId: value }, allowed: GRANTED, succeeds: true }],
  openSnapshot: [
    { request: {}, allowed: [...INSIDE, "reader", "read-only"], succeeds: true },
    { request: { keyspace: "app" }, allowed: [...INSIDE, "reader", "read-only"], succeeds: true },
    { request: { forBackup: true }, allowed: ADMINS, succeeds: true },
  ],
  renewSnapshot: [{ request: {}, allowed: GRANTED }],
  releaseSnapshot: [{ request: {}, allowed: GRANTED }],
  readSnapshot: withoutSnapshot(everywhere("read", (key) => ({ keys: list(key) }))),
  scanSnapshot: withoutSnapshot([
    ...everywhere("read", range),
    ...everywhere("read", (prefix) => fetching({ scan: range(prefix) })),
    ...everywhere("read", (key) => fetching({ gets: list({ key }), scan: range(OTHER) })),
    ...everywhere("read", (fetchPrefix) => fetching({ scan: { ...range(OTHER), fetchPrefix } })),
  ]),

  getStatus: ANY_USER,
  getClusterMap: ANY_USER,
  listKeyspaces: ANY_USER,
  createQuorumKeyspace: [
    { request: { keyspace: { name: "app" } }, allowed: [...ADMINS, "owner"] },
    { request: { keyspace: { name: "app", quorum: { savedRules: true } } }, allowed: ADMINS },
    { request: { keyspace: { name: "default" } }, allowed: ADMINS },
  ],
  createKeyspace: [
    { request: { keyspace: { name: "app" } }, allowed: [...ADMINS, "owner"] },
    { request: { keyspace: { name: "app" }, restore: { nextId: 1 } }, allowed: ADMINS },
    { request: { keyspace: { name: "default" } }, allowed: ADMINS },
  ],
  dropKeyspace: [
    { request: { name: "unborn" }, allowed: [...ADMINS, "owner"] },
    { request: { name: "other" }, allowed: ADMINS },
  ],
  alterKeyspace: [
    { request: { name: "app" }, allowed: [...ADMINS, "owner"] },
    { request: { name: "other" }, allowed: ADMINS },
    { request: { name: "" }, allowed: ADMINS },
  ],
  initCluster: [{ request: {}, allowed: ADMINS }],
  setReplicationFactor: [{ request: { replicationFactor: 9 }, allowed: ADMINS }],
  growShards: [{ request: { count: 2000 }, allowed: ADMINS }],
  setAutoSplit: ADMIN,
  reportBackup: ADMIN,
  forgetBackups: ADMIN,
  leave: [{ request: { nodeId: "nobody" }, allowed: ADMINS }],
  setBalancer: ADMIN,
  transferLeader: [{ request: { nodeId: "nobody" }, allowed: ADMINS }],
  hello: [{ request: {}, allowed: ["node"], succeeds: true }],
  join: [{ request: { clusterId: "another" }, allowed: ["node"] }],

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
  renewPins: ADMIN,
  readPin: ADMIN,
  reconcilePins: ADMIN,
  restoreEntries: ADMIN,
  writeStep: ADMIN,
  fenceSteps: ADMIN,
  getStandby: ADMIN,
  claimStandby: ADMIN,
  updateStandby: ADMIN,
  listStandbyKeys: ADMIN,
  promoteStandby: ADMIN,
  takeCut: ADMIN,
  listChanges: ADMIN,
  listQuorumChanges: ADMIN,
  readQuorumChanges: ADMIN,

  getLogLevels: ADMIN,
  setLogLevel: ADMIN,
  listQuotas: ADMIN,
  setQuota: ADMIN,
};
