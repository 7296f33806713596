/** The write IDs of a client with the default options, which names its own sessions. */
import { waitFor } from "@titan/platform";
import { ManualClock, SeededRandom } from "@titan/platform/testing";
import type { WriteId } from "@titan/proto";
import { expect, onTestFinished, test } from "vitest";
import { NAMED_WINDOW, NamedSessions, STAMP_BYTES } from "../src/call/named-sessions.js";
import { TitanClient, type Transport } from "../src/index.js";
import { RpcFailure } from "../src/model/ports.js";
import { createTestServer } from "../src/testing/index.js";
import { STATUS } from "../src/transport/failure-mapping.js";
import { refuseNamedSession } from "./fakes/earlier-release.js";
import { failureOf } from "./fakes/harness.js";

const YEAR_MS = 365 * 86_400_000;

const stampOf = ({ sessionId }: WriteId) => Buffer.from(sessionId).readUIntBE(0, STAMP_BYTES);

function expiry(stamp: number): RpcFailure {
  const metadata = { outcome: "not-applied", stamp: String(stamp) };
  const info = { reason: "SESSION_EXPIRED", metadata };
  return new RpcFailure({
    status: STATUS.FAILED_PRECONDITION,
    message: "expired",
    info,
    retryAfterMs: undefined,
  });
}

/** `node.check` sees each write's request before the server does. */
function start() {
  const server = createTestServer({ clock: "stopped" });
  const node = {
    methods: [] as string[],
    ids: [] as WriteId[],
    delayMs: 0,
    check(_request: { readonly writeId: WriteId }): void {},
  };
  const connect: Transport["connect"] = async (...args) => {
    const connection = await server.ports.transport.connect(...args);
    const call = connection.call.bind(connection);
    // Calls in flight may finish on a closed connection.
    connection.close = () => {};
    connection.call = async (method, request, signal, leftMs) => {
      if (method !== "getClusterMap") node.methods.push(method);
      if ("writeId" in request && request.writeId !== undefined) {
        node.ids.push(request.writeId);
        if (node.delayMs > 0) await waitFor(server.ports.clock, node.delayMs);
        node.check({ writeId: request.writeId });
      }
      return await call(method, request, signal, leftMs);
    };
    return connection;
  };
  const client = new TitanClient({}, { ...server.ports, transport: { connect } });
  onTestFinished(() => server.close().then(() => client.close()));
  const finish = async <T>(call: Promise<T>) =>
    (await Promise.all([call, server.advance(4_000)]))[0];
  return { server, client, node, finish };
}

test("a program with one write makes one call", async () => {
  const { client, node } = start();
  await client.put("k", "v");
  await client.close();
  expect(node.methods).toEqual(["put"]);
});

test("a write whose response was lost is retried, and applied once", async () => {
  const { server, client, node, finish } = start();
  server.failNext({ method: "increment", outcome: "applied", times: 3 });
  expect(await finish(client.increment("n"))).toMatchObject({ value: 1 });
  expect(await client.increment("n")).toMatchObject({ value: 2 });
  const numbers = node.ids.map(({ sequence, acknowledgedBelow }) => [sequence, acknowledgedBelow]);
  expect(numbers).toEqual([...Array.from({ length: 4 }, () => [1, 1]), [2, 2]]);
});

test("a take whose response was lost returns its entries", async () => {
  const { server, client, finish } = start();
  await client.put("inbox/1", "message");
  server.failNext({ method: "take", outcome: "applied" });
  expect(await finish(client.take({ prefix: "inbox/" }))).toMatchObject([{ value: "message" }]);
});

test("a wrong clock costs one refusal", async () => {
  const { server, client, node } = start();
  const clusterMs = () => server.ports.clock.monotonicMs() + YEAR_MS;
  node.check = ({ writeId }) => {
    if (Math.abs(stampOf(writeId) - clusterMs()) > 60_000) throw expiry(clusterMs());
  };
  await client.increment("n");
  await server.advance(3_600_000);
  expect(await client.increment("n")).toMatchObject({ value: 2 });
  expect(node.methods).toHaveLength(3);
});

