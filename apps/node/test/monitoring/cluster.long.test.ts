import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SpanStatusCode, trace } from "@opentelemetry/api";
import {
  AlwaysOffSampler,
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import { TitanClient } from "@titan/client";
import { openTelemetry } from "@titan/client/opentelemetry";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { needPromtool, promtool } from "./support/deployed.js";
import { recordedLog } from "./support/recorded-log.js";

const LONG_TIMEOUT = { timeout: 30_000 };
const exporter = new InMemorySpanExporter();
const { logger, lines } = recordedLog();
let cluster: TestCluster;
let follower: string;

beforeAll(async () => {
  const spanProcessors = [new SimpleSpanProcessor({ exporter })];
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors }));
  cluster = await TestCluster.start({
    shards: 1,
    httpAddr: "127.0.0.1:0",
    tracing: true,
    slowCallThreshold: 1,
    maxConcurrentRequests: 16,
    logLevel: "info",
    logger,
  });
  await cluster.settled();
}, 60_000);

beforeEach(async () => {
  const leader = await cluster.leaderOf(0);
  follower = cluster.nodes.find((id) => id !== leader) ?? "";
  exporter.reset();
});

afterAll(async () => {
  await cluster.shutdown();
  trace.disable();
});

const get = (path: string) => fetch(`http://${cluster.node(follower).httpAddress}${path}`);
const scrape = async () => (await get("/metrics")).text();
const viaFollower = () => ({ endpoints: [cluster.endpoint(follower)], discovery: false });

/** For each span, the names from its root down to it. */
function paths(): string[] {
  const spans = new Map(exporter.getFinishedSpans().map((one) => [one.spanContext().spanId, one]));
  const pathOf = (id = ""): string[] => {
    const span = spans.get(id);
    return span === undefined ? [] : [...pathOf(span.parentSpanContext?.spanId), span.name];
  };
  return [...spans.keys()].map((id) => pathOf(id).join(" > "));
}

test.each([true, false])(
  "a trace leads from the SDK to the store (pipelining: %s)",
  async (pipelining) => {
    const interceptors = [openTelemetry()];
    await using client = new TitanClient({ ...viaFollower(), pipelining, interceptors });
    await Promise.all([client.put("secret-1", "secret"), client.put("secret-2", "secret")]);
    await Promise.all([client.get("secret-1"), client.get("secret-2")]);
    for await (const key of client.keys()) expect(key).toContain("secret");
    const count = (pattern: RegExp) => paths().filter((path) => pattern.test(path)).length;
    expect(
      count(/^put > titan.put > peer.call > titan.peer.propose > raft.propose > store.apply$/),
    ).toBe(2);
    expect(count(/^get > titan.get > .*store.read$/)).toBe(2);
    await expect.poll(() => count(/^scan > titan.scan > .*store.read$/), LONG_TIMEOUT).toBe(1);
    const attributes = exporter.getFinishedSpans().map((span) => span.attributes);
    expect(JSON.stringify([attributes, lines, await scrape()])).not.toContain("secret-");
  },
);

test("no node records a trace span for a call that the client did not sample", async () => {
  const tracer = new TracerProvider({ sampler: new AlwaysOffSampler() }).getTracer("app");
  await using client = new TitanClient({
    ...viaFollower(),
    interceptors: [openTelemetry({ tracer })],
  });
  await client.put("k", "v");
  expect(paths().filter((path) => /put|^titan.peer/.test(path))).toEqual([]);
});

test("metrics count calls by method and status code, and report the number of open watches", async () => {
  const client = cluster.client(follower);
  await client.put("text", "no number");
  await client.increment("number");
  await expect(client.increment("text")).rejects.toMatchObject({ reason: "NOT_A_COUNTER" });
  const watch = client.watch({ key: "text" })[Symbol.asyncIterator]();
  const first = watch.next();
  await expect.poll(scrape, LONG_TIMEOUT).toContain("\ntitan_watches 1\n");
  await client.close();
  await first.catch(() => undefined);
  await expect.poll(scrape, LONG_TIMEOUT).toContain("\ntitan_watches 0\n");
  const page = await scrape();
  expect(page).toContain('titan_calls_total{method="increment",code="OK"} 1\n');
  expect(page).toContain('titan_calls_total{method="increment",code="NOT_A_COUNTER"} 1\n');
  expect(page).toContain('titan_calls_total{method="watch",code="CANCELLED"} 1\n');
  expect(page).toContain('titan_call_duration_seconds_count{method="increment"} 2\n');
  expect(page).toMatch(/^titan_log_write_duration_seconds_count [1-9]/m);
  expect(page).toMatch(/^titan_disk_free_bytes [1-9]/m);
});

test("a watch's trace starts in the SDK, and closing the watch is not recorded as an error", async () => {
  await using client = new TitanClient({ ...viaFollower(), interceptors: [openTelemetry()] });
  await using watch = client.watch({ key: "watched" });
  await watch.next();
  await watch.return?.();
  await expect.poll(paths, LONG_TIMEOUT).toContain("watch > titan.watch");
  const spans = exporter.getFinishedSpans().filter(({ name }) => name.endsWith("watch"));
  expect(spans.map(({ status }) => status.code)).not.toContain(SpanStatusCode.ERROR);
});

