/**
 * The HTTP API between a node and its console. Both ship in one package, so it is not versioned.
 *
 * Every call is `POST api/NAME`, relative to the page, with `content-type: application/json` and
 * optionally `authorization: Bearer TOKEN`. There are no cookies. A status other than 200 has the
 * body `{ error: ApiError }`. `api/live` answers with one `LiveEvent` per line.
 */
import type { NodeStatus } from "@titan/client";
import type { Base64, Call, Empty } from "./call.js";
import type { Owner, QueueApi, RecordApi } from "./stored-api.js";

export interface ApiError {
  /** A reason of the gRPC API, such as `UNAUTHENTICATED` or `NO_LEADER`, or a collection's code. */
  readonly code: string;
  readonly message: string;
  /** For a write: `not-applied` or `unknown`. */
  readonly outcome?: string | undefined;
}

export interface Grant {
  /** `read`, `write` or `admin`. */
  readonly permission: string;
  readonly keyspace: string;
  readonly prefix: Base64;
}

export interface KeyspaceInfo {
  readonly name: string;
  readonly defaultTtlMs: number;
  readonly quorum?: { r: number; w: number; sloppy: boolean; savedRules: boolean } | undefined;
}

export interface Session {
  readonly nodeId: string;
  readonly version: string;
  /** The gRPC address for `titan --endpoint`, with `https://` if the node uses TLS. */
  readonly endpoint: string;
  /** `off`, `permissive` or `on`. */
  readonly accessMode: string;
  readonly user?: string | undefined;
  /** Also true for everybody while access control is not `on`. */
  readonly isAdmin: boolean;
  readonly grants: readonly Grant[];
  /** `readable` lists the prefixes that the caller may read: `[""]` is everything. */
  readonly keyspaces: readonly (KeyspaceInfo & { readonly readable: readonly Base64[] })[];
}

/** The load of all nodes that answered. Latencies are those of the slowest node. */
export interface Sample {
  readonly atMs: number;
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
  readonly commitsPerSecond: number;
  readonly conflictsPerSecond: number;
  readonly readP50Ms: number;
  readonly readP99Ms: number;
  readonly writeP50Ms: number;
  readonly writeP99Ms: number;
}

export interface SlowCall {
  readonly nodeId: string;
  readonly atMs: number;
  readonly method: string;
  readonly code: string;
  readonly totalMs: number;
  readonly routingMs: number;
  readonly peerMs: number;
  readonly raftMs: number;
  readonly logWriteMs: number;
  readonly storeMs: number;
  readonly waitMs: number;
  readonly keyspace?: string;
  readonly collection?: string;
  readonly user?: string;
  readonly client?: string;
  readonly shard?: number;
  readonly traceId?: string;
}

export interface Overview {
  /** The time since `status` was collected. */
  readonly ageMs: number;
  /** Whether this node reaches a majority of the nodes. */
  readonly hasMajority: boolean;
  /**
   * If this node has no majority, the time since it last had one. It is absent if there has been
   * none since the node started.
   */
  readonly majorityLostMs?: number | undefined;
  /** This node, and the cluster as it sees it. */
  readonly status: NodeStatus;
  /**
   * The last status of each node, without `cluster`. For a node that is down, `ageMs` keeps
   * growing.
   */
  readonly nodes: readonly (NodeStatus & { readonly ageMs: number })[];
  /** The findings of `titan doctor`, problems first. */
  readonly findings: readonly Finding[];
  /** The findings that are problems or warnings, grouped by their cause. */
  readonly causes: readonly (Finding & { readonly effects: readonly Finding[] })[];
  /** Load samples of the last 10 minutes, one every 2 s, oldest first. */
  readonly samples: readonly Sample[];
  /** The newest first. Empty unless the caller is an administrator. */
  readonly slowCalls: readonly SlowCall[];
}

interface Finding {
  readonly severity: "ok" | "warning" | "problem";
  readonly check: string;
  readonly meaning: string;
  readonly advice: string | undefined;
}

export type ListItem =
  /** `key` is the whole prefix, including the final delimiter. */
  | { readonly kind: "folder"; readonly key: Base64 }
  | {
      readonly kind: "key";
      readonly key: Base64;
      /** Absent with `namesOnly`. */
      readonly size?: number | undefined;
      readonly revision: number;
      readonly ttlMs?: number | undefined;
      /** The number of versions, in a quorum keyspace. */
      readonly siblings?: number | undefined;
    };

export interface Entry {
  readonly value: Base64;
  readonly revision: number;
  readonly ttlMs?: number | undefined;
  /** In a quorum keyspace, all versions. More than one is a conflict. */
  readonly siblings?:
    | readonly { value: Base64; ttlMs?: number | undefined; writtenAtMs: number }[]
    | undefined;
}

interface OfKey {
  keyspace: string;
  key: Base64;
}

interface OfPrefix {
  keyspace: string;
  prefix: Base64;
}

/** Unless this is set, a write to the keys of a collection or queue fails with `KEY_OWNED`. */
interface Bypass {
  bypassCollections?: boolean | undefined;
}

/**
 * The version of the key that the caller last saw. In a Raft keyspace that is `revision`, with 0
 * for an absent key. In a quorum keyspace it is `context`, and a concurrent write is kept as a
 * second value (a sibling). If neither is set, the key must not exist.
 */
interface Seen extends Bypass {
  revision?: number | undefined;
  context?: Base64 | undefined;
}

