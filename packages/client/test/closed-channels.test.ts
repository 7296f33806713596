/** A channel that has failed or was closed leaves neither a timer nor a connection behind. */
import { once } from "node:events";
import { createServer } from "node:http2";
import { type AddressInfo, createServer as createTcpServer, type Socket } from "node:net";
import { freeAddress } from "@titan/platform";
import { VirtualClock } from "@titan/platform/testing";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { TitanClient } from "../src/index.js";
import { createGrpcTransport } from "../src/transport/grpc-transport.js";

const OPTIONS = { maxMessageBytes: 1024, keepaliveMs: 30_000, pipelining: false };
const DAY_MS = 86_400_000;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
});

afterEach(() => {
  vi.useRealTimers();
});

function connect(port: number, ips = ["127.0.0.1"], signal = new AbortController().signal) {
  const endpoint = { address: `localhost:${port}`, host: "localhost", port, ips };
  return createGrpcTransport(OPTIONS, new VirtualClock()).connect(endpoint, signal, () => {});
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("after an outage and close(), no timer is left that would connect", async () => {
  const port = Number((await freeAddress()).split(":").at(-1));
  for (let attempt = 0; attempt < 3; attempt++) {
    await expect(connect(port)).rejects.toThrow(/ECONNREFUSED/);
  }
  await turn();
  expect(vi.getTimerCount()).toBe(0);

  const server = createServer().listen(port, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  let sockets = 0;
  server.on("connection", () => (sockets += 1));
  for (const expected of [1, 2]) {
    // Connections that the timers open would arrive before this one is ready.
    await vi.advanceTimersByTimeAsync(DAY_MS);
    const accepted = once(server, "session");
    const connection = await connect(port);
    expect(sockets).toBe(expected);
    const [session] = await accepted;
    connection.close();
    await once(session, "close");
  }
});

test("a host's address that refused is not tried again once another has answered", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const connection = await connect((server.address() as AddressInfo).port, ["::1", "127.0.0.1"]);
  // By now grpc-js has forgotten the unused address.
  await vi.advanceTimersByTimeAsync(15_000);
  connection.close();
  await turn();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(vi.getTimerCount()).toBe(0);
});

test("giving up on a server that accepts but never answers closes the socket", async () => {
  const server = createTcpServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const patience = new AbortController();
  const connecting = connect((server.address() as AddressInfo).port, undefined, patience.signal);
  const [socket] = (await once(server, "connection")) as [Socket];
  await once(socket, "data");
  const closed = new Promise((resolve) => socket.on("error", () => {}).on("close", resolve));
  patience.abort(new Error("too slow"));
  await expect(connecting).rejects.toThrow("too slow");
  await closed;
  // The wait for the host's next address runs out without effect.
  await vi.advanceTimersByTimeAsync(250);
  expect(vi.getTimerCount()).toBe(0);
});

test("closing a client ends its TLS handshake with a server that never answers", async () => {
  vi.useRealTimers();
  const server = createTcpServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const client = new TitanClient({ endpoints, tls: true, timeoutMs: 600_000 });
  const call = expect(client.get("key")).rejects.toMatchObject({ code: "CLIENT_CLOSED" });
  const [socket] = (await once(server, "connection")) as [Socket];
  await once(socket, "data");
  const closed = new Promise((resolve) => socket.on("error", () => {}).on("close", resolve));
  await client.close();
  await Promise.all([call, closed]);
});
