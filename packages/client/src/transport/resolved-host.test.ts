import dns from "node:dns";
import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseEndpoint } from "../model/endpoint-address.js";
import { resolveOptions } from "../model/options.js";
import { systemClock } from "../model/ports.js";
import { createGrpcTransport } from "./grpc-transport.js";

test("connections share one DNS lookup, try both IPv4 and IPv6, and send the host name", async () => {
  const seen: unknown[] = [];
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    seen.push(headers[":authority"]);
    stream.on("error", () => {});
    const answer = { ":status": 200, "content-type": "application/grpc", "grpc-status": "12" };
    stream.respond(answer, { endStream: true });
  });
  await once(server, "listening");
  const both = [{ address: "::1" }, { address: "127.0.0.1" }];
  const lookup = vi.spyOn(dns.promises, "lookup").mockResolvedValue(both as never);
  onTestFinished(() => lookup.mockRestore());
  const endpoint = parseEndpoint(`db.test:${(server.address() as AddressInfo).port}`);
  const { signal } = new AbortController();
  const connect = () =>
    createGrpcTransport(resolveOptions({}), systemClock).connect(endpoint, signal, () => {});
  for (const connection of await Promise.all([connect(), connect()])) {
    const call = connection.call("probeCluster", { clusterId: "" }, signal, 60_000);
    await expect(call).rejects.toMatchObject({ status: 12 });
    connection.close();
  }
  expect(seen).toEqual([endpoint.address, endpoint.address]);
  expect(lookup).toHaveBeenCalledTimes(1);
});
