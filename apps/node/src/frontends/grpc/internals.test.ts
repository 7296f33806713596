import { once } from "node:events";
import { connect, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createConnection, createServer as createTcpServer } from "node:net";
import { StreamDecoder } from "@grpc/grpc-js/build/src/stream-decoder.js";
import { HealthDefinition } from "@titan/proto";
import { createChannel, createClient, createServer } from "nice-grpc";
import { expect, onTestFinished, test, vi } from "vitest";
import { hasQueuedWrites } from "../../model/node-internals.js";
import { HealthState } from "./health-service.js";
import { CallInternals, checkInternals, startWithoutPort } from "./internals.js";

async function listen(server: ReturnType<typeof createTcpServer>): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** The server's end of an HTTP/2 stream. */
async function openStream(): Promise<ServerHttp2Stream> {
  const server = createHttp2Server();
  const client = connect(`http://127.0.0.1:${await listen(server)}`);
  onTestFinished(() => client.destroy());
  client.request({ ":method": "POST" }).on("error", () => undefined);
  const [stream] = (await once(server, "stream")) as [ServerHttp2Stream];
  stream.on("error", () => undefined);
  return stream;
}

test("a node starts only if it can see the incomplete requests of grpc-js", () => {
  checkInternals();
  const write = vi.spyOn(StreamDecoder.prototype, "write").mockReturnValue([]);
  onTestFinished(() => write.mockRestore());
  expect(checkInternals).toThrow(/memory of calls cannot be bounded/);
});

test("a connection that is draining can still be pinged", async () => {
  const stream = await openStream();
  const call = { stream, decoder: { write: vi.fn() }, sendStatus: vi.fn() };
  const { session } = new CallInternals(call as never, {} as never).stream;
  session!.close();
  expect(await new Promise((resolve) => session!.ping(resolve))).toBeNull();
});

test("writes that the operating system has not accepted yet are detected", async () => {
  const stream = await openStream();
  expect(stream.session!.socket).toHaveProperty("_handle.writeQueueSize");
  const port = await listen(createTcpServer({ pauseOnConnect: true }, (peer) => peer.unref()));
  const socket = createConnection(port, "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  await once(socket, "connect");
  expect(hasQueuedWrites(socket)).toBe(false);
  socket.write(Buffer.alloc(64 * 1024 * 1024));
  expect(hasQueuedWrites(socket)).toBe(true);
});

test("a server without a port serves the connections that it is handed", async () => {
  const server = createServer();
  server.add(HealthDefinition, new HealthState([], 1).service());
  const injector = (await startWithoutPort(server))();
  const port = await listen(createTcpServer((socket) => injector.injectConnection(socket)));
  const channel = createChannel(`127.0.0.1:${port}`);
  onTestFinished(() => (channel.close(), server.forceShutdown()));
  expect(await createClient(HealthDefinition, channel).check({})).toHaveProperty("status");
});