test("a write that may have been applied in a forgotten session gets no other ID", async () => {
  const { server, client, node, finish } = start();
  server.failNext({ method: "increment", outcome: "applied" });
  node.check = ({ writeId }) => {
    if (node.ids.length === 2) throw expiry(stampOf(writeId) + 1);
  };
  const failure = await finish(failureOf(client.increment("n")));
  expect(failure).toMatchObject({ reason: "SESSION_EXPIRED", outcome: "unknown" });
  expect(await client.increment("n")).toMatchObject({ value: 2 });
});

test("a write gives up if each new session is refused", async () => {
  const { client, node } = start();
  node.check = () => {
    throw expiry(1);
  };
  const failure = await failureOf(client.put("k", "v"));
  expect(failure).toMatchObject({ reason: "SESSION_EXPIRED", outcome: "not-applied" });
  expect(node.methods).toHaveLength(4);
});

test("an earlier release costs one refused write a minute, until it is upgraded", async () => {
  const { server, client, node } = start();
  const refusedOfThree = async (): Promise<number> => {
    await server.advance(60_000);
    node.ids.length = 0;
    await Promise.all(["a", "b", "c"].map((key) => client.put(key, "v")));
    return node.ids.length - 3;
  };
  node.check = refuseNamedSession;
  await client.put("k", "v");
  expect([await refusedOfThree(), await refusedOfThree()]).toEqual([1, 1]);
  node.check = () => {};
  await refusedOfThree();
  await refusedOfThree();
  expect(node.ids.map(({ sessionId }) => sessionId.length)).toEqual([15, 15, 15]);
});

test("a slow write that an earlier release refuses, as it does its copy, gets an opened session", async () => {
  const { server, client, node } = start();
  node.check = refuseNamedSession;
  node.delayMs = 1_500;
  const [result] = await Promise.all([
    client.increment("n", 1, { timeoutMs: 20_000 }),
    server.advance(20_000),
  ]);
  expect(result).toMatchObject({ value: 1 });
  expect(node.ids.slice(0, 3).map(({ sessionId }) => sessionId.length)).toEqual([15, 15, 16]);
});

test.each([
  ["of an earlier release has answered", "NO_LEADER", {}, { value: 1 }],
  ["may have an outdated map", "NO_LEADER", { feature_level: "11" }, { outcome: "unknown" }],
  ["may yet get the first try", undefined, {}, { outcome: "unknown" }],
])(
  "a refusal settles a doubt only if it is proof: a node %s",
  async (_, reason, more, expected) => {
    const { client, node, finish } = start();
    const failure = (status: number, why: string | undefined, metadata = {}) => {
      const info = why ? { reason: why, metadata: { outcome: "unknown", ...metadata } } : undefined;
      return new RpcFailure({ status, message: "", info, retryAfterMs: undefined });
    };
    node.check = () => {
      if (node.ids.length === 1) throw failure(STATUS.UNAVAILABLE, reason);
      if (node.ids.length === 2) throw failure(STATUS.FAILED_PRECONDITION, "SESSION_EXPIRED", more);
    };
    const ended = client.increment("n").catch((error: unknown) => error);
    expect(await finish(ended)).toMatchObject(expected);
  },
);

test("a session is replaced after a minute, after a jump of the clock, and when its window is full", () => {
  const clock = new ManualClock();
  const sessions = new NamedSessions(clock, new SeededRandom(1));
  const next = (): number | undefined => {
    const ticket = sessions.take();
    ticket?.settle();
    return ticket?.sequence;
  };
  next();
  clock.advance(59_999);
  expect(next()).toBe(2);
  clock.advance(1);
  expect(next()).toBe(1);
  clock.jumpWall(-3_600_000);
  const slow = sessions.take();
  expect(slow?.sequence).toBe(1);
  const numbers = Array.from({ length: NAMED_WINDOW }, next);
  expect(numbers.slice(-2)).toEqual([NAMED_WINDOW, 1]);
});
