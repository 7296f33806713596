import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { parseEndpoint } from "../model/endpoint-address.js";
import { resolveOptions } from "../model/options.js";
import { systemClock } from "../model/ports.js";
import { createGrpcTransport } from "./grpc-transport.js";

test("withoutToken() sends no token, and leaves the original transport as it is", async () => {
  const seen: unknown[] = [];
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    seen.push(headers.authorization);
    stream.on("error", () => {});
    const answer = { ":status": 200, "content-type": "application/grpc", "grpc-status": "12" };
    stream.respond(answer, { endStream: true });
  });
  await once(server, "listening");
  const endpoint = parseEndpoint(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  const token = "secret".repeat(6);
  const original = createGrpcTransport(resolveOptions({ token }), systemClock);
  const { signal } = new AbortController();
  for (const transport of [original.withoutToken?.(), original]) {
    const connection = await transport?.connect(endpoint, signal, () => {});
    const call = connection?.call("probeCluster", { clusterId: "" }, signal, 60_000);
    await expect(call).rejects.toMatchObject({ status: 12 });
    connection?.close();
  }
  expect(seen).toEqual([undefined, `Bearer ${token}`]);
});
