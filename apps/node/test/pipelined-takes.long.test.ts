/** Takes in a pipeline, between the SDK and real nodes. */
import { type Interceptor, TitanClient } from "@titan/client";
import { TcpProxy } from "@titan/testkit";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { type CallScope, Calls } from "../src/calls/rpc/calls.js";
import { invalidField } from "../src/model/kv/kv-error.js";
import { Router } from "../src/routing/router.js";
import { TestCluster } from "../src/testing/index.js";
import { recordedLog } from "./monitoring/support/recorded-log.js";
import { withTitan } from "./support/titan-client.js";

const JOBS = ["job1", "job2", "job3"].map((key) => ({ key, value: key }));
/** The longest hold that is pipelined. No test relies on its lasting, since a machine can stall. */
const HOLD = { prefix: "job", holdMs: 2_000 };
const NOTHING = { prefix: "none", holdMs: 1 };
const WAYS = ["pipelined", "unary"] as const;
type Way = (typeof WAYS)[number];

const start = Reflect.get(Calls.prototype, "start");
const take = Reflect.get(Router.prototype, "take");

afterEach(() => vi.restoreAllMocks());

const keysOf = (entries: readonly { key: string }[]) => entries.map(({ key }) => key);
const wayOf = (scope: unknown): Way =>
  (scope as CallScope).largestReadBytes === undefined ? "unary" : "pipelined";

/** Takes jobs and deletes them, as a worker does. */
async function consume(client: Pick<TitanClient, "take" | "delete">, limit = 1) {
  const entries = await client.take({ ...HOLD, limit });
  for (const { key } of entries) await client.delete(key);
  return entries;
}

/** @returns a function that tells how the takes since its last call have arrived */
function observe(): () => Way[] {
  const { mock } = vi.spyOn(Calls.prototype, "start");
  return () =>
    mock.calls.splice(0).flatMap(([method, { given }]) => (method === "take" ? wayOf(given) : []));
}

/** Waits until the client sends takes in this way. */
async function untilSent(client: TitanClient, way: Way): Promise<() => Way[]> {
  const arrived = observe();
  do await Promise.allSettled([client.take(NOTHING), client.get("none")]);
  while (!arrived().includes(way));
  return arrived;
}

test("only a take that holds few entries briefly is pipelined", () =>
  withTitan(async ({ client }) => {
    await client.putMany(JOBS);
    const arrived = await untilSent(client, "pipelined");
    const served = vi.spyOn(Router.prototype, "take").mock;
    expect(await consume(client)).toMatchObject([JOBS[0]]);
    expect(served.lastCall).toContainEqual(expect.objectContaining({ holdMs: HOLD.holdMs }));
    expect(await client.take({ prefix: "job" })).toMatchObject([JOBS[1]]);
    expect(await consume(client, 16)).toMatchObject([JOBS[2]]);
    expect(await client.take({ ...HOLD, limit: 17 })).toEqual([]);
    expect(await client.take({ ...HOLD, holdMs: HOLD.holdMs + 1 })).toEqual([]);
    expect(arrived()).toEqual(["pipelined", "unary", "pipelined", "unary", "unary"]);
  }));

test("a pipelined take returns a value that is too large for a pipelined get", () =>
  withTitan(async ({ client }) => {
    const job = { key: "job", value: "x".repeat(900_000) };
    await client.put(job.key, job.value);
    const arrived = await untilSent(client, "pipelined");
    expect(await client.take(HOLD)).toMatchObject([job]);
    expect(arrived()).toEqual(["pipelined"]);
  }));

test("a take fails with the advice to upgrade a node that does not know it", () =>
  withTitan(async ({ client }) => {
    await client.putMany(JOBS);
    const arrived = await untilSent(client, "pipelined");
    vi.spyOn(Calls.prototype, "start").mockImplementation(function (this: Calls, ...call) {
      if (call[0] !== "take" || wayOf(call[1].given) === "unary") return start.apply(this, call);
      call[2].fail(this.describe(invalidField("call", "must be set")));
    });
    await expect(consume(client)).rejects.toMatchObject({
      code: "CLIENT_UNIMPLEMENTED",
      outcome: "not-applied",
      message: expect.stringContaining("upgrade the node"),
    });
    expect(arrived()).toEqual(["pipelined"]);
  }));

test.each(["aborted", "timed out"])(
  "a pipelined take that has %s removes nothing, although the node runs it later",
  (end) =>
    withTitan(async ({ client }) => {
      await client.putMany(JOBS);
      const arrived = await untilSent(client, "pipelined");
      const stop = new AbortController();
      let runLater: (() => Promise<unknown>) | undefined;
      vi.spyOn(Router.prototype, "take").mockImplementationOnce(function (this: Router, ...call) {
        if (end === "aborted") stop.abort();
        return new Promise((resolve) => {
          runLater = () => take.apply(this, call).then(resolve);
        });
      });
      const limits = end === "aborted" ? { signal: stop.signal } : { timeoutMs: 1_000 };
      await expect(client.take({ ...HOLD, ...limits })).rejects.toMatchObject({
        outcome: "unknown",
      });
      await vi.waitUntil(() => runLater, 20_000).then((later) => later());
      expect(arrived()).toEqual(["pipelined"]);
      expect(await client.count({ prefix: "job" })).toBe(JOBS.length);
    }),
);

