import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { encodeReport } from "./node-report.js";
import { NodeReports, type NodeReportsDeps } from "./node-reports.js";
import { ClusterClock } from "./time/cluster-clock.js";

const HOUR = 3_600_000;

test("a node that has slept does not take its peers' times to be ahead by that", async () => {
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
  const answer = () =>
    encodeReport({
      version: "1.0.0",
      wallMs: 0,
      featureLevel: 1,
      epoch: 1,
      hasAskerLeft: false,
      time: { nowMs: timeMs(), isAgreed: true },
      silent: new Map(),
      shards: [],
      balancer: "",
      divergent: [],
      fullKeyspaces: [],
      troubles: [],
      isFit: true,
    });
  const reports = new NodeReports({
    self: 1,
    clock,
    clusterClock,
    wallClocks: { take: () => undefined },
    calls: { serve: () => undefined, call: async () => answer() },
  } as unknown as NodeReportsDeps);

  sleptMs = 60_000;
  for (const peer of [2, 3]) expect(await reports.ask(peer, "clock")).toBeDefined();
  clusterClock.agree(new Set([2, 3]));
  expect(clusterClock.nowMs()).toBe(timeMs());
});
