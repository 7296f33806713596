/** Imitates how a member of release 0.8.0 introduces itself. It has level 11, and states none to Raft. */
import { ClusterServiceDefinition, HelloResponse } from "@titan/proto";
import { nodeHostPorts } from "@titan/raft";
import { TcpTransport } from "@titan/raft/transport";
import { createServer } from "nice-grpc";
import { createDialer, toClusterNode } from "../../src/cluster/join/cluster-dialer.js";
import type { NodeProcesses } from "./node-processes.js";

const featureLevel = 11;

function identityOf(cluster: NodeProcesses, id: string) {
  const { joinToken, member } = JSON.parse(cluster.fileOf(id, "node.json"));
  const node = toClusterNode({ ...cluster.peer(id), joinToken, zone: "", weight: 1 });
  return { joinToken, node, clusterId: member.clusterId, number: member.number };
}

/** Answers Hello at the member's address. */
export async function answerAsOldNode(
  cluster: NodeProcesses,
  id: string,
): Promise<AsyncDisposable> {
  const { clusterId, node } = identityOf(cluster, id);
  const server = createServer();
  server.add(
    { ...ClusterServiceDefinition, methods: { hello: ClusterServiceDefinition.methods.hello } },
    {
      hello: async () =>
        HelloResponse.fromPartial({ nodeId: id, clusterId, self: node, featureLevel }),
    },
  );
  await server.listen(node.grpcAddr);
  return { [Symbol.asyncDispose]: () => server.shutdown() };
}

/** Accepts Raft connections at the member's address, and collects the frames that arrive. */
export async function listenAsOldNode(cluster: NodeProcesses, id: string) {
  const { clusterId, number, node } = identityOf(cluster, id);
  const transport = new TcpTransport({
    nodeId: number,
    cluster: clusterId,
    listen: node.raftAddr,
    ports: nodeHostPorts(),
  });
  const received: Uint8Array[] = [];
  await transport.start({
    onFrame: (_from, frame) => void received.push(frame),
    onPeerState() {},
    onStream: async (_from, header) => void received.push(header),
  });
  return { received, close: () => transport.close() };
}

/** Asks `seed` to admit the member. @throws DialFailure */
export function joinAsOldNode(cluster: NodeProcesses, id: string, seed: string): Promise<unknown> {
  const { joinToken, node, clusterId } = identityOf(cluster, id);
  const request = { joinToken, node, clusterId, featureLevel };
  return createDialer(undefined).join(cluster.peer(seed).grpcAddr, request);
}
