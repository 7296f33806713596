/** Where a node listens, and which cluster it belongs to. */

import { peerList } from "./peer-list.js";
import { TIMING_SETTINGS } from "./timing-settings.js";
import {
  addressList,
  duration,
  hostPort,
  nodeId,
  number,
  setting,
  wholeNumber,
  yesOrNo,
  zoneName,
} from "./value-types.js";

/** For a node alone: only this machine reaches it. */
export const DEFAULT_GRPC_ADDR = "127.0.0.1:7420";

export const SERVING_SETTINGS = {
  grpcAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    `Where clients connect. With --peers or --join the default is the address by which this machine reaches the others. Port 0 lets the system choose. [default: ${DEFAULT_GRPC_ADDR}]`,
  ),
  raftAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Where other nodes connect. [default: the host of --grpc-addr, and the port after its port]",
  ),
  advertiseGrpcAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Where clients and joining nodes reach this node, if that is not --grpc-addr: behind a NAT, in a container, or when it listens on all addresses. [default: --grpc-addr, with this machine's name for a host like 0.0.0.0]",
  ),
  advertiseRaftAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Where other nodes reach this node. [default: --raft-addr, with this machine's name for a host like 0.0.0.0]",
  ),
  shutdownTimeout: setting(
    duration(0, 3_600_000).default(5_000),
    "TIME",
    "How long after the signal a stop cuts off the calls that are still under way. Closing comes after that, and containers are killed 10 s after the signal unless told otherwise.",
  ),
};

export const CLUSTER_SETTINGS = {
  nodeId: setting(
    nodeId().optional(),
    "ID",
    "Name of this node for the life of its data. Chosen at the first start when not given.",
  ),
  bootstrap: setting(
    yesOrNo().default(false),
    "",
    "Found a cluster of this node alone if --data-dir is empty. It is what happens without --peers and --join, too: the flag says that it is meant.",
  ),
  peers: setting(
    peerList().default([]),
    "ID@GRPC@RAFT,...",
    "Found a cluster of these nodes, this one among them, once all of them run with the same list and an empty --data-dir: node id, gRPC address, Raft address. The flag may be repeated. ID|GRPC|RAFT is understood too, but has to be quoted in a shell.",
  ),
  join: setting(
    addressList().default([]),
    "GRPC,...",
    "Join the cluster of the node at any of these gRPC addresses, if --data-dir is empty; asked again until it is admitted.",
  ),
  zone: setting(
    zoneName().default(""),
    "NAME",
    "What this node fails together with, such as a rack: replicas are spread over zones.",
  ),
  weight: setting(
    number(0.01, 1000).default(1),
    "NUMBER",
    "This node's share of the data, compared with the others'.",
  ),
  shards: setting(
    wholeNumber(1, 1024).default(16),
    "COUNT",
    "Shards that a new cluster is cut into, for good.",
  ),
  replicationFactor: setting(
    wholeNumber(1, 9).default(3),
    "COUNT",
    "Replicas of each shard in a new cluster, if there are as many nodes.",
  ),
  virtualNodes: setting(
    wholeNumber(1, 10_000).default(150),
    "COUNT",
    "Points on the hash ring per unit of weight in a new cluster.",
  ),
  replaceAfter: setting(
    duration(0, 7 * 24 * 3_600_000).default(1_800_000),
    "TIME",
    "Replicas of a node that is gone for so long are made anew on others. 0s: never.",
  ),
  auditInterval: setting(
    duration(0, 7 * 24 * 3_600_000).default(60_000),
    "TIME",
    "A node compares the replicas of one of the shards that it leads so often, one after the other. 0s: never.",
  ),
  ...TIMING_SETTINGS,
  leaderLease: setting(
    yesOrNo().default(false),
    "",
    "Leaders serve reads without asking a majority each time. Rests on clocks that run at about the same speed; the same on all nodes.",
  ),
};
