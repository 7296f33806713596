import { ManualClock } from "@titan/bitcask/testing";
import { expect, test, vi } from "vitest";
import { ClusterClock } from "../../model/time/cluster-clock.js";
import { encodeReport } from "./node-report.js";
import { NodeReports, type NodeReportsDeps } from "./node-reports.js";
import { NODE_STATUS } from "./report-calls.js";

const HOUR = 3_600_000;

const reportAt = (nowMs: number, epoch: number) =>
  encodeReport({
    version: "1.0.0",
    wallMs: 0,
    featureLevel: 1,
    epoch,
    hasAskerLeft: false,
    time: { nowMs, isAgreed: true },
    silent: new Map(),
    shards: [],
    balancer: "",
    divergent: [],
    fullKeyspaces: [],
    troubles: [],
    isFit: true,
  });

test("a node that was suspended does not conclude that its peers' clocks are ahead", async () => {
  const clock = new ManualClock();
  let sleptMs = 0;
  const upMs = (): number => clock.monotonicMs() + sleptMs;
  const clusterClock = new ClusterClock({
    clock,
    machine: { bootId: "boot", awakeMs: () => clock.monotonicMs(), uptimeMs: upMs },
    kept: { clusterMs: HOUR, wallMs: 0, bootId: "boot", awakeMs: upMs(), uptimeMs: upMs() },
    keep: () => undefined,
  });
  const startedMs = upMs();
  const timeMs = (): number => HOUR + upMs() - startedMs;
  const answer = () => reportAt(timeMs(), 1);
  const reports = new NodeReports({
    self: 1,
    clock,
    clusterClock,
    map: { current: { nodes: [] } },
    wallClocks: { take: () => undefined },
    calls: { serve: () => undefined, call: async () => NODE_STATUS.answer.decode(answer()) },
  } as unknown as NodeReportsDeps);

  sleptMs = 60_000;
  for (const peer of [2, 3]) expect(await reports.ask(peer, "clock")).toBeDefined();
  clusterClock.agree(new Set([2, 3]));
  expect(clusterClock.nowMs()).toBe(timeMs());
});

test.each([
  [2, true],
  [1, false],
])(
  "with one peer unresponsive and the other at map epoch %i, the node looks for a newer cluster map: %s",
  async (epoch, looks) => {
    const clock = new ManualClock();
    const onSilence = vi.fn();
    const call = async (peer: number) =>
      NODE_STATUS.answer.decode(peer === 2 ? reportAt(0, epoch) : new Uint8Array(0));
    const reports = new NodeReports({
      self: 1,
      clock,
      onSilence,
      detector: { silences: () => new Map() },
      map: { current: { epoch: 1, nodes: [1, 2, 3].map((number) => ({ number })) } },
      clusterClock: {
        isAgreed: true,
        noticeSleep() {},
        steadyMs: () => 0,
        observe() {},
        agree() {},
      },
      wallClocks: { take() {}, keepOnly() {} },
      calls: { serve() {}, call },
    } as unknown as NodeReportsDeps);
    reports.start();
    for (let round = 0; round < 3; round++) {
      clock.advance(10_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(onSilence.mock.calls.length > 0).toBe(looks);
    reports.stop();
  },
);
