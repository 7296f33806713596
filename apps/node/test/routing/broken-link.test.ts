import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { runAttempts } from "../../src/routing/attempts.js";
import { ShardRoutes } from "../../src/routing/shard-routes.js";

/** Node 1 cannot reach node 2, which node 3 names as its leader. */
async function request(isLinkBroken: (peer: number) => boolean) {
  const clock = new ManualClock();
  const view = {
    nodeNumber: 1,
    map: { shards: [{ replicas: [2, 3] }] },
    replica: () => undefined,
    peers: { isReachable: (peer: number) => peer !== 2 },
    isLinkBroken,
  };
  const deps = {
    view,
    clock,
    routes: new ShardRoutes(view as never),
    random: { nextInt: () => 0 },
  };
  const attempt = async (node: number) => {
    if (node === 2) throw new KvError({ code: "PEER_UNREACHABLE", message: "no link" });
    throw new KvError({ code: "NOT_LEADER", message: "a follower", metadata: { leader: "2" } });
  };
  const write = { shard: 0, kind: "write", isRepeatable: false, attempt } as const;
  const failed = runAttempts(deps as never, write, { timeoutMs: 5_000 }).catch((error) => ({
    error,
    afterMs: clock.monotonicMs(),
  }));
  await clock.advanceAsync(6_000);
  return failed;
}

test("a request for a leader behind a broken link fails in time for another node to serve it", async () => {
  const { error, afterMs } = await request((peer) => peer === 2);
  expect(error).toMatchObject({ code: "NO_LEADER", outcome: "not-applied" });
  expect(afterMs).toBeGreaterThanOrEqual(1_000);
  expect(afterMs).toBeLessThan(1_500);
});

test("a request for a leader that may be down waits for an election", async () => {
  expect((await request(() => false)).afterMs).toBeGreaterThan(4_500);
});
