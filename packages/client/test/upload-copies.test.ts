/** A write with an ID leaves a silent node, unless its bytes may still be on their way. */
import { unlessAborted, waitFor } from "@titan/platform";
import { expect, onTestFinished, test } from "vitest";
import { TitanClient, type Transport } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";
import { clusterMap } from "./fakes/cluster-map.js";

const MAP = clusterMap({ leaders: [1], nodes: [1, 2] });
const LARGE = "x".repeat(900_000);

/** The leader `n1` answers in order, and a put takes it `network.putMs`. The other node is fast. */
async function start() {
  const server = createTestServer({ clock: "stopped" });
  const { clock, transport } = server.ports;
  const network = { putMs: 1, failed: [] as string[], puts: [] as string[] };
  const connect: Transport["connect"] = async (endpoint, ...rest) => {
    const inner = await transport.connect(endpoint, ...rest);
    let line = Promise.resolve();
    return {
      isUp: () => true,
      close() {},
      scan: (request, end) => inner.scan(request, end),
      watch: (request, end) => inner.watch(request, end),
      async call(method, request, end, leftMs) {
        if (method === "put") network.puts.push(endpoint.host);
        const delayMs = method === "put" && endpoint.host === "n1" ? network.putMs : 1;
        line = line.then(() => waitFor(clock, delayMs));
        await unlessAborted(line, end);
        if (method !== "getClusterMap") return inner.call(method, request, end, leftMs);
        return { ...MAP, health: { cutOff: false, failed: network.failed } };
      },
    };
  };
  const options = { endpoints: ["n1:7420", "n2:7420"], timeoutMs: 60_000 };
  const client = new TitanClient(options, { ...server.ports, transport: { connect } });
  onTestFinished(async () => {
    await Promise.all([client.close(), server.advance(5_000)]);
    await server.close();
  });
  for (const purpose of ["discovers the leader", "connects to it", "reaches it"])
    await Promise.all([client.put(purpose, ""), server.advance(100)]);
  network.puts.length = 0;

  /** Resolves with the second in which the put is answered. */
  async function put(value: string): Promise<number> {
    const startMs = clock.monotonicMs();
    await client.put("key", value);
    return Math.floor((clock.monotonicMs() - startMs) / 1_000);
  }
  return { server, network, put };
}

test("a slow upload is sent once", async () => {
  const { server, network, put } = await start();
  network.putMs = 3_000;
  const seconds = Promise.all([put(LARGE), put(LARGE)]);
  await server.advance(20_000);
  expect([await seconds, network.puts]).toEqual([
    [3, 6],
    ["n1", "n1"],
  ]);
});

test.each([
  ["small write", "small", 1],
  ["write of 100 KB", "x".repeat(100_000), 3],
])("a %s leaves a silent node once it must have arrived", async (_, value, second) => {
  const { server, network, put } = await start();
  network.putMs = 600_000;
  const seconds = put(value);
  await server.advance(20_000);
  expect([await seconds, network.puts]).toEqual([second, ["n1", "n2"]]);
});

test("an upload leaves its node as soon as the cluster reports it as failed", async () => {
  const { server, network, put } = await start();
  network.putMs = 600_000;
  const seconds = put(LARGE);
  await server.advance(1_800);
  network.failed = ["n1:7420"];
  await server.advance(20_000);
  expect([await seconds, network.puts]).toEqual([2, ["n1", "n2"]]);
});
