import { VirtualClock } from "@titan/raft/testing";
import { expect, test } from "vitest";
import { CallMonitor, SlowLog } from "../../src/calls/rpc/call-monitor.js";
import { ALL_SHARDS } from "../../src/model/call-trace.js";
import { KvError } from "../../src/model/kv/kv-error.js";
import { groupOfShard } from "../../src/model/map/cluster-map.js";
import { recordedLog } from "./support/recorded-log.js";

function setUp() {
  const clock = new VirtualClock();
  const { logger, lines } = recordedLog();
  const slowLog = new SlowLog(100, clock, logger);
  const monitor = new CallMonitor({ clock, slowLog, count: undefined, spans: undefined });
  return { clock, lines, monitor, slowLog };
}

test("the slow log breaks down where a slow write spent its time", () => {
  const { clock, lines, monitor } = setUp();
  const call = monitor.begin("put", "unary", undefined);
  const forwarded = call.begin("peer.call", 2);
  clock.advance(5);
  forwarded.end(new KvError({ code: "NOT_LEADER", message: "" }));
  clock.advance(20);
  const proposed = call.begin("raft.propose", 7);
  clock.advance(100);
  monitor.observer().onWrite?.({ updates: 1, bytes: 1, isSynced: true, ms: 60 });
  monitor.observer().onCommands?.(groupOfShard(7), 1, 10);
  proposed.end();
  call.end();
  expect(lines).toMatchObject([{ method: "put", code: "OK", shard: 7, peer: 2, totalMs: 125 }]);
  expect(lines).toMatchObject([
    { routingMs: 20, peerMs: 5, raftMs: 90, logWriteMs: 60, storeMs: 10 },
  ]);
});

test("the slow log charges an early read to the store, and not to Raft", () => {
  const { clock, lines, monitor } = setUp();
  const call = monitor.begin("get", "unary", undefined);
  const barrier = call.begin("raft.read", 7);
  const early = call.begin("store.early", ALL_SHARDS);
  clock.advance(100);
  early.end();
  clock.advance(5);
  barrier.end();
  call.end();
  expect(lines).toMatchObject([{ shard: 7, totalMs: 105, routingMs: 0, raftMs: 5, storeMs: 100 }]);
});

test("the slow log ignores fast calls, and streams that are waiting for their client", () => {
  const { clock, lines, monitor } = setUp();
  const scan = monitor.begin("scan", "scan", undefined);
  const get = monitor.begin("get", "unary", undefined);
  clock.advance(99);
  get.end();
  clock.advance(60_000);
  scan.end();
  expect(lines).toEqual([]);
});

test("the slow log writes at most ten lines a second, plus one that counts the omitted calls", () => {
  const { clock, lines, slowLog } = setUp();
  for (let count = 0; count < 500; count += 1) slowLog.add({});
  clock.advance(1_000);
  slowLog.add({});
  expect(lines.slice(10)).toMatchObject([{ omitted: 490 }, { message: "slow call" }]);
  expect(slowLog.total).toBe(501);
});
