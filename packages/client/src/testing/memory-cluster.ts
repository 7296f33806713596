/** The status and the cluster map of a test server, which is a cluster of one node. */
import {
  type ClusterStatus,
  type GetClusterMapResponse,
  type GetStatusResponse,
  NodeState,
} from "@titan/proto";
import packageJson from "../../package.json" with { type: "json" };
import type { StoredEntry } from "./key-table.js";
import type { MemoryState } from "./memory-store.js";

export const ENDPOINT = "titan-test-server:7420";
export const NODE_ID = "test-server";
const NODE_NUMBER = 1;
/** The level of the cluster whose behaviour the server has. */
const FEATURE_LEVEL = 12;
const CONCURRENT_REQUESTS = 4096;

export function getStatus(state: MemoryState): GetStatusResponse {
  const { store, limits } = state;
  return {
    nodeId: NODE_ID,
    version: packageJson.version,
    uptimeMs: store.nowMs() - state.startedMs,
    requestsInFlight: 1,
    limits: {
      keyBytes: limits.maxKeyBytes,
      valueBytes: limits.maxValueBytes,
      batchBytes: limits.maxBatchBytes,
      batchOperations: limits.maxBatchOperations,
      concurrentRequests: CONCURRENT_REQUESTS,
    },
    store: {
      ...countsOf(entriesOf(state)),
      deadBytes: 0,
      dataFiles: 0,
      diskFreeBytes: Number.MAX_SAFE_INTEGER,
      keyMemoryBytes: 0,
      maxKeyMemoryBytes: Number.MAX_SAFE_INTEGER,
    },
    cluster: clusterStatus(state),
  };
}

export function getClusterMap(state: MemoryState): GetClusterMapResponse {
  const { shards } = state.store;
  const { clusterId, epoch, nodes } = clusterStatus(state);
  const size = 2n ** 64n / BigInt(shards.length);
  return {
    clusterId,
    epoch,
    keyspaces: [...state.keyspaces.list()],
    nodes: nodes.flatMap(({ node }) => (node === undefined ? [] : [node])),
    shards: shards.map(({ number: shard }) => ({
      shard,
      leader: NODE_NUMBER,
      replicas: [{ nodeNumber: NODE_NUMBER }],
      start: (size * BigInt(shard)).toString(16).padStart(16, "0"),
    })),
  };
}

function clusterStatus(state: MemoryState): ClusterStatus {
  const entries = entriesOf(state);
  const shards = state.store.shards.map(({ number: shard, revision }) => ({
    shard,
    leader: NODE_NUMBER,
    term: 1,
    commitIndex: revision,
    ...countsOf(entries.filter((entry) => entry.shard === shard)),
    replicas: [{ nodeNumber: NODE_NUMBER, voter: true, lag: 0, reachable: true }],
    movingTo: 0,
    movingFrom: 0,
  }));
  const node = {
    number: NODE_NUMBER,
    nodeId: NODE_ID,
    grpcAddr: ENDPOINT,
    raftAddr: "",
    zone: "",
    weightPercent: 100,
    state: NodeState.ACTIVE,
  };
  const seen = { reachable: true, clockOffsetMs: 0, troubles: [], version: packageJson.version };
  return {
    clusterId: state.clusterId,
    epoch: 1,
    replicationFactor: 1,
    featureLevel: FEATURE_LEVEL,
    balancer: "",
    divergent: [],
    nodeNumber: NODE_NUMBER,
    metaLeader: NODE_NUMBER,
    clockCorrectionMs: 0,
    balancerPaused: state.isBalancerPaused,
    nodes: [{ node, ...seen, leads: shards.length, replicas: shards.length }],
    shards,
  };
}

function entriesOf({ store, keyspaces }: MemoryState): StoredEntry[] {
  return keyspaces.list().flatMap(({ number }) => store.table(number).all());
}

function countsOf(entries: readonly StoredEntry[]) {
  const liveBytes = entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  return { keys: entries.length, liveBytes };
}
