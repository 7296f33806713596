import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import type { ClusterMap } from "../../src/model/map/cluster-map.js";
import { runAttempts } from "../../src/routing/attempts.js";
import { refusalOfNamed } from "../../src/routing/named-ids.js";
import { ShardRoutes } from "../../src/routing/shard-routes.js";
import { namedId } from "../support/named-id.js";

const EXPIRED = { code: "SESSION_EXPIRED", outcome: "not-applied" };

test("a named session has to retry until a stored map has been raised", () => {
  const refusal = refusalOfNamed({ featureLevel: 11 } as ClusterMap, namedId(1_000));
  expect(refusal).toMatchObject({ code: "NO_LEADER", outcome: "not-applied" });
  expect(refusalOfNamed({ featureLevel: 12 } as ClusterMap, namedId(1_000))).toBeUndefined();
});

test("a promoted standby refuses the sessions that may have written to its primary", () => {
  const map = { featureLevel: 12, promotion: { atMs: 1_000, isPartial: false } } as ClusterMap;
  const refusal = refusalOfNamed(map, namedId(1_000));
  expect(refusal).toMatchObject({ ...EXPIRED, metadata: { stamp: "1001" } });
  expect(refusalOfNamed(map, namedId(1_001))).toBeUndefined();
});

test.each([
  ["is only slow", Infinity, [2]],
  ["is replaced", 3_000, [2, 3]],
])("a write with an ID is forwarded once to a leader that %s", async (_, replacedMs, expected) => {
  const clock = new ManualClock();
  const view = {
    nodeNumber: 1,
    map: { shards: [{ replicas: [1, 2, 3] }] },
    replica: () => ({ leader: clock.monotonicMs() < replacedMs ? 2 : 3 }),
    peers: { isReachable: () => true },
  };
  const deps = {
    view,
    clock,
    routes: new ShardRoutes(view as never),
    random: { nextInt: () => 0 },
  };
  const asked: number[] = [];
  const attempt = (node: number, { timeoutMs }: { readonly timeoutMs: number }) => {
    asked.push(node);
    expect(timeoutMs).toBeGreaterThan(20_000);
    return new Promise((resolve) => clock.schedule(node === 2 ? 20_000 : 1, () => resolve(node)));
  };
  const write = { shard: 0, kind: "write", isRepeatable: true, hasWriteId: true, attempt } as const;
  const result = runAttempts(deps as never, write, { timeoutMs: 30_000 });
  await clock.advanceAsync(30_000);
  expect([await result, asked]).toEqual([expected.at(-1), expected]);
});