test("a failed scan records the error in its trace span", async () => {
  await using client = new TitanClient({ ...viaFollower(), interceptors: [openTelemetry()] });
  await expect(client.keyspace("missing").keys().next()).rejects.toThrow("missing");
  const span = exporter.getFinishedSpans().find(({ name }) => name === "scan missing");
  expect(span?.status.code).toBe(SpanStatusCode.ERROR);
});

test("metrics report a quota's limit and its current usage", async () => {
  const client = cluster.client(follower);
  await client.admin.createKeyspace("app");
  await client.quotas.set("app", { maxKeys: 5 });
  await client.keyspace("app").put("k", "v");
  await expect.poll(scrape, LONG_TIMEOUT).toContain('titan_keyspace_used_keys{keyspace="app"} 1\n');
  expect((await scrape()).match(/^titan_keyspace_quota.*/gm)).toEqual([
    'titan_keyspace_quota_keys{keyspace="app"} 5',
  ]);
});

test.each([
  [false, "#"],
  [true, "tenant"],
])("with access control and metricsNames %s, a keyspace is %s…", async (metricsNames, label) => {
  const directory = await mkdtemp(join(tmpdir(), "titan-metrics-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const [token, rootTokenFile] = ["t".repeat(64), join(directory, "root")];
  await writeFile(rootTokenFile, token);
  const settings = { nodes: 1, httpAddr: "127.0.0.1:0", rootTokenFile, metricsNames };
  const secured = await TestCluster.start(settings);
  onTestFinished(() => secured.shutdown());
  await using client = new TitanClient({ endpoints: [secured.endpoint("n1")], token });
  await client.admin.createKeyspace("tenant");
  await client.quotas.set("tenant", { maxKeys: 5 });
  const page = async () => (await fetch(`http://${secured.node("n1").httpAddress}/metrics`)).text();
  await expect.poll(page, LONG_TIMEOUT).toContain(`titan_keyspace_quota_keys{keyspace="${label}`);
  expect((await page()).includes("tenant")).toBe(metricsNames);
});

test("metrics scrapes and health probes are answered while the node rejects client calls", async () => {
  await using client = new TitanClient({ ...viaFollower(), retry: { maxAttempts: 1 } });
  const load = Promise.allSettled(Array.from({ length: 500 }, (_, at) => client.put(`${at}`, "v")));
  const asked = Array.from({ length: 60 }, (_, at) => get(at % 2 === 0 ? "/metrics" : "/livez"));
  expect(new Set((await Promise.all(asked)).map(({ status }) => status))).toEqual(new Set([200]));
  await load;
  await expect.poll(scrape, LONG_TIMEOUT).toMatch(/refused_total\{code="OVERLOADED"\} [1-9]/);
  await expect.poll(scrape, LONG_TIMEOUT).toContain("\ntitan_calls_in_flight 0\n");
  expect(lines).toContainEqual(expect.objectContaining({ component: "slow", method: "put" }));
});

test("the metrics follow the conventions of Prometheus", async ({ skip }) => {
  needPromtool(skip);
  expect(await promtool(["check", "metrics"], await scrape())).toBe("");
});

test("log levels change at run time, on one node or on all", async () => {
  const { logs, admin } = cluster.client(follower);
  const raftLevels = async () => (await logs.levels()).map(({ levels }) => levels["raft"]);
  const debugging = () =>
    new Set(lines.filter(({ level }) => level === "debug").map(({ component }) => component));
  expect(debugging()).toEqual(new Set());
  await logs.setLevel("debug", { component: "raft" });
  await admin.transferLeader(0, follower);
  await expect.poll(debugging, LONG_TIMEOUT).toEqual(new Set(["raft"]));
  await logs.setLevel("default", { nodeId: cluster.nodes[2] });
  expect(await raftLevels()).toEqual(["debug", "debug", "info"]);
  await expect(logs.setLevel("info", { component: "rafd" })).rejects.toThrow("one of node, ");
  expect((await logs.setLevel("silent"))[0]?.levels).toMatchObject({
    raft: "silent",
    audit: "info",
  });
  await expect(logs.levels({ nodeId: "nobody" })).rejects.toMatchObject({ reason: "NODE_UNKNOWN" });
});

test("a node without a majority passes liveness, fails readiness, and still serves diagnostics", async () => {
  await expect.poll(async () => (await get("/readyz")).status, LONG_TIMEOUT).toBe(200);
  for (const id of cluster.nodes) if (id !== follower) await cluster.crash(id);
  await expect.poll(async () => (await get("/readyz")).status, LONG_TIMEOUT).toBe(503);
  expect((await get("/livez")).status).toBe(200);
  await expect.poll(scrape, LONG_TIMEOUT).toContain('titan_shard_has_leader{shard="0"} 0');
  const nodes = await cluster.client(follower).logs.setLevel("warn");
  expect(nodes.map(({ failure }) => failure === undefined)).toEqual(
    cluster.nodes.map((id) => id === follower),
  );
});
