/** Calls last until their deadline, not until a number of tries. Virtual time, and a network that the test plays. */
import { once } from "node:events";
import { ScanResponse } from "@titan/proto";
import { beforeEach, describe, expect, test } from "vitest";
import { type ClientOptions, isClientError, TitanClient } from "../src/index.js";
import { FakeTransport, failure, zeroes } from "./fakes/fake-transport.js";
import { NodeLikeClock } from "./fakes/timers.js";

const DAY_MS = 86_400_000;
const NODES = ["a:7420", "b:7420", "c:7420"];

let clock: NodeLikeClock;
let transport: FakeTransport;

beforeEach(() => {
  clock = new NodeLikeClock();
  transport = new FakeTransport();
});

function clientOf(options: ClientOptions<"string", "string"> = {}) {
  const ports = { clock, transport, random: zeroes };
  return new TitanClient({ endpoints: NODES, discovery: false, ...options }, ports);
}

function reachAll(how: "up" | "refused" | "silent"): void {
  for (const address of NODES) transport.reach.set(address, how);
}

/** What a call has come to so far. */
function watched(call: Promise<unknown>): { end: unknown } {
  const state: { end: unknown } = { end: "pending" };
  call.then(
    () => {
      state.end = "done";
    },
    (error: unknown) => {
      state.end = error;
    },
  );
  return state;
}

describe("with all nodes down", () => {
  test("a call retries until its deadline, and then reports why it failed", async () => {
    reachAll("refused");
    const call = watched(clientOf().put("k", "v", { timeoutMs: 30_000 }));
    await clock.advanceAsync(29_000);
    expect(call.end).toBe("pending");
    await clock.advanceAsync(1_000);
    expect(call.end).toMatchObject({ code: "CLIENT_UNAVAILABLE", outcome: "not-applied" });
    expect((call.end as Error).message).toContain("ECONNREFUSED");
    // The attempts are spaced, however long it takes.
    expect(transport.dialled.length).toBeLessThan(250);
  });

  test.each([false, true])(
    "calls made before the servers start wait for them (exactlyOnce: %s)",
    async (exactlyOnce) => {
      reachAll("refused");
      const client = clientOf({ exactlyOnce, timeoutMs: 60_000 });
      const calls = [client.get("a"), client.put("b", "1"), client.increment("c")].map(watched);
      await clock.advanceAsync(40_000);
      expect(calls.map(({ end }) => end)).toEqual(["pending", "pending", "pending"]);
      reachAll("up");
      await clock.advanceAsync(2_000);
      expect(calls.map(({ end }) => end)).toEqual(["done", "done", "done"]);
    },
  );

  test("an explicit limit on attempts is respected", async () => {
    reachAll("refused");
    const call = watched(clientOf({ retry: { maxAttempts: 3 } }).get("k", { timeoutMs: 30_000 }));
    await clock.advanceAsync(5_000);
    expect(call.end).toMatchObject({ code: "CLIENT_UNAVAILABLE", attempts: 3 });
  });
});

test("a call is retried if the server's own timeout is shorter", async () => {
  transport.reply = () => failure(4, "TIMED_OUT", { outcome: "not-applied" });
  const call = watched(clientOf().put("k", "v", { timeoutMs: 60_000 }));
  await clock.advanceAsync(30_000);
  expect(call.end).toBe("pending");
  transport.reply = () => ({ found: true });
  await clock.advanceAsync(2_000);
  expect(call.end).toBe("done");
});

test("calls to an unhealthy cluster stay within the retry budget, and all succeed eventually", async () => {
  transport.reply = () => failure(14, "NO_LEADER", { outcome: "not-applied" });
  const client = clientOf({ timeoutMs: 60_000 });
  const calls = Array.from({ length: 200 }, (_, n) => watched(client.put(`k${n}`, "v")));
  await clock.advanceAsync(3_000);
  expect(transport.sent.length).toBeLessThanOrEqual(200 + 512 + 3 * 512);
  expect(calls.every(({ end }) => end === "pending")).toBe(true);
  transport.reply = () => ({ found: true });
  await clock.advanceAsync(2_000);
  expect(calls.every(({ end }) => end === "done")).toBe(true);
});

