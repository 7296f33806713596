/** `--compat kvstore`: a Dynamo-style store with the services `kvstore.KVStore` and `Membership`. */

import type { VersionVector } from "@titan/versions";
import type { FailureStatus } from "../../calls/rpc/rpc-error.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { splitAddress } from "../../model/settings/host-port.js";
import { quote } from "../../model/settings/quote.js";
import { addressList } from "../../model/settings/value-types.js";
import { ConfigError } from "../config/sources.js";
import { type Draft, peerAddressOf } from "./draft.js";
import { errorText, isUnavailable, type Mode, method } from "./mode.js";
import {
  bool,
  bytes,
  enumeration,
  int32,
  int64,
  list,
  message,
  optional,
  string,
  uint64,
  type ValueOf,
} from "./schema.js";

const ClockEntry = message("VectorClockEntry", { node_id: [1, string], counter: [2, int64] });
const Clock = optional(message("VectorClock", { entries: [1, list(ClockEntry)] }));
const Versioned = message("VersionedValue", {
  value: [1, bytes],
  version: [2, Clock],
  deleted: [3, bool],
});
const Member = message("Member", {
  id: [1, string],
  addr: [2, string],
  status: [3, enumeration("MemberStatus", ["ALIVE", "SUSPECT", "DEAD"])],
  incarnation: [4, uint64],
  last_seen_unix_ms: [5, uint64],
});

const status = <const Name extends string>(...names: Name[]) =>
  enumeration("Status", names, { isNested: true });
const KeyStatus = status("SUCCESS", "NOT_FOUND", "ERROR");

function toClock(version: ValueOf<typeof Clock>) {
  return version?.entries.map(({ node_id, counter }) => [node_id, counter] as const);
}

function fromClock(clock: VersionVector): ValueOf<typeof Clock> {
  return { entries: [...clock].map(([node_id, counter]) => ({ node_id, counter })) };
}

function fail(failure: FailureStatus) {
  if (isUnavailable(failure)) return undefined;
  return { status: "ERROR", error_message: errorText(failure) } as const;
}

// `client_id` and `request_id` are labels that clients reuse, so nothing is deduplicated by them.
const KVStore = {
  Put: method(
    message("PutRequest", {
      key: [1, string],
      value: [2, bytes],
      ttl_ms: [3, int64],
      consistency_r: [4, int32],
      consistency_w: [5, int32],
      client_id: [6, string],
      request_id: [7, string],
      version: [8, Clock],
    }),
    message("PutResponse", {
      status: [1, status("SUCCESS", "ERROR", "CONFLICT")],
      error_message: [2, string],
      version: [3, Clock],
    }),
    {
      serve: async (request, gateway, context) => {
        const { key, value, ttl_ms: ttlMs, consistency_r: r, consistency_w: w } = request;
        if (ttlMs < 0) throw invalidField("ttl_ms", "must not be negative");
        const put = { key, value, ttlMs, r, w, clock: toClock(request.version) };
        return { version: fromClock(await gateway.put(put, context)) };
      },
      fail,
    },
  ),
  Get: method(
    message("GetRequest", {
      key: [1, string],
      consistency_r: [2, int32],
      client_id: [3, string],
      request_id: [4, string],
    }),
    message("GetResponse", {
      status: [1, KeyStatus],
      value: [2, optional(Versioned)],
      conflicts: [3, list(Versioned)],
      error_message: [4, string],
    }),
    {
      serve: async ({ key, consistency_r: r }, gateway, context) => {
        const { values, clock } = await gateway.get({ key, r }, context);
        const version = fromClock(clock);
        const conflicts = values.map((value) => ({ value, version, deleted: false }));
        const [value] = conflicts;
        if (value === undefined) return { status: "NOT_FOUND" as const };
        return conflicts.length === 1 ? { value } : { conflicts };
      },
      fail,
    },
  ),
  Delete: method(
    message("DeleteRequest", {
      key: [1, string],
      consistency_r: [2, int32],
      consistency_w: [3, int32],
      client_id: [4, string],
      request_id: [5, string],
      version: [6, Clock],
    }),
    message("DeleteResponse", {
      status: [1, KeyStatus],
      error_message: [2, string],
      version: [3, Clock],
    }),
    {
      serve: async ({ key, consistency_r: r, consistency_w: w, version }, gateway, context) => {
        const { clock } = await gateway.delete({ key, r, w, clock: toClock(version) }, context);
        return { version: fromClock(clock) };
      },
      fail,
    },
  ),
};

