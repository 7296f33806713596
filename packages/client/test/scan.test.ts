import { ScanResponse } from "@titan/proto";
import { Status } from "nice-grpc";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { type ScanOptions, TitanClient } from "../src/index.js";
import { FakeNode } from "./fakes/fake-node.js";
import { FakeTransport } from "./fakes/fake-transport.js";
import { clientOf, failureOf } from "./fakes/harness.js";
import { NodeLikeClock } from "./fakes/timers.js";
import { titanError } from "./fakes/titan-error.js";

const KEYS = ["a", "b/1", "b/2", "b/3", "c", "d", "e", "f", "g", "h"];

let node: FakeNode;
let client: TitanClient;

beforeEach(async () => {
  node = await FakeNode.start();
  for (const key of KEYS) node.put(Buffer.from(key), Buffer.from(`value of ${key}`), 0);
  client = new TitanClient({
    endpoints: [node.endpoint],
    timeoutMs: 20_000,
    retry: { baseDelayMs: 1, maxDelayMs: 5 },
    maxConcurrentScans: 2,
  });
});

afterEach(async () => {
  await client.close();
  node.kill();
});

async function keysOf(options: ScanOptions & { keysOnly?: false } = {}): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of client.scan(options)) keys.push(key);
  return keys;
}

describe("the results of a scan", () => {
  test("a scan returns all keys in byte order across pages", async () => {
    expect(await keysOf()).toEqual(KEYS);
  });

  test("a scan applies prefix, bounds, reverse and limit", async () => {
    expect(await keysOf({ prefix: "b/" })).toEqual(["b/1", "b/2", "b/3"]);
    expect(await keysOf({ start: "b/2", end: "d" })).toEqual(["b/2", "b/3", "c"]);
    expect(await keysOf({ reverse: true, limit: 4 })).toEqual(["h", "g", "f", "e"]);
    expect(await keysOf({ prefix: "none" })).toEqual([]);
    expect(await keysOf({ limit: 3 })).toEqual(["a", "b/1", "b/2"]);
  });

  test("a scan returns values and revisions, and a keys-only scan omits the values", async () => {
    for await (const entry of client.scan({ limit: 1 })) {
      expect(entry).toEqual({ key: "a", value: "value of a", revision: 1 });
    }
    for await (const entry of client.scan({ keysOnly: true, limit: 1 })) {
      expect(entry).toEqual({ key: "a", revision: 1 });
    }
  });

  test("scanning a key that is not UTF-8 fails unless the client reads keys as bytes", async () => {
    node.put(Uint8Array.of(0x01, 0xff), Buffer.from(""), 0);
    await expect(keysOf()).rejects.toMatchObject({ code: "CLIENT_DECODE_FAILED" });
    const bytes = new TitanClient({ endpoints: [node.endpoint], keys: "bytes" });
    const first = await bytes.scan({ limit: 1 })[Symbol.asyncIterator]().next();
    expect([...(first.value?.key ?? [])]).toEqual([0x01, 0xff]);
    await bytes.close();
  });

  test("iterating a scan a second time restarts it from the beginning", async () => {
    const scan = client.scan({ limit: 2 });
    for (let round = 0; round < 2; round++) {
      const keys: string[] = [];
      for await (const { key } of scan) keys.push(key);
      expect(keys).toEqual(["a", "b/1"]);
    }
  });
});

