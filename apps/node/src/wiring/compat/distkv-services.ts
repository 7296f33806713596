/** The services of `--compat distkv`: `distkv.DistKV` and `distkv.AdminService`. */

import type { VersionVector } from "@titan/versions";
import type { UnaryContext } from "../../calls/rpc/calls.js";
import { CallError, type FailureStatus } from "../../calls/rpc/rpc-error.js";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import { Deadline } from "../../model/request-scope.js";
import { quote } from "../../model/settings/quote.js";
import { isSameAddress } from "./draft.js";
import type { Gateway } from "./gateway.js";
import { errorText, method } from "./mode.js";
import {
  bool,
  bytes,
  double,
  enumeration,
  int32,
  int64,
  list,
  map,
  message,
  optional,
  string,
  uint64,
  type ValueOf,
} from "./schema.js";

const Level = enumeration("ConsistencyLevel", ["ONE", "QUORUM", "ALL"]);
const Clock = optional(message("VectorClock", { clocks: [1, map("ClocksEntry", uint64)] }));
const RESULT = { success: [1, bool], error_message: [2, string] } as const;
const BatchPutRequest = message("BatchPutRequest", {
  items: [1, map("ItemsEntry", bytes)],
  consistency_level: [2, Level],
});

const BATCH_WIDTH = 32;

const fail = (failure: FailureStatus) => ({ error_message: errorText(failure) });

/**
 * An unset level is decoded as ONE, and clients that leave it unset have always had QUORUM. So ONE
 * is treated as QUORUM.
 */
function levelsOf(level: ValueOf<typeof Level>) {
  if (typeof level === "number")
    throw invalidField("consistency_level", `${level} is not a known value`);
  return { isAll: level === "ALL" };
}

function fromClock(clock: VersionVector): ValueOf<typeof Clock> {
  return { clocks: [...clock].map(([key, value]) => ({ key, value })) };
}

/** Each key is a put of its own, so that the response can name those that failed. */
async function batchPut(
  { items, consistency_level }: ValueOf<typeof BatchPutRequest>,
  gateway: Gateway,
  context: UnaryContext,
) {
  const { settings, ports } = gateway.path;
  const levels = levelsOf(consistency_level);
  // If a key appears twice, the last entry wins, as in a protobuf map.
  const values = new Map(items.map(({ key, value }) => [key, value]));
  if (values.size > settings.maxBatchOperations) {
    const message = `the batch has ${values.size} keys, the limit is ${settings.maxBatchOperations} (--max-batch-operations)`;
    throw new KvError({ code: "BATCH_TOO_LARGE", message });
  }
  const timeoutMs = Math.min(context.timeLeftMs ?? Infinity, settings.requestTimeout);
  const deadline = new Deadline(ports.clock, { timeoutMs });
  const pending = values.entries();
  const failures = new Map<string, FailureStatus>();
  const work = async (): Promise<void> => {
    for (const [key, value] of pending) {
      if (context.isGone) return;
      const own = { ...context, timeLeftMs: deadline.leftMs };
      await gateway.put({ key, value, ...levels }, own).catch((error: unknown) => {
        if (!(error instanceof CallError) || error.failure.status === "UNAUTHENTICATED")
          throw error;
        failures.set(key, error.failure);
      });
    }
  };
  const width = Math.min(BATCH_WIDTH, settings.maxClientRequests || Infinity);
  await Promise.all(Array.from({ length: width }, work));
  const all = [...failures.values()];
  const shown = all.find(({ metadata }) => metadata["outcome"] === "unknown") ?? all[0];
  if (shown === undefined) return { success: true };
  const error_message = `${failures.size} of ${values.size} keys failed: ${errorText(shown)}`;
  return { error_message, failed_keys: [...failures.keys()] };
}

export const DistKV = {
  Put: method(
    message("PutRequest", {
      key: [1, string],
      value: [2, bytes],
      consistency_level: [3, Level],
      vector_clock: [4, Clock],
    }),
    message("PutResponse", { ...RESULT, vector_clock: [3, Clock] }),
    {
      serve: async ({ key, value, consistency_level, vector_clock }, gateway, context) => {
        const entries = vector_clock?.clocks.map((one) => [one.key, one.value] as const);
        // distkv's clients never see concurrent values (siblings), so a write with an empty vector
        // clock must replace the value instead of adding a sibling.
        const clock = entries?.length ? entries : undefined;
        const put = { key, value, clock, ...levelsOf(consistency_level) };
        const written = await gateway.put(put, context).catch(async (error: unknown) => {
          if (!(error instanceof CallError) || error.failure.reason !== "TOO_MANY_SIBLINGS")
            throw error;
          // Its clients cannot resolve siblings either. They read only the newest value, so the put
          // is repeated without a clock, which replaces the siblings.
          const replacing = await gateway.put({ ...put, clock: undefined }, context);
          gateway.warn(
            "a Put at the sibling limit replaced concurrent values that its vector_clock did not cover; clients should pass the clock of their latest Get",
          );
          return replacing;
        });
        return { success: true, vector_clock: fromClock(written) };
      },
      fail,
    },
  ),
  Get: method(
    message("GetRequest", { key: [1, string], consistency_level: [2, Level] }),
    message("GetResponse", {
      value: [1, bytes],
      found: [2, bool],
      vector_clock: [3, Clock],
      error_message: [4, string],
    }),
    {
      serve: async ({ key, consistency_level }, gateway, context) => {
        const { values, clock } = await gateway.get(
          { key, ...levelsOf(consistency_level) },
          context,
        );
        const [value] = values;
        return value === undefined ? {} : { value, found: true, vector_clock: fromClock(clock) };
      },
      fail,
    },
  ),
  Delete: method(
    message("DeleteRequest", { key: [1, string], consistency_level: [2, Level] }),
    message("DeleteResponse", RESULT),
    {
      serve: async ({ key, consistency_level }, gateway, context) => {
        await gateway.delete({ key, ...levelsOf(consistency_level) }, context);
        return { success: true };
      },
      fail,
    },
  ),
  BatchPut: method(
    BatchPutRequest,
    message("BatchPutResponse", { ...RESULT, failed_keys: [3, list(string)] }),
    { serve: batchPut, fail },
  ),
};

