import { expect, test } from "vitest";
import type { ClusterParts } from "./cluster.js";
import { requireFeatureLevel, whileBootstrapping } from "./raise-feature-level.js";

test.each([
  [700, 700],
  [Infinity, 10_000],
])(
  "if the feature level can rise after %d ms, an initial member retries for %d ms",
  async (possibleMs, triedMs) => {
    let nowMs = 0;
    const schedule = (delayMs: number, callback: () => void) => {
      nowMs += delayMs;
      callback();
      return () => undefined;
    };
    const map = { current: { epoch: 1 } };
    const raise = async () => void (nowMs >= possibleMs && map.current.epoch++);
    await whileBootstrapping(raise, map, { monotonicMs: () => nowMs, wallMs: () => 0, schedule })();
    expect(nowMs).toBe(triedMs);
  },
);

test.each([
  [1, 1_500, "fulfilled", 1_500],
  [1, Infinity, "rejected", 3_000],
  [2, 1_500, "rejected", 0],
])(
  "at epoch %i, with a peer that connects after %d ms, requireFeatureLevel is %s after %d ms",
  async (epoch, connectsMs, status, waitedMs) => {
    let nowMs = 0;
    const schedule = (delayMs: number, callback: () => void) => {
      nowMs += delayMs;
      callback();
      return () => undefined;
    };
    const current = { epoch, featureLevel: 0, nodes: [{ number: 2 }] };
    const isReachable = () => nowMs >= connectsMs;
    const cluster = {
      map: { current },
      calls: { isReachable },
      clock: { monotonicMs: () => nowMs, schedule },
      reports: { all: () => new Map(isReachable() ? [[2, { featureLevel: 5 }]] : []) },
      meta: { refresh() {}, change: () => (current.featureLevel = 5) },
    } as unknown as ClusterParts;
    const [result] = await Promise.allSettled([requireFeatureLevel(cluster, 5, "it needs")]);
    expect([result.status, nowMs]).toEqual([status, waitedMs]);
  },
);