describe.each(WAYS)("a %s take", (way) => {
  const options = { pipelining: way === "pipelined", timeoutMs: 60_000 };

  /** Connects through a proxy, which breaks the connection once the next take has been applied. */
  async function losingAnswer(address: string, exactlyOnce: boolean) {
    const proxy = await TcpProxy.listen({ target: address });
    const endpoints = [proxy.address];
    const client = new TitanClient({ ...options, endpoints, discovery: false, exactlyOnce });
    onTestFinished(() => client.close().then(() => proxy.close()));
    await client.putMany(JOBS);
    const arrived = await untilSent(client, way);
    vi.spyOn(Router.prototype, "take").mockImplementationOnce(function (this: Router, ...call) {
      return take.apply(this, call).finally(() => proxy.sever());
    });
    return { client, arrived };
  }

  test("of unknown outcome loses no entry", () =>
    withTitan(async ({ address }) => {
      const { client, arrived } = await losingAnswer(address, false);
      await expect(client.take({ ...HOLD, holdMs: 200 })).rejects.toMatchObject({
        outcome: "unknown",
      });
      expect(arrived()).toEqual([way]);
      const taken: string[] = [];
      while (taken.length < JOBS.length) taken.push(...keysOf(await consume(client)));
      expect(taken.sort()).toEqual(keysOf(JOBS));
    }));

  test("is repeated with exactlyOnce, and returns the entries of its first try", () =>
    withTitan(async ({ address }) => {
      const { client, arrived } = await losingAnswer(address, true);
      expect(keysOf(await consume(client))).toEqual(["job1"]);
      expect(arrived()).toEqual([way, expect.any(String)]);
      expect(keysOf(await client.take(HOLD))).toEqual(["job2"]);
    }));

  test("passes interceptors, and is counted in the metrics", async () => {
    await using cluster = await TestCluster.start({ nodes: 1, shards: 1, httpAddr: "127.0.0.1:0" });
    const methods: string[] = [];
    const interceptors: Interceptor[] = [(call, next) => (methods.push(call.method), next())];
    const endpoints = [cluster.endpoint("n1")];
    await using client = new TitanClient({ ...options, endpoints, interceptors });
    const counted = async (): Promise<number> => {
      const response = await fetch(`http://${cluster.node("n1").httpAddress}/metrics`);
      const line = /^titan_calls_total\{method="take",code="OK"\} (\d+)/m;
      return Number(line.exec(await response.text())?.[1]);
    };
    const served = vi.spyOn(Router.prototype, "take").mock;
    const arrived = await untilSent(client, way);
    methods.length = 0;
    await client.take(HOLD);
    expect([methods, arrived()]).toEqual([["take"], [way]]);
    const succeeded = served.settledResults.filter(({ type }) => type === "fulfilled");
    await expect.poll(counted, { timeout: 20_000 }).toBe(succeeded.length);
  });

  test("is denied without the permission to write, and the denial is audited", async () => {
    const { logger, lines } = recordedLog();
    await using cluster = await TestCluster.start({ nodes: 1, shards: 1, logger });
    const endpoints = [cluster.endpoint("n1")];
    await using open = new TitanClient({ ...options, endpoints });
    await open.putMany(JOBS);
    await open.access.createUser("owner", { roles: ["admin"] });
    await open.access.grantRole("monitor", [
      { keyspace: "default", prefix: "job", permission: "read" },
    ]);
    await open.access.createUser("monitor", { roles: ["monitor"] });
    const connect = async (user: string) =>
      new TitanClient({
        ...options,
        endpoints,
        token: (await open.access.createToken(user)).token,
      });
    await using owner = await connect("owner");
    await using monitor = await connect("monitor");
    const arrived = await untilSent(monitor, way);
    await owner.access.setMode("on");
    await expect(monitor.take(HOLD)).rejects.toMatchObject({
      reason: "PERMISSION_DENIED",
      outcome: "not-applied",
    });
    expect(arrived()).toEqual([way]);
    expect(lines.filter(({ audit }) => audit === "denied")).toMatchObject([
      { method: "take", user: "monitor" },
    ]);
    expect(keysOf(await owner.take(HOLD))).toEqual(["job1"]);
  });

  test("is refused by a standby", () =>
    withTitan(
      async ({ connect }) => {
        const client = connect(options);
        await client.status();
        const arrived = await untilSent(client, way);
        await expect(client.take(HOLD)).rejects.toMatchObject({
          reason: "CLUSTER_STATE",
          message: expect.stringContaining("standby"),
          outcome: "not-applied",
        });
        expect(arrived()).toEqual([way]);
      },
      { standby: true },
    ));
});
