import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { runAttempts } from "../../src/routing/attempts.js";
import { ShardRoutes } from "../../src/routing/shard-routes.js";

// A client with one URL cannot turn to another node, so the request uses all of its time.
test("a request for a leader behind a broken link succeeds if the link returns in time", async () => {
  const clock = new ManualClock();
  const isReachable = (peer: number) => peer !== 2 || clock.monotonicMs() >= 4_000;
  const view = {
    nodeNumber: 1,
    map: { shards: [{ replicas: [2, 3] }] },
    replica: () => undefined,
    peers: { isReachable },
  };
  const deps = {
    view,
    clock,
    routes: new ShardRoutes(view as never),
    random: { nextInt: () => 0 },
  };
  const attempt = async (node: number) => {
    if (!isReachable(node)) throw new KvError({ code: "PEER_UNREACHABLE", message: "no link" });
    if (node === 2) return "written";
    throw new KvError({ code: "NOT_LEADER", message: "a follower", metadata: { leader: "2" } });
  };
  const write = { shard: 0, kind: "write", isRepeatable: false, attempt } as const;
  const result = runAttempts(deps as never, write, { timeoutMs: 5_000 }).catch((error) => error);
  await clock.advanceAsync(6_000);
  expect(await result).toBe("written");
});
