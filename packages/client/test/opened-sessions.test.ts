import { ManualClock } from "@titan/platform/testing";
import { ServerError, Status } from "nice-grpc";
import { describe, expect, test, vi } from "vitest";
import { WINDOW, WriteSession } from "../src/call/session-pool.js";
import { failureOf, openingClientOf, startNode } from "./fakes/harness.js";
import { titanError } from "./fakes/titan-error.js";

const ONCE = { exactlyOnce: true };

describe("an opened session", () => {
  test("issues no more outstanding sequence numbers than the cluster remembers", () => {
    const session = new WriteSession(Buffer.from("s"));
    for (let n = 1; n <= WINDOW; n += 1) expect(session.take()).toBe(n);
    expect(session.hasRoom).toBe(false);
    for (let n = 2; n <= WINDOW; n += 1) session.settle(n);
    expect(session.hasRoom).toBe(false);
    session.settle(1);
    expect(session.hasRoom).toBe(true);
    expect(session.writeId(session.take())).toMatchObject({
      sequence: WINDOW + 1,
      acknowledgedBelow: WINDOW + 1,
    });
  });
});

describe("in a client that opens sessions, a write", () => {
  test("whose response was lost is retried, and applied once", async () => {
    const node = await startNode();
    const client = openingClientOf([node.endpoint], ONCE);
    let losses = 3;
    node.misbehaveAfter = (method) => {
      if (method === "increment" && losses-- > 0) throw new ServerError(Status.UNAVAILABLE, "cut");
    };
    expect(await client.increment("n")).toMatchObject({ value: 1 });
    expect(node.count("increment")).toBe(4);
    expect(await client.increment("n")).toMatchObject({ value: 2 });
    expect(node.count("openSession")).toBe(1);
  });

  test("without a session has an unknown outcome", async () => {
    const node = await startNode();
    const client = openingClientOf([node.endpoint], { exactlyOnce: false });
    node.misbehaveAfter = () => {
      throw new ServerError(Status.UNAVAILABLE, "cut");
    };
    expect(await failureOf(client.increment("n"))).toMatchObject({ outcome: "unknown" });
    expect(node.count("increment")).toBe(1);
  });

  test("continues in a new session if the cluster no longer has the old one", async () => {
    const node = await startNode();
    const client = openingClientOf([node.endpoint], ONCE);
    await client.increment("n");
    node.forgetSessions();
    expect(await client.increment("n")).toMatchObject({ value: 2 });
    expect(node.count("openSession")).toBe(2);
  });

  test("that may have been applied in an expired session is not resent with another ID", async () => {
    const node = await startNode();
    const client = openingClientOf([node.endpoint], ONCE);
    await client.increment("n");
    node.misbehaveAfter = (method) => {
      if (method !== "increment") return;
      node.forgetSessions();
      throw new ServerError(Status.UNAVAILABLE, "cut");
    };
    expect(await failureOf(client.increment("n"))).toMatchObject({
      reason: "SESSION_EXPIRED",
      outcome: "unknown",
    });
    node.misbehaveAfter = () => {};
    expect(await client.increment("n")).toMatchObject({ value: 3 });
  });

  test("opens a second session when a slow write fills the first session's window", async () => {
    const node = await startNode();
    const client = openingClientOf([node.endpoint], { ...ONCE, maxConcurrentCalls: 2 });
    await client.delete("n");
    let isFirst = true;
    let release = (): void => {};
    node.misbehave = (method) => {
      if (method !== "put" || !isFirst) return undefined;
      isFirst = false;
      return new Promise((resolve) => {
        release = resolve;
      });
    };
    const slow = client.put("slow", "1", { timeoutMs: 240_000 });
    await vi.waitUntil(() => !isFirst, 120_000);
    for (let n = 0; n < WINDOW + 10; n += 1) await client.increment("n");
    expect(node.count("openSession")).toBe(2);
    release();
    await slow;
    expect(await client.get("n")).toBe(String(WINDOW + 10));
  });

  test("is refused as not applied if no session can be opened", async () => {
    const node = await startNode();
    const client = openingClientOf([node.endpoint], ONCE);
    node.misbehave = (method) => {
      if (method === "openSession") throw titanError(Status.INTERNAL, "INTERNAL");
    };
    expect(await failureOf(client.put("k", "v"))).toMatchObject({
      code: "CLIENT_INTERNAL",
      outcome: "not-applied",
      message: expect.stringContaining("no session for the write"),
    });
    expect(await node.read(Buffer.from("k"))).toBeUndefined();
  });

  test("does without an ID if a full disk refuses the session, unless the program asked for one", async () => {
    const node = await startNode();
    node.misbehave = (method) => {
      if (method === "openSession") throw titanError(Status.RESOURCE_EXHAUSTED, "DISK_FULL");
    };
    expect(await openingClientOf([node.endpoint]).delete("k")).toBe(false);
    const refusal = await failureOf(openingClientOf([node.endpoint], ONCE).delete("k"));
    expect(refusal).toMatchObject({ reason: "DISK_FULL", outcome: "not-applied" });
  });
});

test("closing the client closes its sessions", async () => {
  const node = await startNode();
  const client = openingClientOf([node.endpoint], ONCE, { clock: new ManualClock() });
  await client.put("k", "v");
  expect(node.sessions.size).toBe(1);
  await client.close();
  expect(node.sessions.size).toBe(0);
  await client.close();
  expect(await failureOf(client.put("k", "v"))).toMatchObject({ code: "CLIENT_CLOSED" });
});
