/**
 * The interface through which a compatibility mode (`--compat`) adds another store's API to a node.
 */

import type { OpenCalls } from "../calls/open-calls.js";
import type { ContractHandlers } from "../calls/rpc/calls.js";
import type { ExtraMethod, ExtraSchema } from "../calls/rpc/extra-services.js";
import type { KvCalls, Shards } from "../calls/rpc/kv-calls.js";
import type { Cluster } from "../cluster/admin/cluster.js";
import type { Logger } from "../model/logger.js";

/** The node's shared request handling, through which an extension makes its calls. */
export interface CallPath extends Pick<OpenCalls, "settings" | "ports" | "calls" | "adminCalls"> {
  readonly handlers: ContractHandlers;
  readonly kvCalls: KvCalls;
  /** @throws KvError `NOT_SERVING` until the node belongs to a cluster */
  readonly cluster: () => Cluster & Shards;
}

export interface NodeExtension {
  readonly schema: ExtraSchema;
  /** The keyspace that `prepare` creates if it is missing. Undefined once that has finished. */
  readonly pendingKeyspace: string | undefined;
  methods(path: CallPath): readonly ExtraMethod[];
  /** Runs before the node reports that it serves. @throws NodeError `NODE_STOPPED` */
  prepare(cluster: Cluster, logger: Logger, signal: AbortSignal): Promise<void>;
}