/** After a conflict, `current` is the present entry, if there is one. */
export interface WriteResult {
  readonly applied: boolean;
  readonly revision: number;
  readonly current?: Entry | undefined;
  /** Present if the write has bypassed the indexes of a collection. */
  readonly warning?: string | undefined;
}

/** Reads from one replica, which needs no majority and may be out of date. */
interface Stale {
  stale?: boolean | undefined;
}

/** A limit of 0 is no limit. */
interface QuotaLimits {
  maxBytes: number;
  maxKeys: number;
  maxRate: number;
}

export interface ConsoleApi extends RecordApi, QueueApi {
  /** Checks the credentials. It writes nothing and needs no majority. */
  session: Call<Empty, Session>;
  overview: Call<Empty, Overview>;

  /**
   * Lists what the caller may read under a prefix, in key order. There is more as long as `next`
   * is set, even after a short page: pass it as `start`. `limit` is 100 by default, at most 1000.
   */
  list: Call<
    OfPrefix &
      Stale & {
        delimiter?: Base64 | undefined;
        /** With a delimiter, a `#` after a name also ends a folder, as in collections and queues. */
        hashFolders?: boolean | undefined;
        start?: Base64 | undefined;
        limit?: number;
        /** Reads no values. */
        namesOnly?: boolean;
      },
    { items: ListItem[]; next?: Base64 | undefined }
  >;
  get: Call<
    OfKey & Stale,
    { entry?: Entry | undefined; shard: number; context?: Base64 | undefined }
  >;
  /** Searches a bounded number of the keys that the caller may read. Pass `next` as `start`. */
  listOwners: Call<
    { keyspace: string; start?: Base64 | undefined },
    { owners: Owner[]; next?: Base64 | undefined }
  >;
  getOwner: Call<OfKey, { owner?: Owner | undefined }>;
  /** Without `ttlMs` the key keeps its expiry. 0 is the keyspace's default, unless skipped. */
  put: Call<
    OfKey & Seen & { value: Base64; ttlMs?: number | undefined; skipDefaultTtl?: boolean },
    WriteResult
  >;
  delete: Call<OfKey & Seen, WriteResult>;
  /** Counts up to 10,000 keys, and returns the first 20. */
  previewDelete: Call<OfPrefix, { count: number; isExact: boolean; keys: Base64[] }>;
  /** Counts keys and their bytes, until it has seen 10,000 keys or 8 MiB. */
  measureKeyspace: Call<{ keyspace: string }, { keys: number; bytes: number; isExact: boolean }>;
  /** Deletes one batch. Repeat it with `cursor` until none is returned. */
  deletePrefix: Call<
    OfPrefix & Bypass & { cursor?: Base64 | undefined },
    { deleted: number; cursor?: Base64 | undefined; warning?: string | undefined }
  >;

  createKeyspace: Call<{
    name: string;
    defaultTtlMs?: number;
    quorum?: Partial<KeyspaceInfo["quorum"]>;
  }>;
  /** An R or W of 0 is a majority. */
  alterKeyspace: Call<{
    name: string;
    defaultTtlMs?: number;
    r?: number;
    w?: number;
    force?: boolean;
  }>;
  dropKeyspace: Call<{ name: string }>;
  listQuotas: Call<
    Empty,
    {
      quotas: (QuotaLimits & {
        keyspace: string;
        usedBytes: number;
        usedKeys: number;
        usedRate: number;
        isCounted: boolean;
      })[];
    }
  >;
  setQuota: Call<{ keyspace: string } & Partial<QuotaLimits>>;
  setBalancer: Call<{ paused: boolean }>;
  transferLeader: Call<{ shard: number; nodeId: string }>;

  getAccess: Call<
    Empty,
    {
      mode: string;
      users: {
        name: string;
        roles: string[];
        certificateNames: string[];
        tokens: { id: string; createdAtMs: number; expiresAtMs?: number | undefined }[];
      }[];
      roles: { name: string; grants: Grant[] }[];
    }
  >;
  changeUser: Call<{
    name: string;
    create?: boolean;
    addRoles?: string[];
    removeRoles?: string[];
    addCertificateNames?: string[];
    removeCertificateNames?: string[];
  }>;
  deleteUser: Call<{ name: string }>;
  /** The role must be new with `create`, and exist without it. A grant's keyspace must exist. */
  changeRole: Call<{ name: string; create?: boolean; grant?: Grant[]; revoke?: Grant[] }>;
  deleteRole: Call<{ name: string }>;
  createToken: Call<
    { user: string; ttlMs?: number },
    { token: string; id: string; expiresAtMs?: number | undefined }
  >;
  revokeToken: Call<{ id: string }>;
}

/** To watch another prefix, close the stream and open a new one. */
export interface LiveRequest {
  watch?: OfPrefix | undefined;
}

export interface KeyChange {
  readonly kind: "put" | "delete" | "expire";
  readonly key: Base64;
  readonly revision: number;
}

export type LiveEvent =
  /** Sent at once, and then every 2 s. */
  | { readonly type: "overview"; readonly overview: Overview }
  /** Every change from now on is reported. */
  | { readonly type: "watching" }
  /** At most four a second, with at most 200 changes each; `omitted` counts the rest. */
  | { readonly type: "changes"; readonly changes: readonly KeyChange[]; readonly omitted: number }
  /** The watch has ended, as it does in a quorum keyspace. Overviews continue. */
  | { readonly type: "watch-error"; readonly error: ApiError }
  /** The last event, for example after the token was revoked. */
  | { readonly type: "error"; readonly error: ApiError };