describe("the end of a scan", () => {
  test("leaving the loop ends the scan on the server", async () => {
    for (let key = 0; key < 1_000; key++) node.put(Buffer.from(`m${key}`), Buffer.from("v"), 0);
    for await (const { key } of client.scan()) if (key === "a") break;
    await vi.waitFor(() => expect(node.openScans).toBe(0), { timeout: 120_000 });
  });

  test("an exception in the loop ends the scan on the server", async () => {
    const consume = async (): Promise<void> => {
      for await (const { key } of client.scan()) throw new Error(`at ${key}`);
    };
    await expect(consume()).rejects.toThrow("at a");
    await vi.waitFor(() => expect(node.openScans).toBe(0), { timeout: 120_000 });
  });

  test("an abort fails a scan that is waiting for a page", async () => {
    const stop = new AbortController();
    node.beforePage = (page) => (page === 0 ? undefined : new Promise(() => {}));
    const seen: string[] = [];
    const consume = async (): Promise<void> => {
      for await (const { key } of client.scan({ signal: stop.signal })) {
        if (seen.push(key) === 3) setImmediate(() => stop.abort());
      }
    };
    await expect(consume()).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
    expect(seen).toEqual(["a", "b/1", "b/2"]);
  });

  test("a scan times out if a page does not arrive in time", async () => {
    let waiting = 0;
    node.beforePage = (page) => {
      if (page === 0 && waiting === 0) return undefined;
      waiting += 1;
      return new Promise(() => {});
    };
    const clock = new NodeLikeClock();
    const timed = clientOf([node.endpoint], { timeoutMs: 60_000 }, { clock });
    const scan = timed.scan()[Symbol.asyncIterator]();
    for (let n = 0; n < 3; n++) await scan.next();
    const next = failureOf(scan.next());
    await vi.waitUntil(() => waiting === 1, { timeout: 120_000 });
    await clock.advanceAsync(60_000);
    expect(await next).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "not-applied" });
  });

  test("time spent by the consumer does not count toward a scan's timeout", async () => {
    const clock = new NodeLikeClock();
    const timed = clientOf([node.endpoint], { timeoutMs: 100 }, { clock });
    let seen = 0;
    for await (const _entry of timed.scan()) {
      seen += 1;
      await clock.advanceAsync(1_000);
    }
    expect(seen).toBe(KEYS.length);
  });

  test("at most maxConcurrentScans scans are open at once, and ending one lets another start", async () => {
    const open = [client.scan(), client.scan()].map((scan) => scan[Symbol.asyncIterator]());
    await Promise.all(open.map((scan) => scan.next()));
    await expect(keysOf({ timeoutMs: 20 })).rejects.toMatchObject({
      code: "CLIENT_OVERLOADED",
      outcome: "not-applied",
    });
    await Promise.all(open.map(async (scan) => scan.return?.()));
    expect(await keysOf()).toEqual(KEYS);
  });

  test("closing the client fails a running scan", async () => {
    node.beforePage = (page) => {
      if (page === 1) void client.close();
    };
    await expect(keysOf()).rejects.toMatchObject({ code: "CLIENT_CLOSED" });
  });

  test.each(["close", "an abort"])("%s ends a scan while its consumer is paused", async (how) => {
    const transport = new FakeTransport();
    const ended: unknown[] = [];
    transport.pages = async function* (_address, signal) {
      signal.addEventListener("abort", () => ended.push("cut"));
      yield ScanResponse.fromPartial({
        entries: [{ key: Buffer.from("a") }],
        cursor: Buffer.from("b"),
      });
    };
    const stop = new AbortController();
    const paused = clientOf(["n1:7420"], { discovery: false }, { transport });
    const scan = paused.scan({ signal: stop.signal })[Symbol.asyncIterator]();
    await scan.next();
    expect(ended).toEqual([]);
    if (how === "close") await paused.close();
    else stop.abort();
    expect(ended).toEqual(["cut"]);
    const code = how === "close" ? "CLIENT_CLOSED" : "CLIENT_ABORTED";
    await expect(scan.next()).rejects.toMatchObject({ code });
  });
});

describe("a scan whose stream is interrupted", () => {
  test("a scan resumes after its last page when the server reports that it is stopping", async () => {
    let refusals = 3;
    node.beforePage = (page) => {
      if (page === 1 && refusals-- > 0) throw titanError(Status.UNAVAILABLE, "NO_LEADER");
    };
    expect(await keysOf()).toEqual(KEYS);
    expect(node.count("scan")).toBe(4);
  });

  test("a resumed scan requests only the remainder of its limit", async () => {
    let broken = false;
    node.beforePage = (page) => {
      if (page !== 1 || broken) return;
      broken = true;
      throw titanError(Status.UNAVAILABLE, "NO_LEADER");
    };
    expect(await keysOf({ limit: 5 })).toEqual(KEYS.slice(0, 5));
    broken = false;
    expect(await keysOf({ reverse: true, limit: 7 })).toEqual([...KEYS].reverse().slice(0, 7));
  });

  test("a scan resumes after a lost connection once the node is back", async () => {
    let restarted: FakeNode | undefined;
    node.beforePage = async (page) => {
      if (page !== 1) return;
      node.kill();
      restarted = await FakeNode.start(node.port);
      for (const key of KEYS) restarted.put(Buffer.from(key), Buffer.from(key), 0);
    };
    expect(await keysOf()).toEqual(KEYS);
    restarted?.kill();
  });

  test("a scan does not resume after a permanent failure", async () => {
    node.beforePage = (page) => {
      if (page === 1)
        throw titanError(Status.DATA_LOSS, "CORRUPT", { metadata: { file: "7.data" } });
    };
    await expect(keysOf()).rejects.toMatchObject({
      code: "CLIENT_DATA_LOSS",
      reason: "CORRUPT",
      metadata: { file: "7.data" },
    });
    expect(node.count("scan")).toBe(1);
  });

  test("a scan fails if the server's stream makes no progress", async () => {
    vi.spyOn(node, "pages").mockImplementation(async function* () {
      yield { entries: [], cursor: Buffer.from("same") };
    });
    await expect(keysOf()).rejects.toMatchObject({ code: "CLIENT_PROTOCOL" });
  });

  test("a scan does not treat a stream that ends without any page as an empty range", async () => {
    // eslint-disable-next-line require-yield -- that is the defect
    vi.spyOn(node, "pages").mockImplementation(async function* () {});
    await expect(keysOf()).rejects.toMatchObject({
      code: "CLIENT_PROTOCOL",
      outcome: "not-applied",
      endpoint: node.endpoint,
    });
    await expect(keysOf({ limit: 3 })).rejects.toMatchObject({ code: "CLIENT_PROTOCOL" });
  });

  test.each([undefined, 5, 10, 20])(
    "a scan resumes if the server ends the stream with OK before the last page (limit: %s)",
    async (limit) => {
      const pages = node.pages.bind(node);
      let streams = 0;
      vi.spyOn(node, "pages").mockImplementation(async function* (request) {
        streams += 1;
        const first = await pages(request).next();
        if (first.done !== true) yield first.value;
      });
      expect(await keysOf(limit === undefined ? {} : { limit })).toEqual(KEYS.slice(0, limit));
      expect(streams).toBe(Math.ceil(Math.min(limit ?? KEYS.length, KEYS.length) / node.pageSize));
    },
  );
});
