import { Registry } from "@prometheus-io/client";
import { CommitRequest, GetManyRequest, ReadSnapshotRequest, ScanRequest } from "@titan/proto";
import { VirtualClock } from "@titan/raft/testing";
import { expect, test, vi } from "vitest";
import { CallMonitor, SlowLog } from "../../src/calls/rpc/call-monitor.js";
import { collectionCandidates } from "../../src/calls/rpc/request-collections.js";
import { contentionMetrics } from "../../src/monitoring/contention-metrics.js";
import { Contention } from "../../src/routing/contention.js";
import { bytes } from "../support/routed-shard.js";
import { recordedLog } from "./support/recorded-log.js";

function setUp() {
  const clock = new VirtualClock();
  const { logger, lines } = recordedLog();
  const slowLog = new SlowLog(100, clock, logger);
  const monitor = new CallMonitor({ clock, slowLog, count: undefined, spans: undefined });
  return { clock, lines, monitor, slowLog, contention: new Contention(clock, () => 3) };
}

test("a hot key is detected among many others with bounded memory, and is reported for a minute", () => {
  const { clock, contention } = setUp();
  const onHot = vi.fn();
  contention.onHot = onHot;
  for (let n = 0; n < 2_000; n += 1) {
    contention.countConflict(1, [bytes(`stock#r#s:a${n}`), bytes(`stock#r#s:b${n}`)]);
    if (n % 10 === 0) contention.countWait(1, bytes("stock#r#s:hot"));
  }
  expect(contention.recent("keys").length).toBeLessThanOrEqual(128);
  expect(contention.recent("keys")[0]).toMatchObject({ key: "stock#r#s:hot", waits: 200 });
  expect(contention.recent("collections")).toEqual([
    { shard: 3, keyspace: 1, candidate: "stock", conflicts: 2_000, waits: 200 },
  ]);
  expect(onHot).toHaveBeenCalledOnce();
  clock.advance(60_000);
  expect(contention.recent("keys")).toEqual([]);
});

test("metric labels have no hash tags, and stay bounded over many scrapes", async () => {
  const registry = new Registry();
  const sample = contentionMetrics(registry);
  const labels = new Set<string | undefined>();
  for (let n = 0; n < 100; n += 1) {
    const collection = `{alice}c${n}`;
    sample(
      [{ shard: 0, keyspace: "app", collection, conflicts: 1, waits: 0, key: bytes("") }],
      false,
    );
    labels.add(/collection="(.*?)"/.exec(await registry.metrics())?.[1]);
  }
  expect([...labels].slice(63)).toEqual(["{*}c63", "(other)"]);
});

test("page reads, scans, snapshot reads and commits are attributed to their collection", () => {
  const key = bytes("{shop}bücher#r#s:1");
  const requests = [
    GetManyRequest.fromPartial({ scan: { range: { start: bytes("{shop}bücher#i#a.1") } } }),
    ScanRequest.fromPartial({ range: { prefix: bytes("{shop}bücher#r") } }),
    ReadSnapshotRequest.fromPartial({ keys: [key, bytes("user#12"), bytes("a\n#r#s:1")] }),
    CommitRequest.fromPartial({ operations: [{ operation: { $case: "put", value: { key } } }] }),
  ];
  for (const request of requests) expect(collectionCandidates(request)).toEqual(["{shop}bücher"]);
});

test("the slow log names only confirmed collections", async () => {
  const { slowLog, lines } = setUp();
  slowLog.names = { confirm: async (_keyspace, name) => name === "stock" };
  slowLog.add({ keyspace: "app" }, { keys: [bytes("secret#r#s:1"), bytes("stock#r#s:1")] });
  await new Promise(setImmediate);
  expect(lines).toMatchObject([{ collection: "stock" }]);
});

test("a read's wait for a lock does not count as time in the store", () => {
  const { clock, lines, monitor } = setUp();
  const call = monitor.begin("get", "unary", undefined);
  const read = call.begin("store.read", 1);
  const wait = call.begin("key.wait", 1);
  clock.advance(100);
  wait.end();
  clock.advance(5);
  read.end();
  call.end();
  expect(lines).toMatchObject([{ waitMs: 100, storeMs: 5, routingMs: 0 }]);
});

test("a request cannot forge a line of the slow log with its keyspace", () => {
  const { clock, lines, monitor } = setUp();
  const call = monitor.begin("get", "unary", undefined);
  call.keyspace = "app\nforged";
  clock.advance(100);
  call.end();
  expect(lines).toMatchObject([{ keyspace: "(invalid)" }]);
});
