/** How the fetch client learns the cluster's time, by which it names its sessions. */
import { ManualClock } from "@titan/platform/testing";
import { GetClusterMapResponse, PutRequest } from "@titan/proto";
import { afterEach, expect, test, vi } from "vitest";
import { STAMP_BYTES } from "../../src/call/named-sessions.js";
import { toFrame } from "../../src/fetch/frames.js";
import { TitanClient } from "../../src/fetch/index.js";

const OK = toFrame(Buffer.from("grpc-status:0\r\n")).fill(0x80, 0, 1);
const CLUSTER_MS = 2_000_000_000_000;
const TIME = "GetClusterMap";

afterEach(() => void vi.unstubAllGlobals());

/** `cluster.intercept` may answer in place of the cluster, whose time has nothing to do with the client's. */
function start() {
  const clock = new ManualClock();
  const cluster = {
    headers: { "titan-cluster-id": "primary" } as Record<string, string>,
    methods: [] as string[],
    /** How far the stamp of each put is from the cluster's time. */
    errorsMs: [] as number[],
    intercept: (_method: string): Response | Promise<Response> | undefined => undefined,
  };
  const fetch = async (to: string, { body }: RequestInit): Promise<Response> => {
    const method = to.split("/").at(-1)!;
    const clusterTimeMs = CLUSTER_MS + clock.monotonicMs();
    cluster.methods.push(method);
    if (method === "Put") {
      const { sessionId } = PutRequest.decode((body as Uint8Array).subarray(5)).writeId!;
      cluster.errorsMs.push(Buffer.from(sessionId).readUIntBE(0, STAMP_BYTES) - clusterTimeMs);
    }
    const map = GetClusterMapResponse.create({
      site: { runs: [], uptimeMs: 0, wallMs: 1, nextKeyspaceId: 1, clusterTimeMs },
    });
    const message = method === TIME ? GetClusterMapResponse.encode(map).finish() : Buffer.of();
    const headers = { "content-type": "application/grpc-web+proto", ...cluster.headers };
    return (
      cluster.intercept(method) ?? new Response(Buffer.concat([toFrame(message), OK]), { headers })
    );
  };
  const random = { nextInt: () => 0 };
  const client = new TitanClient({ url: "https://kv.example.com", fetch }, { clock, random });
  return { clock, cluster, client };
}

const nextIteration = () => new Promise(setImmediate);

test("the first writes share one question, and closing sends nothing", async () => {
  const { cluster, client } = start();
  await Promise.all([client.put("a", ""), client.put("b", "")]);
  await client.put("c", "");
  await client.close();
  expect(cluster.methods).toEqual([TIME, "Put", "Put", "Put"]);
  expect(cluster.errorsMs).toEqual([0, 0, 0]);
});

test.each<[string, (clock: ManualClock) => void, string[]]>([
  ["four minutes", (clock) => clock.advance(240_000), ["Put"]],
  ["five minutes", (clock) => clock.advance(300_000), [TIME, "Put"]],
  ["the clock is set ahead", (clock) => clock.jumpWall(90_000), [TIME, "Put"]],
  ["the clock is set back", (clock) => clock.jumpWall(-3_600_000), [TIME, "Put"]],
])("a write has the cluster's time after %s", async (_, pass, methods) => {
  const { clock, cluster, client } = start();
  await client.put("k", "");
  pass(clock);
  await client.put("k", "");
  expect([cluster.methods.slice(2), cluster.errorsMs]).toEqual([methods, [0, 0]]);
});

test("a client that has met the promoted standby asks for its time", async () => {
  const { cluster, client } = start();
  await client.put("k", "");
  cluster.headers = { "titan-cluster-id": "standby", "titan-promoted-from": "primary" };
  await client.get("k");
  await client.put("k", "");
  expect(cluster.methods.slice(2)).toEqual(["Get", TIME, "Put"]);
});

test("a write asks by itself if the one that it waits for is aborted", async () => {
  const { cluster, client } = start();
  cluster.intercept = () => (cluster.methods.length === 1 ? new Promise(() => {}) : undefined);
  const stop = new AbortController();
  const calls = [client.put("a", "", { signal: stop.signal }), client.put("b", "")];
  await nextIteration();
  stop.abort();
  expect(await Promise.allSettled(calls)).toMatchObject([
    { reason: { code: "CLIENT_ABORTED", outcome: "not-applied" } },
    { status: "fulfilled" },
  ]);
  expect(cluster.methods).toEqual([TIME, TIME, "Put"]);
});

test("only one of many writes asks in place of one that is aborted", async () => {
  const { cluster, client } = start();
  cluster.intercept = () => (cluster.methods.length === 1 ? new Promise(() => {}) : undefined);
  const stop = new AbortController();
  const first = client.put("a", "", { signal: stop.signal }).catch(() => undefined);
  const others = ["b", "c", "d"].map((key) => client.put(key, ""));
  await nextIteration();
  stop.abort();
  await Promise.all([first, ...others]);
  expect(cluster.methods).toEqual([TIME, TIME, "Put", "Put", "Put"]);
});

test("in an outage, many writes send no more questions than one, and share its failure", async () => {
  const failAll = async (keys: string[]): Promise<string[]> => {
    const { clock, cluster, client } = start();
    cluster.intercept = () => new Response("", { status: 503 });
    const results = Promise.allSettled(keys.map((key) => client.put(key, "")));
    for (let step = 0; step < 400; step += 1) await nextIteration().then(() => clock.advance(100));
    const reason = { code: "CLIENT_UNAVAILABLE", outcome: "not-applied" };
    expect(await results).toMatchObject(keys.map(() => ({ reason })));
    return cluster.methods;
  };
  expect(await failAll(["a", "b", "c"])).toEqual(await failAll(["a"]));
});

test("in a Worker, writes share a question too, but outlast a request that has vanished", async () => {
  vi.stubGlobal("WebSocketPair", {});
  const { clock, cluster, client } = start();
  const pass = async (ms: number): Promise<void> => {
    for (let step = 0; step < ms / 10; step += 1)
      await nextIteration().then(() => clock.advance(10));
  };
  await Promise.all([client.put("a", ""), client.put("b", ""), pass(200)]);
  expect(cluster.methods).toEqual([TIME, "Put", "Put"]);

  clock.advance(300_000);
  cluster.intercept = () => (cluster.methods.length === 4 ? new Promise(() => {}) : undefined);
  // The timers of a request that has ended never fire.
  const timers = vi.spyOn(clock, "schedule").mockReturnValue(() => {});
  void client.put("vanishes", "");
  await nextIteration();
  timers.mockRestore();
  await Promise.all([client.put("c", ""), pass(1_200)]);
  expect(cluster.methods.filter((method) => method === "Put")).toHaveLength(3);
});

test("behind a gateway that withholds the time, a write is resent only once its cluster is known", async () => {
  const { cluster, client } = start();
  const lost = new Set([1, 3]);
  cluster.intercept = (method) => {
    if (method === TIME) return new Response("refused", { status: 403 });
    return lost.has(cluster.errorsMs.length) ? new Response("", { status: 502 }) : undefined;
  };
  await expect(client.put("k", "")).rejects.toMatchObject({ outcome: "unknown" });
  expect(cluster.errorsMs).toHaveLength(1);
  await client.put("k", "");
  await client.put("k", "");
  expect(cluster.errorsMs).toHaveLength(4);
});
