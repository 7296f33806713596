/** The first attempt of a read goes directly to this node's replica, and counts like any other. */

import { expect, test, vi } from "vitest";
import { timedOut } from "../../src/model/request-scope.js";
import { LINEARIZABLE } from "../../src/routing/replication.js";
import { FakeCluster } from "../support/fake-cluster.js";

test("a leader that is cut off gets one attempt of 500 ms, and the next replica four times that", async () => {
  const cluster = new FakeCluster({ shards: 1 });
  const here = vi.spyOn(cluster.replica(0, 1), "read").mockImplementation(
    (_keyspace, _keys, _freshness, { timeoutMs }) =>
      new Promise((_, reject) => {
        cluster.clock.schedule(timeoutMs, () => reject(timedOut("not-applied")));
      }),
  );
  const next = vi.spyOn(cluster.replica(0, 2), "read");
  const router = cluster.router(1);
  await cluster.settled(
    router.get(router.keyspace(""), Buffer.from("k"), LINEARIZABLE, { timeoutMs: 5_000 }),
  );
  const timeouts = [here, next].map(({ mock }) => mock.calls.map((call) => call[3].timeoutMs));
  expect(timeouts).toEqual([[500], [2_000]]);
  expect(cluster.clock.monotonicMs()).toBe(500);
});
