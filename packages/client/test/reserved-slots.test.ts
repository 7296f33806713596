/** Calls that wait for a shard that is down leave slots for the others. */
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { TitanClient, type Transport } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";
import { clusterMap } from "./fakes/cluster-map.js";

const [UP, DOWN] = ["{b}", "{a}"];
const LIMIT = 24;

test("a shard that is down does not block calls to another shard, and the concurrency limit holds", async () => {
  const server = createTestServer({ clock: "stopped" });
  const calls = { running: 0, most: 0, done: 0 };
  const connect: Transport["connect"] = async (...args) => {
    const connection = await server.ports.transport.connect(...args);
    const call = connection.call.bind(connection);
    connection.call = async (method, request, signal, leftMs) => {
      if (!("key" in request)) {
        const answer = await call(method, request, signal, leftMs);
        return { ...answer, ...clusterMap({ leaders: [1, 1], nodes: [1] }) };
      }
      calls.most = Math.max(calls.most, ++calls.running);
      if (Buffer.from(request.key).toString() === DOWN) await once(signal, "abort");
      return call(method, request, signal, leftMs).finally(() => (calls.running -= 1));
    };
    return connection;
  };
  const ports = { ...server.ports, transport: { connect } };
  const client = new TitanClient({ maxConcurrentCalls: LIMIT }, ports);
  onTestFinished(() => client.close().then(() => server.close()));
  await client.put(UP, "v");
  await server.advance(1);
  for (const key of [DOWN, UP]) {
    for (let n = 0; n < 2 * LIMIT; n++) {
      client.put(key, "v").then(
        () => (calls.done += 1),
        () => undefined,
      );
    }
  }
  await server.advance(100);
  expect(calls.done).toBe(2 * LIMIT);
  expect(calls.most).toBeLessThanOrEqual(LIMIT);
});
