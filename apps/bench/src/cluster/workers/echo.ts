/** Servers that do nothing but answer: over gRPC with Titan's messages and options, or over TCP. */
import { createServer as createTcpServer } from "node:net";
import { KvServiceDefinition } from "@titan/proto";
import { createServer } from "nice-grpc";
import { VALUE } from "../../load.js";
import { listen, serve } from "../../processes.js";

/** Answers any order with its address. */
export async function startEcho(protocol?: "tcp") {
  const tcp = createTcpServer({ noDelay: true }, (socket) =>
    socket.on("error", () => {}).pipe(socket),
  );
  const port = await (protocol === "tcp" ? listen(tcp) : listenGrpc());
  return () => `127.0.0.1:${port}`;
}

function listenGrpc(): Promise<number> {
  const { put, get } = KvServiceDefinition.methods;
  const revision = 123_456;
  const server = createServer({ "grpc.max_concurrent_streams": 2048, "grpc.enable_channelz": 0 });
  server.add(
    { ...KvServiceDefinition, methods: { put, get } },
    {
      put: async () => ({ revision }),
      get: async () => ({ found: true, value: VALUE, revision, shardRevision: revision }),
    },
  );
  return server.listen("127.0.0.1:0");
}

serve(startEcho);
