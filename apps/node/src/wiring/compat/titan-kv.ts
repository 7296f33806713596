/** `--compat titan-kv`: a Raft store with the service `kvstore.KeyValueStore`. */

import type { FailureStatus } from "../../calls/rpc/rpc-error.js";
import { splitAddress } from "../../model/settings/host-port.js";
import { hostPort } from "../../model/settings/value-types.js";
import { ConfigError } from "../config/sources.js";
import type { Draft } from "./draft.js";
import { errorText, type Mode, method } from "./mode.js";
import { bool, bytes, message, string } from "./schema.js";

const RESULT = { success: [1, bool], error: [2, string] } as const;
const fail = (failure: FailureStatus) => ({ error: errorText(failure) });

const KeyValueStore = {
  Put: method(
    message("PutRequest", { key: [1, string], value: [2, bytes] }),
    message("PutResponse", RESULT),
    {
      serve: async ({ key, value }, gateway, context) => {
        await gateway.put({ key, value }, context);
        return { success: true };
      },
      fail,
    },
  ),
  Get: method(
    message("GetRequest", { key: [1, string] }),
    message("GetResponse", { found: [1, bool], value: [2, bytes], error: [3, string] }),
    {
      serve: async ({ key }, gateway, context) => {
        const [value] = (await gateway.get({ key }, context)).values;
        return value === undefined ? {} : { found: true, value };
      },
      // titan-kv's clients treat a response without `found` as a miss, even if it has an error. So
      // most failures are sent as a gRPC status.
      fail: (failure) => (failure.status === "INVALID_ARGUMENT" ? fail(failure) : undefined),
    },
  ),
  Delete: method(
    message("DeleteRequest", { key: [1, string] }),
    message("DeleteResponse", RESULT),
    {
      serve: async ({ key }, gateway, context) => {
        const { existed } = await gateway.delete({ key }, context);
        return existed ? { success: true } : { error: "key not found" };
      },
      fail,
    },
  ),
};

function complete(draft: Draft): void {
  const peers = draft.list("peers").map((entry) => entry.split(/[@|]/));
  const hasRole = draft.isOn("bootstrap") || peers.length + draft.list("join").length > 0;
  const raft = draft.sources.get("raftAddr");
  if (raft !== undefined && !hasRole && draft.storedNodeId === undefined) {
    throw new ConfigError(
      `${raft.source} is set without -bootstrap or -peers, so this node would create a separate cluster: ` +
        "add --join with the gRPC address of a running node, or -bootstrap if this is the first one",
    );
  }
  draft.fill("nodeId", draft.storedNodeId ?? "node1");
  const address = draft.fill("grpcAddr", "0.0.0.0:50051");
  const host = hostPort().safeParse(address).success ? splitAddress(address).host : "127.0.0.1";
  draft.fill("raftAddr", `${host}:12000`);
  if (peers.length > 0) draft.setPeers(peers);
}

export const titanKv: Mode = {
  options: [
    { flag: "node-id", variable: "NODE_ID", target: "nodeId" },
    { flag: "data-dir", variable: "DATA_DIR", target: "dataDir" },
    { flag: "grpc-addr", variable: "GRPC_ADDR", target: "grpcAddr" },
    { flag: "address", target: "grpcAddr" },
    { flag: "raft-addr", variable: "RAFT_ADDR", target: "raftAddr" },
    { flag: "bootstrap", variable: "BOOTSTRAP", target: "bootstrap" },
    { flag: "peers", variable: "PEERS", target: "peers" },
  ],
  alsoReads: ["WAIT_FOR"],
  complete,
  isQuorum: false,
  packageName: "kvstore",
  services: { KeyValueStore },
};