describe("a frozen node", () => {
  /** Answers nothing any more; connections to it stand, and new ones are not answered either. */
  const freeze = (address: string | undefined): void => {
    transport.reach.set(address ?? "", "silent");
    transport.ignoresProbes.add(address ?? "");
    transport.reply = (to) => (to === address ? "silence" : { found: true });
  };

  test.each([false, true])(
    "delays a read by only a second, and a write too with exactlyOnce: %s",
    async (exactlyOnce) => {
      const client = clientOf({ exactlyOnce });
      await client.put("k", "v");
      freeze(transport.sent.at(-1));
      const read = watched(client.get("k"));
      const write = watched(client.put("k", "w"));
      await clock.advanceAsync(2_000);
      expect(read.end).toBe("done");
      expect(write.end).toBe(exactlyOnce ? "done" : "pending");
      await clock.advanceAsync(3_000);
      if (!exactlyOnce) expect(write.end).toMatchObject({ outcome: "unknown" });
      await client.close();
      await clock.advanceAsync(10_000);
      expect([transport.open, clock.timerCount]).toEqual([0, 0]);
    },
  );

  test.each([500, 1_000])(
    "leaves a read with a timeout of %i ms enough time to try another node",
    async (timeoutMs) => {
      const client = clientOf();
      await client.put("k", "v");
      freeze(transport.sent.at(-1));
      await clock.advanceAsync(10);
      await Promise.allSettled(NODES.slice(1).map((address) => client.status(address)));
      const read = watched(client.get("k", { timeoutMs }));
      await clock.advanceAsync(timeoutMs);
      expect(read.end).toBe("done");
    },
  );

  test("fails no read, even if a second node is frozen too", async () => {
    const client = clientOf();
    for (const address of NODES.slice(0, 2)) transport.ignoresProbes.add(address);
    transport.reply = (to) => (to === "c:7420" ? { found: true } : "silence");
    const read = watched(client.get("k"));
    await clock.advanceAsync(4_000);
    expect(read.end).toBe("done");
    expect(transport.sent).toEqual(NODES);
  });

  test.each([0, 1])(
    "delays a scan by half of its timeout, after %i delivered pages",
    async (reported) => {
      const client = clientOf({ timeoutMs: 4_000 });
      await Promise.allSettled(NODES.map((address) => client.status(address)));
      const page = (key: string, cursor: string) =>
        ScanResponse.fromPartial({
          entries: [{ key: Buffer.from(key) }],
          cursor: Buffer.from(cursor),
        });
      transport.pages = async function* (address, signal) {
        if (address !== "a:7420") return yield page("b", "");
        await new Promise<void>((resolve) => clock.schedule(10, resolve));
        if (reported === 1) yield page("a", "b");
        await once(signal, "abort");
        throw failure(1);
      };
      const keys: string[] = [];
      const scan = watched(
        (async () => {
          for await (const { key } of client.scan()) keys.push(key);
        })(),
      );
      await clock.advanceAsync(2_100);
      expect([scan.end, keys]).toEqual(["done", reported === 1 ? ["a", "b"] : ["b"]]);
    },
  );

  test("a late response is still accepted", async () => {
    const client = clientOf({ endpoints: ["a", "b"] });
    transport.ignoresProbes.add("a:7420");
    let answer = (_given: { found: boolean }): void => {};
    const late = new Promise<{ found: boolean }>((resolve) => {
      answer = resolve;
    });
    transport.reply = () => (transport.sent.length === 1 ? late : "silence");
    const read = watched(client.get("k"));
    await clock.advanceAsync(1_500);
    expect([read.end, transport.sent.length]).toEqual(["pending", 2]);
    answer({ found: true });
    await clock.advanceAsync(0);
    expect(read.end).toBe("done");
  });
});

describe("a connection is not dropped as unresponsive", () => {
  test("when its pending call has only just left the queue", async () => {
    const client = clientOf({ endpoints: ["a"], maxConcurrentCalls: 1 });
    let answer = (_given: { found: boolean }): void => {};
    const late = new Promise<{ found: boolean }>((resolve) => {
      answer = resolve;
    });
    transport.reply = () => (transport.sent.length === 1 ? late : "silence");
    const calls = [client.get("k"), client.get("k")].map(watched);
    await clock.advanceAsync(990);
    answer({ found: true });
    await clock.advanceAsync(500);
    expect(calls.map(({ end }) => end)).toEqual(["done", "pending"]);
    expect(transport.dialled).toEqual(["a:7420"]);
  });

  test("when the client's own process was paused", async () => {
    const client = clientOf({ endpoints: ["a", "b"] });
    transport.ignoresProbes.add("a:7420");
    transport.reply = () => "silence";
    const read = watched(client.get("k", { timeoutMs: 20_000 }));
    await clock.advanceAsync(100);
    clock.stall(5_000);
    await clock.advanceAsync(900);
    expect(transport.dialled).toEqual(["a:7420"]);
    transport.reply = () => ({ found: true });
    // The next check sends a probe, which is late after 200 ms.
    await clock.advanceAsync(400);
    expect(read.end).toBe("done");
  });
});

test("a deadline of several months works", async () => {
  reachAll("refused");
  const call = watched(clientOf({ timeoutMs: 90 * DAY_MS }).get("k"));
  await clock.advanceAsync(60_000);
  expect(call.end).toBe("pending");
  reachAll("up");
  await clock.advanceAsync(2_000);
  expect(call.end).toBe("done");
  expect(isClientError(call.end)).toBe(false);
});
