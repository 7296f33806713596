/** A connection that is lost silently behind an upload, which the keepalive notices only much later. */
import { once } from "node:events";
import { unlessAborted, waitFor } from "@titan/platform";
import { expect, onTestFinished, test } from "vitest";
import { type ClientOptions, TitanClient, type Transport } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";
import { clusterMap } from "./fakes/cluster-map.js";
import { zeroes } from "./fakes/fake-transport.js";

const MAP = { ...clusterMap({ leaders: [1], nodes: [1] }), health: { cutOff: false, failed: [] } };

/** One node, whose connections deliver their requests in order. A put takes `network.uploadMs`. */
async function start(options: ClientOptions<"string", "string">) {
  const server = createTestServer({ clock: "stopped" });
  const { clock, transport } = server.ports;
  const network = { era: 0, uploadMs: 10, puts: 0 };
  const connect: Transport["connect"] = async (...how) => {
    const inner = await transport.connect(...how);
    const { era } = network;
    let isClosed = false;
    let line = Promise.resolve();
    return {
      isUp: () => !isClosed,
      close: () => void (isClosed = true),
      scan: (request, end) => inner.scan(request, end),
      watch: (request, end) => inner.watch(request, end),
      async call(method, request, end, leftMs) {
        if (method === "put") network.puts += 1;
        const delayMs = method === "put" ? network.uploadMs : 10;
        line = line.then(() => waitFor(clock, delayMs));
        await unlessAborted(line, end);
        if (era !== network.era) await once(end, "abort");
        end.throwIfAborted();
        return method === "getClusterMap" ? MAP : inner.call(method, request, end, leftMs);
      },
    };
  };
  const ports = { clock, random: zeroes, transport: { connect } };
  const client = new TitanClient({ endpoints: ["n1:7420"], timeoutMs: 30_000, ...options }, ports);
  onTestFinished(async () => {
    await Promise.all([client.close(), server.advance(5_000)]);
    await server.close();
  });
  await Promise.all([client.put("first", ""), server.advance(1_000)]);
  network.puts = 0;

  /** Resolves with how the call has ended, and in which second. */
  function timed(call: Promise<unknown>): Promise<[string, number]> {
    const startMs = clock.monotonicMs();
    const second = () => Math.floor((clock.monotonicMs() - startMs) / 1_000);
    return call.then(
      () => ["done", second()],
      (error: { readonly code: string }) => [error.code, second()],
    );
  }
  return { server, client, network, timed };
}

test.each([
  [18_000, 15],
  [30_000, 22],
  [60_000, 45],
])("a write with exactlyOnce and %d ms is copied in second %d", async (timeoutMs, second) => {
  const { server, client, network, timed } = await start({ exactlyOnce: true, timeoutMs });
  network.era += 1;
  const upload = timed(client.put("report", "text"));
  await server.advance(timeoutMs);
  expect([await upload, network.puts]).toEqual([["done", second], 2]);
});

test("a write and a read are copied although later calls succeed on a new connection", async () => {
  const { server, client, network, timed } = await start({ exactlyOnce: true });
  network.era += 1;
  const calls = [timed(client.put("report", "text")), timed(client.get("first"))];
  await server.advance(6_000);
  calls.push(timed(client.get("first")));
  await server.advance(24_000);
  expect(await Promise.all(calls)).toEqual([
    ["done", 22],
    ["done", 22],
    ["done", 0],
  ]);
});

test("a write is copied if the connection is lost after the answer to an earlier call", async () => {
  const { server, client, network, timed } = await start({ exactlyOnce: true });
  network.uploadMs = 400;
  const uploads = [timed(client.put("one", "text")), timed(client.put("two", "text"))];
  await server.advance(600);
  network.era += 1;
  await server.advance(30_000);
  expect(await Promise.all(uploads)).toEqual([
    ["done", 0],
    ["done", 22],
  ]);
});

test.each([
  [20_000, 1],
  [28_000, 2],
])("a slow upload of %d ms is not interrupted, and sent %d times", async (uploadMs, puts) => {
  const { server, client, network, timed } = await start({ exactlyOnce: true });
  network.uploadMs = uploadMs;
  const upload = timed(client.put("report", "text"));
  await server.advance(30_000);
  expect([await upload, network.puts]).toEqual([["done", uploadMs / 1_000], puts]);
});

test.each([{}, { retryUnknown: true }])(
  "a write without an ID, and with %o, gets no copy",
  async (options) => {
    const { server, client, network, timed } = await start({ exactlyOnce: false });
    network.era += 1;
    const upload = timed(client.put("report", "text", options));
    await server.advance(30_000);
    expect([await upload, network.puts]).toEqual([["CLIENT_TIMEOUT", 30], 1]);
  },
);
