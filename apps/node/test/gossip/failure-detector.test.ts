import { setImmediate as settle } from "node:timers/promises";
import { ManualClock } from "@titan/bitcask/testing";
import { SeededRandom } from "@titan/raft/testing";
import { expect, test } from "vitest";
import { FailureDetector } from "../../src/cluster/control/gossip/failure-detector.js";
import { silentLogger } from "../../src/model/logger.js";
import type { ClusterMap } from "../../src/model/map/cluster-map.js";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { MapSource } from "../../src/model/map/map-source.js";
import { probeTimingOf, timingConflict } from "../../src/model/settings/timing-settings.js";
import { type PeerHandler, PeerStats } from "../../src/peer/peer-calls.js";
import { fakePeers } from "../support/fake-peers.js";
import { OPTIONS, SEED } from "./swim-network.js";

const NODES = [1, 2, 3].map((number) => ({ number, state: "active" }));

const REPORT = Buffer.from(
  JSON.stringify({
    version: "1",
    featureLevel: FEATURE_LEVEL,
    wallMs: 0,
    epoch: 1,
    hasAskerLeft: false,
    balancer: "",
    divergent: [],
    fullKeyspaces: [],
    typedTroubles: [],
    shards: [],
  }),
);

/** Three detectors. The link between the first two can be broken. */
function startCluster() {
  const clock = new ManualClock();
  const handlers = new Map<number, PeerHandler>();
  const link = { isBroken: true, hasOtherTraffic: false, leadsAllShards: false };
  const start = (self: number) => {
    const map = new MapSource({ epoch: 1, nodes: NODES } as unknown as ClusterMap);
    const silent = new Set<number>();
    const calls: ConstructorParameters<typeof FailureDetector>[0]["calls"] = {
      ...fakePeers({
        serve: (method, handler) => void (method === "gossip" && handlers.set(self, handler)),
        call: async (to, method, body, scope) => {
          const handler = handlers.get(to);
          if (handler === undefined || (link.isBroken && self + to === 3)) throw new Error("lost");
          return method === "gossip" ? handler(self, body, scope) : REPORT;
        },
      }),
      lastHeardMs: () => (link.hasOtherTraffic ? clock.monotonicMs() : -Infinity),
      stats: new PeerStats(),
      markSilent: (node) => void silent.add(node),
    };
    const deps = { self, map, calls, clock, random: new SeededRandom(SEED, self) };
    const leadsAllShards = () => link.leadsAllShards;
    const lateness = { lateMs: 500, leadsAllShards, onLinksJudged: () => undefined };
    const detector = new FailureDetector({ ...deps, ...lateness, logger: silentLogger }, OPTIONS);
    detector.start();
    return { detector, silent };
  };
  const run = async (seconds: number) => {
    for (let tick = 0; tick < 2 * seconds; tick += 1) {
      clock.advance(500);
      await settle();
    }
  };
  const [second] = [2, 3].map(start);
  return { ...start(1), second, handlers, link, run };
}

test("a peer behind a broken link is alive, and routing avoids it", async () => {
  const { detector, silent, run } = startCluster();
  await run(10);
  expect(detector.statusOf(2)).toMatchObject({ health: "alive", incarnation: 0 });
  expect([...silent]).toEqual([2]);
});

test("a node with a broken link avoids leading, unless it leads all shards", async () => {
  const { detector, link, run } = startCluster();
  link.leadsAllShards = true;
  await run(10);
  expect(detector.remoteness.avoidsLeading).toBe(false);
  link.leadsAllShards = false;
  await run(1);
  expect(detector.remoteness.avoidsLeading).toBe(true);
  expect(detector.remoteness.fault).toBe("bad-link");
  link.isBroken = false;
  await run(35);
  expect(detector.remoteness.avoidsLeading).toBe(false);
});

test("a peer that is down is no broken link", async () => {
  const { detector, second, handlers, run } = startCluster();
  second?.detector.stop();
  handlers.delete(2);
  await run(10);
  expect(detector.statusOf(2)?.health).toBe("dead");
  expect(detector.remoteness.fault).toBeUndefined();
  expect(detector.remoteness.avoidsLeading).toBe(false);
});

test("any traffic from a peer counts as an acknowledgement of its probes", async () => {
  const { detector, link, silent, run } = startCluster();
  link.hasOtherTraffic = true;
  await run(10);
  expect(detector.statusOf(2)).toEqual({ health: "alive", incarnation: 0, lastSeenAgoMs: 0 });
  expect([...silent]).toEqual([]);
});

test.each(["", "{}", '{"type":"ping","subject":{"node":-1},"news":[]}'])(
  "the malformed message '%s' is refused",
  async (text) => {
    const response = startCluster().handlers.get(1)?.(2, Buffer.from(text), { timeoutMs: 1 });
    await expect(response).rejects.toMatchObject({ code: "FIELD_INVALID" });
  },
);

test("the settings scale with the election timeout, and are checked against each other", () => {
  const timing = { heartbeatInterval: 100, electionTimeout: 500, requestTimeout: 60_000 };
  expect(probeTimingOf(timing)).toEqual(OPTIONS);
  expect(probeTimingOf({ ...timing, electionTimeout: 8_000 })).toEqual({
    probeIntervalMs: 4_000,
    suspicionTimeoutMs: 20_000,
  });
  expect(timingConflict({ ...timing, suspicionTimeout: 500 })).toContain(
    "--probe-interval (1000ms)",
  );
});
