/**
 * The interface through which the router calls quorum keyspaces, whose code it may not import.
 * *Siblings* are a key's concurrent values, and a *context* names the siblings that a reader has seen.
 */

import type { QuorumValue, Versions } from "../model/kv/versions.js";
import type { MapKeyspace } from "../model/map/cluster-map.js";
import type { RequestScope } from "../model/request-scope.js";
import type { PageSize, ShardRange } from "../shard/shard-replica.js";
import type { QuorumLevels, Replication } from "./replication.js";

export interface DeleteRequest extends QuorumLevels {
  readonly key: Uint8Array;
  /**
   * The context from an earlier read. Without one, the write replaces the values that R replicas
   * have. An empty one replaces nothing.
   */
  readonly context?: Uint8Array | undefined;
}

export type WriteRequest = DeleteRequest & { readonly admittedAt?: number | undefined };

export interface PutRequest extends DeleteRequest {
  readonly value: Uint8Array;
  readonly ttlMs: number;
  /** The expiry of the value that this one updates, in cluster time. It overrides `ttlMs`. */
  readonly expiresAtMs?: number | undefined;
  readonly writeId?: Uint8Array | undefined;
}

export interface ListRequest extends QuorumLevels {
  readonly range: ShardRange;
  readonly page: PageSize;
  /** How many pages `page` joins, which raises the replicas' own limits. @default 1 */
  readonly pages?: number | undefined;
  /** @default all shards */
  readonly shard?: number | undefined;
  /**
   * If set, the list covers all keys that `shard` owned when there were this many shards. @default
   * the current number
   */
  readonly shardCount?: number | undefined;
  /** Also lists values that may have expired while this machine was off. */
  readonly isForDeletion?: boolean;
  /** Called for each node that refuses because its cluster map has forked. */
  readonly onForked?: (node: number) => void;
}

export type WrittenVersions = Promise<
  Versions & {
    readonly existed: boolean;
    /** Whether the key has a value from another write. */
    readonly hasOthers: boolean;
  }
>;

/** The calls that expose siblings and contexts. */
export interface VersionedKeys {
  get(
    keyspace: MapKeyspace,
    key: Uint8Array,
    given: QuorumLevels,
    scope: RequestScope,
  ): Promise<Versions>;
  put(keyspace: MapKeyspace, request: PutRequest, scope: RequestScope): WrittenVersions;
  delete(keyspace: MapKeyspace, request: DeleteRequest, scope: RequestScope): WrittenVersions;
  /** Replaces the key's values with these siblings, given newest first. A context limits what is replaced. */
  restore(
    keyspace: MapKeyspace,
    key: Uint8Array,
    values: readonly Omit<QuorumValue, "writeId">[],
    scope: RequestScope,
    how?: Pick<WriteRequest, "context" | "admittedAt">,
  ): Promise<void>;
  /** One page of the keys that have a value. It is empty only at the end of the range. */
  list(
    keyspace: MapKeyspace,
    request: ListRequest,
    scope: RequestScope,
  ): Promise<{ entries: Versions[]; isMore: boolean; nowMs: number }>;
}

export interface QuorumKeyspaces {
  has(keyspace: number): boolean;
  readonly replication: Replication;
  readonly versioned: VersionedKeys;
}