const Membership = {
  GetMembership: method(
    message("GetMembershipRequest", {}),
    message("GetMembershipResponse", { members: [1, list(Member)], local_node_id: [2, string] }),
    {
      serve: async (_request, gateway, context) => {
        const { members, selfId } = await gateway.members(context);
        return {
          members: members.map(({ id, address, status, incarnation, lastSeenMs }) => ({
            id,
            addr: address,
            status,
            incarnation,
            last_seen_unix_ms: lastSeenMs,
          })),
          local_node_id: selfId,
        };
      },
    },
  ),
  GetRing: method(
    message("GetRingRequest", { key: [1, string] }),
    message("GetRingResponse", {
      owner_id: [1, string],
      owner_addr: [2, string],
      replica_ids: [3, list(string)],
      replica_addrs: [4, list(string)],
      alive_members: [5, int32],
      replication_factor: [6, int32],
    }),
    {
      serve: async ({ key }, gateway, context) => {
        const { replicas, alive, replicationFactor } = await gateway.members(context, key);
        return {
          owner_id: replicas[0]?.id ?? "",
          owner_addr: replicas[0]?.address ?? "",
          replica_ids: replicas.map(({ id }) => id),
          replica_addrs: replicas.map(({ address }) => address),
          alive_members: alive,
          replication_factor: replicationFactor,
        };
      },
    },
  ),
  Health: method(
    message("HealthRequest", {}),
    message("HealthResponse", {
      status: [1, status("OK", "DEGRADED", "DOWN")],
      node_id: [2, string],
      uptime_seconds: [3, uint64],
      message: [4, string],
    }),
    {
      isProbe: true,
      serve: async (_request, gateway, context) => {
        const { members, alive, selfId } = await gateway.members(context);
        return {
          status: alive < 2 ? ("DEGRADED" as const) : ("OK" as const),
          node_id: selfId,
          uptime_seconds: Math.floor(gateway.uptimeMs / 1000),
          message: `${alive} of ${members.length} nodes are alive`,
        };
      },
      fail: (failure) =>
        isUnavailable(failure) ? { status: "DOWN" as const, message: failure.message } : undefined,
    },
  ),
};

function complete(draft: Draft): void {
  const nodeId = draft.fill("nodeId", draft.storedNodeId ?? "node1");
  if (!draft.isContainer) draft.fill("dataDir", `./data/${nodeId}`);
  const raft = draft.fill("raftAddr", peerAddressOf(draft.fill("grpcAddr", "0.0.0.0:50051")));
  const source = draft.sources.get("peers")?.source ?? "";
  const peers = draft.list("peers").map((entry) => {
    if (/[@|]/.test(entry)) return entry.split(/[@|]/);
    const [id = "", address = "", ...rest] = entry.split("=").map((part) => part.trim());
    if (rest.length > 0 || !addressList().safeParse([address]).success)
      throw new ConfigError(`${source}: ${quote(entry)}: expected ID=HOST:PORT`);
    return [id, address, peerAddressOf(address)];
  });
  if (peers.length === 0) return;
  const listed = peers.find(([id]) => id === nodeId)?.[2] ?? raft;
  const isPortGiven = draft.sources.get("raftAddr")?.kind !== "mode";
  if (isPortGiven && splitAddress(listed).port !== splitAddress(raft).port) {
    throw new ConfigError(
      `--raft-addr is ${raft}, but the other nodes would dial ${listed}: write this node as ID@GRPC@RAFT in every node's ${source}`,
    );
  }
  draft.setPeers(peers);
  if (draft.list("peers").length > 1) draft.fill("autoJoin", "true");
}

export const kvstore: Mode = {
  options: [
    { flag: "node-id", target: "nodeId" },
    { flag: "listen", target: "grpcAddr" },
    { flag: "peers", target: "peers" },
    { flag: "vnodes", target: "virtualNodes" },
    { flag: "rf", variable: "RF", target: "replicationFactor" },
    { flag: "r", variable: "R", target: "r" },
    { flag: "w", variable: "W", target: "w" },
  ],
  complete,
  isQuorum: true,
  packageName: "kvstore",
  services: { KVStore, Membership },
};
