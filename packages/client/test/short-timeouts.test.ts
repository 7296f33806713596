/** A short timeout says nothing about its connection, so a probe decides whether that is replaced. */
import { once } from "node:events";
import { unlessAborted } from "@titan/platform";
import { describe, expect, onTestFinished, test } from "vitest";
import { type ClientOptions, TitanClient, type Transport } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";
import { clusterMap } from "./fakes/cluster-map.js";
import { failure, zeroes } from "./fakes/fake-transport.js";

const LATENCY_MS = 20;
const SHORT = { timeoutMs: 4 };
const LONG = { timeoutMs: 30_000 };
const SERVERS = ["reports health", "reports no health", "withholds its map"] as const;

/** Puts nodes in front of one test server. Each of their answers takes `LATENCY_MS`. */
function start(kind: (typeof SERVERS)[number], options: ClientOptions<"string", "string">) {
  const server = createTestServer({ clock: "stopped" });
  const { clock, transport } = server.ports;
  const connections: { latencyMs: number; isDead: boolean; isClosed: boolean }[] = [];
  const map = clusterMap({ leaders: [1], nodes: options.endpoints?.length === 2 ? [1, 2] : [1] });
  const connect: Transport["connect"] = async (...how) => {
    const inner = await transport.connect(...how);
    const state = { latencyMs: LATENCY_MS, isDead: false, isClosed: false };
    connections.push(state);
    const travel = async (end: AbortSignal): Promise<void> => {
      await unlessAborted(
        new Promise<void>((resolve) => clock.schedule(state.latencyMs, resolve)),
        end,
      );
      if (state.isDead) await once(end, "abort");
      end.throwIfAborted();
    };
    async function* delayed<T>(frames: AsyncIterable<T>, end: AbortSignal): AsyncGenerator<T> {
      for await (const frame of frames) yield await travel(end).then(() => frame);
    }
    return {
      isUp: () => !state.isClosed,
      close: () => void (state.isClosed = true),
      scan: (request, end) => delayed(inner.scan(request, end), end),
      watch: (request, end) => delayed(inner.watch(request, end), end),
      call: async (method, request, end, leftMs) => {
        await travel(end);
        if (method !== "getClusterMap") return inner.call(method, request, end, leftMs);
        if (kind === "withholds its map") throw failure(12);
        return kind === "reports health" ? { ...map, health: { cutOff: false, failed: [] } } : map;
      },
    };
  };
  const ports = { clock, random: zeroes, transport: { connect } };
  const client = new TitanClient({ endpoints: ["n1:7420"], ...options }, ports);
  onTestFinished(() => client.close().then(() => server.close()));
  const outcomeOf = async (call: Promise<unknown>, afterMs = 100): Promise<unknown> => {
    let outcome: unknown = "pending";
    call.then(
      () => (outcome = "done"),
      (error: { readonly code: string }) => (outcome = error.code),
    );
    await server.advance(afterMs);
    return outcome;
  };
  const closed = (): boolean[] => connections.map(({ isClosed }) => isClosed);
  return { server, client, connections, closed, outcomeOf };
}

describe.each(SERVERS)("with a server that %s", (kind) => {
  describe.each<[string, (client: TitanClient) => Promise<unknown>]>([
    ["reads", (client) => client.get("k", SHORT)],
    ["writes", (client) => client.put("k", "v", SHORT)],
    ["scans", (client) => client.scan(SHORT)[Symbol.asyncIterator]().next()],
  ])("%s with a short timeout", (_, call) => {
    test.each([true, false])("keep a healthy connection (discovery: %s)", async (discovery) => {
      const { server, client, closed, outcomeOf } = start(kind, { discovery });
      expect(await outcomeOf(call(client))).toBe("CLIENT_TIMEOUT");
      expect(await outcomeOf(call(client))).toBe("CLIENT_TIMEOUT");
      await server.advance(3_000);
      expect(closed()).toEqual([false]);
    });

    test("keep the connections to several nodes", async () => {
      const endpoints = ["n1:7420", "n2:7420"];
      const { server, client, closed, outcomeOf } = start(kind, { endpoints });
      for (const address of endpoints) await outcomeOf(client.status(address));
      expect(await outcomeOf(call(client))).toBe("CLIENT_TIMEOUT");
      await server.advance(3_000);
      expect(closed()).toEqual([false, false]);
    });

    test("replace a dead connection", async () => {
      const { client, connections, closed, outcomeOf } = start(kind, {});
      await outcomeOf(client.put("k", "v"));
      for (const connection of connections) connection.isDead = true;
      for (let count = 0; count < 6; count += 1) await outcomeOf(call(client), 500);
      expect(closed()).toEqual([true, false]);
      expect(await outcomeOf(client.put("k", "v"))).toBe("done");
    });
  });

  test("a watch of a client with a short timeout replaces only a dead connection", async () => {
    const { server, client, connections, closed, outcomeOf } = start(kind, SHORT);
    await outcomeOf(client.put("k", "v", LONG));
    const watch = client.watch({ progressIntervalMs: 500 });
    const change = (async () => {
      for await (const { type } of watch) if (type === "put") return;
    })();
    await server.advance(100);
    // The next progress report is later than the timeout allows.
    for (const connection of connections) connection.latencyMs *= 3;
    expect(await outcomeOf(change, 2_000)).toBe("pending");
    expect(closed()).toEqual([false]);
    for (const connection of connections) connection.isDead = true;
    await server.client().put("k", "changed");
    expect(await outcomeOf(change, 3_000)).toBe("done");
    expect(closed()).toEqual([true, false]);
  });
});
