import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { FAN_OUT, restPolicy } from "./large-cluster.js";
import { NodeReports, type NodeReportsDeps } from "./node-reports.js";

const NODES = 30;

function mapOf(count: number): ClusterMap {
  const nodes = Array.from({ length: count }, (_, at) => ({ number: at + 1, state: "active" }));
  return { epoch: 1, nodes, shards: [{ replicas: [1, 2] }] } as unknown as ClusterMap;
}

/** Nodes 1 and 2 run, and node 3 answers for all the others. */
function startReports() {
  const clock = new ManualClock();
  const map = { current: mapOf(NODES) };
  const handlers = new Map<number, (request: object, scope: object, from: number) => unknown>();
  const asked: number[] = [];
  const second = { isFull: false };
  const create = (self: number) =>
    new NodeReports({
      self,
      clock,
      map,
      detector: { silences: () => new Map() },
      isMemoryFull: () => self === 2 && second.isFull,
      clusterClock: {
        isAgreed: true,
        nowMs: () => 0,
        steadyMs: () => 0,
        noticeSleep() {},
        observe() {},
        agree() {},
      },
      wallClocks: { take() {}, keepOnly() {} },
      calls: {
        serve: (_: string, handler: never) => handlers.set(self, handler),
        call: (to: number, _: unknown, request: object) => {
          if (self === 1) asked.push(to);
          return (handlers.get(to) ?? handlers.get(3))?.(request, {}, self);
        },
      },
    } as unknown as NodeReportsDeps);
  const [first, other] = [create(1), create(2), create(3)];
  first.start();
  other.start();
  const pass = async (seconds: number): Promise<number[]> => {
    for (let count = 0; count < seconds; count++) {
      clock.advance(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    return asked.splice(0);
  };
  return { first, second, pass };
}

test("a node of a large cluster polls a few peers per round, in rotation", async () => {
  const { pass } = startReports();
  await pass(6);
  expect(await pass(10)).toHaveLength(FAN_OUT);
  expect(new Set(await pass(40)).size).toBe(NODES - 1);
});

test("a node learns of a peer's full memory within a second, without polling", async () => {
  const { first, second, pass } = startReports();
  await pass(6);
  expect(first.hasFullPeer(0)).toBe(false);
  second.isFull = true;
  expect((await pass(1)).filter((peer) => peer !== 2)).toEqual([]);
  expect(first.hasFullPeer(0)).toBe(true);
  second.isFull = false;
  await pass(1);
  expect(first.hasFullPeer(0)).toBe(false);
});

test("keep-alives slow down only on unused connections of a large cluster", () => {
  const map = { current: mapOf(NODES) };
  const restMs = restPolicy({ map, groups: () => [{ leader: 2 }], isAwaiting: (to) => to === 3 });
  const rests = (purpose: "frames" | "stream") => [2, 3, 4].map((to) => restMs(to, purpose) > 0);
  expect(rests("frames")).toEqual([false, true, true]);
  expect(rests("stream")).toEqual([true, false, true]);
  map.current = mapOf(FAN_OUT + 1);
  expect(rests("frames")).toEqual([false, false, false]);
});
