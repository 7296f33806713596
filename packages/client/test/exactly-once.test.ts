/** The write IDs of a client with the default options, which names its own sessions. */
import { ManualClock, SeededRandom } from "@titan/platform/testing";
import type { WriteId } from "@titan/proto";
import { expect, onTestFinished, test } from "vitest";
import { NAMED_WINDOW, NamedSessions, STAMP_BYTES } from "../src/call/named-sessions.js";
import { TitanClient, type Transport } from "../src/index.js";
import { RpcFailure } from "../src/model/ports.js";
import { createTestServer } from "../src/testing/index.js";
import { STATUS } from "../src/transport/failure-mapping.js";
import { failureOf } from "./fakes/harness.js";

const YEAR_MS = 365 * 86_400_000;

const stampOf = ({ sessionId }: WriteId) => Buffer.from(sessionId).readUIntBE(0, STAMP_BYTES);

function expiry(stamp?: number): RpcFailure {
  const metadata = { outcome: "not-applied", ...(stamp !== undefined && { stamp: String(stamp) }) };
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

test("a cluster without named sessions gets no write without one, and the error says to upgrade", async () => {
  const { server, client, node } = start();
  node.check = () => {
    throw expiry();
  };
  expect(await failureOf(client.put("k", "v"))).toMatchObject({
    code: "CLIENT_UNIMPLEMENTED",
    outcome: "not-applied",
    message: expect.stringContaining("needs nodes of 0.9.0 or later at feature level 12"),
  });
  expect(new Set(node.methods)).toEqual(new Set(["put"]));
  expect(await server.client().get("k")).toBeUndefined();
  node.check = () => {};
  expect(await client.increment("n")).toMatchObject({ value: 1 });
});

test("a write that may have been applied stays unknown if an old node refuses its retry", async () => {
  const { server, client, node, finish } = start();
  server.failNext({ method: "increment", outcome: "applied" });
  node.check = () => {
    if (node.ids.length === 2) throw expiry();
  };
  const failure = await finish(failureOf(client.increment("n")));
  expect(failure).toMatchObject({ code: "CLIENT_UNIMPLEMENTED", outcome: "unknown" });
  expect(await client.get("n")).toBe("1");
});

test("a session is replaced after a minute, after a jump of the clock, and when its window is full", () => {
  const clock = new ManualClock();
  const sessions = new NamedSessions(clock, new SeededRandom(1));
  const next = (): number => {
    const ticket = sessions.take();
    ticket.settle();
    return ticket.sequence;
  };
  next();
  clock.advance(59_999);
  expect(next()).toBe(2);
  clock.advance(1);
  expect(next()).toBe(1);
  clock.jumpWall(-3_600_000);
  const slow = sessions.take();
  expect(slow.sequence).toBe(1);
  const numbers = Array.from({ length: NAMED_WINDOW }, next);
  expect(numbers.slice(-2)).toEqual([NAMED_WINDOW, 1]);
});
