/** Calls that are ended from this side, and many of them at once. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { TitanClient } from "../src/index.js";
import { afterTest, clientOf, failureOf, gate, startNode } from "./fakes/harness.js";
import { openBlackhole } from "./fakes/sockets.js";
import { NodeLikeClock } from "./fakes/timers.js";

const CALLS = process.env["TITAN_THOROUGH"] === "1" ? 10_000 : 2000;

describe("abort and close", () => {
  test("an abort cancels the call on client and server, with the abort reason as the error's cause", async () => {
    const node = await startNode();
    const cancelled = gate();
    const arrived = gate();
    node.misbehave = (_method, context) => {
      arrived.open();
      context.signal.addEventListener("abort", () => cancelled.open());
      return new Promise(() => {});
    };
    const stop = new AbortController();
    const call = failureOf(clientOf([node.endpoint]).put("k", "v", { signal: stop.signal }));
    await arrived.opened;
    stop.abort(new Error("enough"));
    const error = await call;
    expect(error).toMatchObject({ code: "CLIENT_ABORTED", outcome: "unknown" });
    expect(error.cause).toMatchObject({ message: "enough" });
    await cancelled.opened;
  });

  test("a call whose signal is already aborted is not sent", async () => {
    const node = await startNode();
    const call = clientOf([node.endpoint]).put("k", "v", { signal: AbortSignal.abort() });
    expect(await failureOf(call)).toMatchObject({
      code: "CLIENT_ABORTED",
      outcome: "not-applied",
      attempts: 0,
    });
    expect(node.calls).toEqual([]);
  });

  test("close settles every call in progress and refuses those that come later", async () => {
    const node = await startNode();
    const arrived = gate();
    node.misbehave = () => {
      arrived.open();
      return new Promise(() => {});
    };
    const client = clientOf([node.endpoint], { maxConcurrentCalls: 2 });
    const calls = Array.from({ length: 5 }, (_, n) => failureOf(client.put(`k${n}`, "v")));
    await arrived.opened;
    await yieldToEventLoop();
    await client.close();
    await client.close();
    const errors = await Promise.all(calls);
    expect(errors.map((error) => error.code)).toEqual(Array(5).fill("CLIENT_CLOSED"));
    expect(errors.map((error) => error.outcome)).toEqual([
      "unknown",
      "unknown",
      "not-applied",
      "not-applied",
      "not-applied",
    ]);
    expect(await failureOf(client.get("k"))).toMatchObject({ code: "CLIENT_CLOSED", attempts: 0 });
    const scan = client.scan()[Symbol.asyncIterator]();
    expect(await failureOf(scan.next())).toMatchObject({ code: "CLIENT_CLOSED" });
  });

  test("close while connecting settles the call", async () => {
    const hole = await openBlackhole();
    afterTest(() => hole.close());
    const client = clientOf([hole.endpoint]);
    const call = failureOf(client.put("k", "v"));
    await yieldToEventLoop();
    await client.close();
    expect(await call).toMatchObject({ code: "CLIENT_CLOSED", outcome: "not-applied" });
  });

  test("await using closes the client", async () => {
    const node = await startNode();
    let kept: TitanClient;
    {
      await using client = new TitanClient({ endpoints: [node.endpoint] });
      await client.put("k", "v");
      kept = client;
    }
    expect(await failureOf(kept.get("k"))).toMatchObject({ code: "CLIENT_CLOSED" });
  });
});

describe("many calls at once", () => {
  test(`${CALLS} calls are all answered, no more than maxConcurrentCalls at a time`, async () => {
    const node = await startNode();
    const client = clientOf([node.endpoint], { maxConcurrentCalls: 100, timeoutMs: 120_000 });
    const puts = Array.from({ length: CALLS }, (_, n) => client.put(`k${n % 100}`, "v"));
    const revisions = new Set((await Promise.all(puts)).map(({ revision }) => revision));
    expect(revisions.size).toBe(CALLS);
    expect(node.peak).toBeLessThanOrEqual(100);
  });

  test("a call is refused immediately as not applied when the queue is full", async () => {
    const node = await startNode();
    const hold = gate();
    node.misbehave = () => hold.opened;
    const client = clientOf([node.endpoint], { maxConcurrentCalls: 2, maxQueuedCalls: 3 });
    const calls = Array.from({ length: 5 }, () => client.put("k", "v"));
    expect(await failureOf(client.put("k", "v"))).toMatchObject({
      code: "CLIENT_OVERLOADED",
      outcome: "not-applied",
      attempts: 0,
      reason: undefined,
    });
    hold.open();
    await Promise.all(calls);
    expect(await client.get("k")).toBe("v");
  });

  test("a call that times out in the queue is reported as not applied", async () => {
    const node = await startNode();
    const arrived = gate();
    node.misbehave = () => {
      arrived.open();
      return new Promise(() => {});
    };
    const clock = new NodeLikeClock();
    const client = clientOf([node.endpoint], { maxConcurrentCalls: 1 }, { clock });
    const first = failureOf(client.put("k", "v", { timeoutMs: 300 }));
    const second = failureOf(client.put("k", "v", { timeoutMs: 100 }));
    await arrived.opened;
    await clock.advanceAsync(300);
    expect(await second).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "not-applied" });
    expect(await first).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "unknown" });
    expect(node.count("put")).toBe(1);
  });
});
