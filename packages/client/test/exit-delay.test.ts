/** How long the cleanup of a call that has given up keeps its process alive. */
import { unlessAborted, waitFor } from "@titan/platform";
import { describe, expect, test } from "vitest";
import { type CallOptions, TitanClient } from "../src/index.js";
import { setDetacher } from "../src/model/detached-requests.js";
import type { Clock, Connection } from "../src/model/ports.js";
import { createTestServer } from "../src/testing/index.js";

const KEY = "key";
const ttlMs = 120_000;
const STEP_MS = 50;
const NEVER = new AbortController().signal;

/** A gRPC connection can let a request continue without keeping the process alive, unlike `fetch`. */
type Detaching = "continue" | "abort";

/**
 * Like Node.js, the simulated process lives while it has a request in flight or a timer that is not
 * idle. Its node answers probes, but delivers other requests only while it is not stalled.
 */
async function setUp(detaching: Detaching) {
  const server = createTestServer({ clock: "stopped", shards: 1 });
  const { clock: time, transport } = server.ports;
  const node = { isStalled: false, served: [] as string[] };
  const handles = new Set<object>();
  const clock: Clock = {
    monotonicMs: () => time.monotonicMs(),
    scheduleIdle: (delayMs, callback) => time.schedule(delayMs, callback),
    schedule(delayMs, callback) {
      const cancel = time.schedule(delayMs, () => {
        handles.delete(cancel);
        callback();
      });
      handles.add(cancel);
      return () => {
        handles.delete(cancel);
        cancel();
      };
    },
  };
  const connect: typeof transport.connect = async (...args) => {
    const real = await transport.connect(...args);
    const deliver: Connection["call"] = async (method, request, signal, leftMs) => {
      if (method === "getClusterMap") return real.call(method, request, signal, leftMs);
      while (node.isStalled) await waitFor(time, STEP_MS, undefined);
      const isRelease = "update" in request && request.update?.$case === "remove";
      // The worst case: an acquisition arrives although it was cancelled, and its release does not.
      if (isRelease) signal.throwIfAborted();
      node.served.push(method);
      return real.call(method, request, NEVER, leftMs);
    };
    return {
      isUp: () => real.isUp(),
      close() {},
      scan: (request, signal) => real.scan(request, signal),
      watch: (request, signal) => real.watch(request, signal),
      call(method, request, signal, leftMs) {
        const answer = unlessAborted(deliver(method, request, signal, leftMs), signal);
        handles.add(answer);
        setDetacher(signal, detaching === "abort" ? "abort" : () => handles.delete(answer));
        return answer.finally(() => handles.delete(answer));
      },
    };
  };
  const client = new TitanClient(
    { endpoints: [server.endpoint] },
    { ...server.ports, clock, transport: { connect } },
  );
  await client.get(KEY);

  const giveUp = async (call: (limit: CallOptions) => Promise<unknown>, timeoutMs = 100) => {
    node.isStalled = true;
    await Promise.all([expect(call({ timeoutMs })).rejects.toThrow(), server.advance(timeoutMs)]);
  };
  const untilExitMs = async () => {
    let passedMs = 0;
    for (; handles.size > 0 && passedMs < 60_000; passedMs += STEP_MS)
      await server.advance(STEP_MS);
    return passedMs;
  };
  return { server, client, other: server.client(), node, giveUp, untilExitMs };
}

const CALLS: Record<string, (client: TitanClient, limit: CallOptions) => Promise<unknown>> = {
  tryLock: (client, limit) => client.tryLock(KEY, limit),
  campaign: (client, limit) => client.election(KEY).campaign("me", limit),
  snapshot: (client, limit) => client.snapshot(limit),
};

describe.each(["continue", "abort"] as const)("if detached requests %s", (detaching) => {
  test.each(Object.entries(CALLS))(
    "an unanswered %s delays the exit by at most a second",
    async (_, call) => {
      const { client, giveUp, untilExitMs } = await setUp(detaching);
      await giveUp((limit) => call(client, limit));
      expect(await untilExitMs()).toBeLessThanOrEqual(1_000);
    },
  );

  test("an unanswered revocation of a lease delays the exit by at most a second", async () => {
    const { client, giveUp, untilExitMs } = await setUp(detaching);
    const lease = client.lease({ ttlMs });
    await lease.put(KEY, "up");
    await giveUp(() => lease.revoke(), 5_000);
    expect(await untilExitMs()).toBeLessThanOrEqual(1_000);
  });

  test("the cleanups of many calls do not take turns at delaying the exit", async () => {
    const { client, giveUp, untilExitMs } = await setUp(detaching);
    for (let lock = 0; lock < 30; lock += 1) {
      await giveUp((limit) => client.tryLock(`lock ${lock}`, limit), 350);
    }
    expect(await untilExitMs()).toBeLessThanOrEqual(1_500);
  });

  test("a process that keeps running releases its lock after a long stall", async () => {
    const { server, client, other, node, giveUp } = await setUp(detaching);
    await giveUp((limit) => client.tryLock(KEY, { ttlMs, ...limit }));
    await server.advance(40_000);
    node.isStalled = false;
    await server.advance(6_000);
    expect([node.served.includes("compareAndSet"), await other.get(KEY)]).toEqual([
      true,
      undefined,
    ]);
  });

  test("a client that is in use waits for a late answer, and releases its snapshot", async () => {
    const { server, client, node, giveUp } = await setUp(detaching);
    await giveUp((limit) => client.snapshot(limit));
    for (let call = 0; call < 15; call += 1) await giveUp((limit) => client.get(KEY, limit), 400);
    node.isStalled = false;
    // The failed calls have begun a back-off, so the first release may be dropped.
    await server.advance(10_000);
    expect(node.served).toContain("releaseSnapshot");
  });
});

test("an unused client releases a snapshot whose detached request is answered", async () => {
  const { server, client, node, giveUp } = await setUp("continue");
  await giveUp((limit) => client.snapshot(limit));
  await server.advance(6_000);
  node.isStalled = false;
  await server.advance(1_000);
  expect(node.served).toContain("releaseSnapshot");
});