const NodeInfo = message("NodeStatusInfo", {
  node_id: [1, string],
  address: [2, string],
  status: [3, enumeration("NodeStatus", ["ALIVE", "SUSPECT", "DEAD"])],
  last_seen: [4, int64],
});
const Health = message("ClusterHealth", {
  total_nodes: [1, int32],
  alive_nodes: [2, int32],
  dead_nodes: [3, int32],
  availability_percentage: [4, double],
});
const Metrics = message("ClusterMetrics", {
  total_keys: [1, int64],
  total_requests: [2, int64],
  avg_latency_ms: [3, double],
  qps: [4, double],
});

/** The key count is estimated from the nodes that respond. The other figures are this node's. */
async function metricsOf(
  gateway: Gateway,
  context: UnaryContext,
): Promise<ValueOf<typeof Metrics>> {
  const { cluster, activity } = await gateway.status(context);
  const sum = <Item>(items: readonly Item[], amountOf: (item: Item) => number | undefined) =>
    items.reduce((total, item) => total + (amountOf(item) ?? 0), 0);
  const nodes = cluster?.nodes?.filter((node) => node.quorum !== undefined) ?? [];
  const copies = sum(nodes, (node) => node.replicas) / (cluster?.shards?.length ?? 1);
  const kinds = [activity?.reads ?? {}, activity?.writes ?? {}];
  const calls = sum(kinds, (kind) => kind.calls);
  const micros = sum(kinds, ({ calls = 0, meanMicros = 0 }) => calls * meanMicros);
  return {
    total_keys: copies > 0 ? Math.round(sum(nodes, (node) => node.quorum?.keys) / copies) : 0,
    total_requests: sum(kinds, (kind) => kind.total),
    avg_latency_ms: calls > 0 ? micros / calls / 1000 : 0,
    qps: sum(kinds, ({ calls = 0, windowMs = 0 }) => windowMs && (1000 * calls) / windowMs),
  };
}

export const AdminService = {
  AddNode: method(
    message("AddNodeRequest", {
      node_id: [1, string],
      node_address: [2, string],
      virtual_nodes: [3, int32],
    }),
    message("AddNodeResponse", RESULT),
    {
      serve: async ({ node_id, node_address }, gateway, context) => {
        const { members, selfId } = await gateway.members(context);
        const isMember = members.some(({ id, address }) =>
          node_id === "" ? isSameAddress(node_address, address) : id === node_id,
        );
        if (isMember) return { success: true };
        const seed = members.find(({ id }) => id === selfId)?.address;
        return {
          error_message: `${quote(node_id || node_address)} is not a member, and nodes add themselves: start it with an empty data directory and -seed-nodes=${seed}`,
        };
      },
      fail,
    },
  ),
  RemoveNode: method(
    message("RemoveNodeRequest", { node_address: [1, string] }),
    message("RemoveNodeResponse", RESULT),
    {
      serve: async ({ node_address }, gateway, context) => {
        const { members } = await gateway.members(context);
        const member = members.find(({ address }) => isSameAddress(node_address, address));
        if (member === undefined) {
          const known = members.map(({ address }) => address).join(", ");
          return {
            error_message: `no member has the address ${quote(node_address)}: they are at ${known}`,
          };
        }
        await gateway.leave(member.id, context);
        return { success: true };
      },
      fail,
    },
  ),
  Rebalance: method(
    message("RebalanceRequest", { force: [1, bool] }),
    message("RebalanceResponse", { ...RESULT, keys_moved: [3, int32] }),
    {
      serve: async (_request, gateway, context) => {
        await gateway.resumeBalancer(context);
        return { success: true };
      },
      fail,
    },
  ),
  GetClusterStatus: method(
    message("ClusterStatusRequest", {}),
    message("ClusterStatusResponse", {
      nodes: [1, list(NodeInfo)],
      health: [2, optional(Health)],
      metrics: [3, optional(Metrics)],
    }),
    {
      serve: async (_request, gateway, context) => {
        const { members, alive } = await gateway.members(context);
        return {
          nodes: members.map(({ id, address, status, lastSeenMs }) => ({
            node_id: id,
            address,
            status,
            last_seen: Math.floor(lastSeenMs / 1000),
          })),
          health: {
            total_nodes: members.length,
            alive_nodes: alive,
            dead_nodes: members.filter(({ status }) => status === "DEAD").length,
            availability_percentage: (100 * alive) / members.length,
          },
          metrics: await metricsOf(gateway, context),
        };
      },
    },
  ),
};
