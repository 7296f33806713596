/** When the SDK uses a direct connection, and what follows if that fails. */
import { encodeFrame, FRAME } from "@titan/platform/direct-frames";
import { expect, test, vi } from "vitest";
import type { ClientOptions } from "../src/index.js";
import { resolveOptions } from "../src/model/options.js";
import { type Connection, systemClock } from "../src/model/ports.js";
import { createGrpcTransport } from "../src/transport/grpc-transport.js";
import { type DirectPort, isDirect } from "./fakes/fake-direct.js";
import { FakeNode } from "./fakes/fake-node.js";
import { afterTest, hang } from "./fakes/harness.js";

const { signal } = new AbortController();
const KEY = { key: Buffer.from("k"), keyspace: "" };
const PUT = { ...KEY, value: Buffer.from("v"), ttlMs: 0, writeId: undefined };

const until = (condition: () => unknown) =>
  vi.waitUntil(condition, { timeout: 120_000, interval: 2 });

async function rig(options: ClientOptions = {}) {
  const node = await FakeNode.start(0, true, "direct");
  afterTest(() => node.kill());
  const time = { nowMs: 0 };
  const clock = { ...systemClock, monotonicMs: () => time.nowMs };
  const transport = createGrpcTransport(resolveOptions(options), clock);
  const endpoint = { host: "127.0.0.1", port: node.port, address: node.endpoint };
  const connect = async (): Promise<Connection> => {
    const connection = await transport.connect(endpoint, signal, () => {});
    afterTest(() => connection.close());
    return connection;
  };
  return { node, port: node.direct as DirectPort, time, connect, connection: await connect() };
}

test("calls move to a direct connection, which gets the token only after its welcome", async () => {
  const { port, connection } = await rig({ token: "secret" });
  expect(await isDirect(connection)).toBe(false);
  await until(() => isDirect(connection));
  expect(port.openings).toEqual([["ticket", "Bearer secret"]]);
  connection.close();
  await until(() => port.sockets.size === 0);
});

test.each([
  ["stays silent", undefined],
  ["is another node", encodeFrame(FRAME.goodbye)],
  ["has the wrong proof", encodeFrame(FRAME.welcome, Buffer.from("other"))],
  ["is a proxy", Buffer.from("HTTP/1.1 400 Bad Request\r\n\r\n")],
])("calls stay on gRPC if the other end %s", async (_what, welcome) => {
  const { port, connection } = await rig({ token: "secret" });
  port.welcome = welcome;
  await until(async () => (await isDirect(connection)) || port.openings.length > 0);
  for (let call = 0; call < 20; call += 1) expect(await isDirect(connection)).toBe(false);
  expect(port.openings).toEqual([["ticket"]]);
});

test("a proxy sees three attempts in an hour, although the gRPC connection is replaced", async () => {
  const { port, time, connect } = await rig();
  port.welcome = Buffer.from("HTTP/1.1 400 Bad Request\r\n\r\n");
  for (; time.nowMs < 3_600_000; time.nowMs += 300_000) {
    const connection = await connect();
    for (let call = 0; call < 5; call += 1) await isDirect(connection);
    await until(() => port.sockets.size === 0);
    connection.close();
  }
  expect(port.openings.length).toBeGreaterThan(1);
  expect(port.openings.length).toBeLessThanOrEqual(3);
});

test("a refused attempt is repeated soon, since a load balancer may choose better", async () => {
  const { port, time, connection } = await rig();
  const { welcome } = port;
  port.welcome = encodeFrame(FRAME.goodbye);
  await until(async () => (await isDirect(connection)) || port.openings.length > 0);
  await until(() => port.sockets.size === 0);
  port.welcome = welcome;
  time.nowMs += 250;
  await until(() => isDirect(connection));
  expect(port.openings).toHaveLength(2);
});

test.each([
  ["a cut", undefined, false],
  ["a malformed frame", encodeFrame(FRAME.message, Buffer.of(0xff)), false],
  ["a goodbye", encodeFrame(FRAME.goodbye), true],
])("after %s, a write has its true outcome, and calls use gRPC", async (_how, last, neverSent) => {
  const { node, port, connection } = await rig();
  await until(() => isDirect(connection));
  const arrived = hang(node);
  const put = connection.call("put", PUT, signal, 60_000);
  await arrived;
  for (const socket of port.sockets) socket.end(last ?? "");
  await expect(put).rejects.toMatchObject({ status: 14, neverSent });
  expect(await isDirect(connection)).toBe(false);
});

test("a goodbye counts although writes fail before it is read", async () => {
  const { port, connection } = await rig();
  await until(() => isDirect(connection));
  for (const socket of port.sockets) {
    socket.write(encodeFrame(FRAME.goodbye));
    socket.destroy();
  }
  // These need two frames. The first provokes a reset, so the second cannot be written.
  const puts = Array.from({ length: 1_025 }, () => connection.call("put", PUT, signal, 60_000));
  for (const result of await Promise.allSettled(puts))
    expect(result).toMatchObject({ reason: { status: 14, neverSent: true } });
});

test("a retired connection answers its calls, while new ones use gRPC", async () => {
  const { node, port, connection } = await rig();
  await until(() => isDirect(connection));
  const release = Promise.withResolvers<void>();
  node.misbehave = () => release.promise;
  const put = connection.call("put", PUT, signal, 60_000);
  await until(() => node.count("put") === 1);
  for (const socket of port.sockets) socket.write(encodeFrame(FRAME.retire));
  await until(async () => !(await isDirect(connection)));
  release.resolve();
  await expect(put).resolves.toMatchObject({ revision: expect.any(Number) });
  await until(() => port.sockets.size === 0);
});

test("a silently cut connection is left, and its calls fail, while the node answers on gRPC", async () => {
  const { port, connection } = await rig({ keepaliveMs: 2 ** 30 });
  await until(() => isDirect(connection));
  for (const socket of port.sockets) socket.pause();
  let failure: unknown;
  connection.call("put", PUT, signal, 60_000).catch((error: unknown) => (failure = error));
  await until(async () => (await connection.call("getStatus", {}, signal, 60_000)) && failure);
  expect(failure).toMatchObject({ message: "no answer to a ping", neverSent: false });
  expect(await isDirect(connection)).toBe(false);
});

test("a call whose answer is too large is completed while its connection closes", async () => {
  const { node, connection } = await rig();
  await until(() => isDirect(connection));
  node.answersTooLarge = true;
  const answer = connection.call("get", { ...KEY, read: undefined }, signal, 60_000);
  connection.close();
  await expect(answer).resolves.toMatchObject({ found: false });
});
