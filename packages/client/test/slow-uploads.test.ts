/** The keepalive of the real grpc-js, on a connection whose server has stopped reading. */
import { once } from "node:events";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, connect, createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { ReceiveWindows, SystemClock } from "@titan/platform";
import { KvServiceDefinition } from "@titan/proto";
import { createChannel, createClient, waitForChannelReady } from "nice-grpc";
import { expect, onTestFinished, test } from "vitest";
import { adaptToLink } from "../src/transport/grpc-internals.js";
import { Uploads } from "../src/transport/uploads.js";

const MIB = 1024 * 1024;
const TIMEOUT_MS = 50;

/** Begins a put while a proxy holds back all that the client sends. */
async function heldPut(valueBytes: number) {
  const server = createHttp2Server({ settings: { initialWindowSize: 8 * MIB } });
  server.on("session", (session) => session.setLocalWindowSize(8 * MIB));
  server.on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => {}).resume();
    stream.on("end", () => {
      if (stream.destroyed) return;
      const headers = { ":status": 200, "content-type": "application/grpc" };
      stream.respond(headers, { waitForTrailers: true });
      stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(new Uint8Array(5));
    });
  });
  const proxy = createServer();
  for (const one of [server, proxy]) await once(one.listen(0, "127.0.0.1"), "listening");
  const channel = createChannel(`127.0.0.1:${(proxy.address() as AddressInfo).port}`, undefined, {
    "grpc.use_local_subchannel_pool": 1,
    "grpc.enable_http_proxy": 0,
    "grpc.keepalive_time_ms": 10,
    "grpc.keepalive_timeout_ms": TIMEOUT_MS,
  });
  const ready = waitForChannelReady(channel, new Date(Date.now() + 600_000));
  const [near] = await once(proxy, "connection");
  const far = connect((server.address() as AddressInfo).port, "127.0.0.1");
  for (const socket of [near, far]) socket.on("error", () => {});
  near.pipe(far).pipe(near);
  onTestFinished(() => {
    channel.close();
    for (const socket of [near, far]) socket.destroy();
    for (const one of [server, proxy]) one.close();
  });
  await ready;
  const windows = new ReceiveWindows({ clock: new SystemClock(), baseBytes: 65_535, poolBytes: 0 });
  const uploads = new Uploads();
  adaptToLink(channel, windows, uploads, valueBytes > MIB ? 2_000 : TIMEOUT_MS);
  near.unpipe(far);
  const put = createClient(KvServiceDefinition, channel).put({ value: new Uint8Array(valueBytes) });
  return { put, uploads, release: () => near.pipe(far) };
}

test("an upload outlasts the fixed timeout that grpc-js gives a ping", async () => {
  const { put, uploads, release } = await heldPut(2 * MIB);
  await Promise.race([put, pause(10 * TIMEOUT_MS)]);
  expect(uploads.unansweredBytes).toBeGreaterThan(2 * MIB);
  release();
  expect(await put).toMatchObject({ revision: 0 });
  expect(uploads.unansweredBytes).toBe(0);
});

test("a small request fails when a ping gets no answer", async () => {
  const { put } = await heldPut(1);
  await expect(put).rejects.toThrow(/UNAVAILABLE/);
});
