/** Links that work must not make a node give up its leaders. These tests use real peer calls. */
import { setImmediate as settle } from "node:timers/promises";
import { ManualClock } from "@titan/bitcask/testing";
import { toNodeId } from "@titan/raft";
import { SeededRandom } from "@titan/raft/testing";
import { MemoryNetwork } from "@titan/raft/transport";
import { expect, onTestFinished, test } from "vitest";
import { FailureDetector } from "../../src/cluster/control/gossip/failure-detector.js";
import { NODE_STATUS } from "../../src/cluster/control/report-calls.js";
import { silentLogger } from "../../src/model/logger.js";
import type { ClusterMap } from "../../src/model/map/cluster-map.js";
import { MapSource } from "../../src/model/map/map-source.js";
import { sleep } from "../../src/model/waiting.js";
import { BYTES, peerCall } from "../../src/peer/peer-call.js";
import { PeerNetwork } from "../../src/peer/peer-network.js";
import { OPTIONS } from "./swim-network.js";

const ECHO = peerCall(2, "read", "plain", BYTES, BYTES);
const MIB = 1024 * 1024;
const NOTHING = new Uint8Array(0);
const REPORT = Buffer.from(
  JSON.stringify({
    version: "0.1.0",
    wallMs: 0,
    featureLevel: 12,
    epoch: 1,
    hasAskerLeft: false,
    balancer: "",
    divergent: [],
    fullKeyspaces: [],
    typedTroubles: [],
    shards: [],
  }),
);

/** Runs before each write to a stream, and may delay it or make it fail. */
type BeforeWrite = (from: number, bytes: number, to: number) => Promise<void> | undefined;

async function startCluster(size: number) {
  const network = new MemoryNetwork();
  const clock = new ManualClock();
  const numbers = Array.from({ length: size }, (_, index) => index + 1);
  const nodes = numbers.map((number) => ({ number, state: "active" }));
  const faults: { beforeWrite?: BeforeWrite } = {};
  const avoiding = new Set<number>();
  const start = async (self: number): Promise<PeerNetwork> => {
    const transport = network.transport(self);
    const openStream = transport.openStream.bind(transport);
    transport.openStream = async (to, header) => {
      const stream = await openStream(to, header);
      const write = stream.write.bind(stream);
      stream.write = async (chunk) => {
        await faults.beforeWrite?.(self, chunk.length, to);
        await write(chunk);
      };
      return stream;
    };
    const shared = { clock, random: new SeededRandom(self), logger: silentLogger };
    const calls = new PeerNetwork({ ...shared, nodeNumber: self, transport });
    calls.serve(ECHO, (body) => (body.length === 0 ? new Uint8Array(MIB) : NOTHING));
    const map = new MapSource({ epoch: 1, nodes } as unknown as ClusterMap);
    const onLinksJudged = (): void => {
      if (detector.remoteness.avoidsLeading) avoiding.add(self);
    };
    const leading = { lateMs: 500, leadsAllShards: () => false, onLinksJudged };
    calls.serve({ ...NODE_STATUS, answer: BYTES }, () => REPORT);
    const deps = { ...shared, ...leading, self, map, calls };
    const detector = new FailureDetector(deps, OPTIONS);
    detector.start();
    for (const peer of numbers) if (peer !== self) calls.transport.setPeer(toNodeId(peer), "");
    const ignore = () => undefined;
    await calls.transport.start({ onFrame: ignore, onPeerState: ignore, onStream: async () => {} });
    onTestFinished(() => calls.transport.close());
    return calls;
  };
  const [first] = await Promise.all(numbers.map(start));
  const run = async (seconds: number): Promise<void> => {
    for (let step = 0; step < 20 * seconds; step += 1) {
      clock.advance(50);
      for (let turn = 0; turn < 8; turn += 1) await settle();
    }
  };
  await run(2 * size);
  return { first: first!, clock, faults, avoiding, run };
}

test.each([
  ["calls", new Uint8Array(MIB)],
  ["answers", NOTHING],
])("probes that queue behind large %s do not make a node remote", async (_, body) => {
  const { first, clock, faults, avoiding, run } = await startCluster(3);
  // Each link carries 4 MiB a second, and has a backlog of two seconds.
  faults.beforeWrite = (_from, bytes) => (bytes < MIB ? undefined : sleep(clock, 250));
  const load = async (peer: number): Promise<void> => {
    for (let round = 0; round < 4; round += 1)
      await first.call(peer, ECHO, body, { timeoutMs: 10_000 });
  };
  const loads = [2, 3].flatMap((peer) => Array.from({ length: 8 }, () => load(peer)));
  await run(15);
  await Promise.all(loads);
  expect([...avoiding]).toEqual([]);
});

test("slow links still make a node remote", async () => {
  const { clock, faults, avoiding, run } = await startCluster(3);
  faults.beforeWrite = (from) => (from === 1 ? sleep(clock, 800) : undefined);
  await run(8);
  expect([...avoiding]).toEqual([1]);
});

test("both ends of one slow link avoid leading, and the third node does not", async () => {
  const { clock, faults, avoiding, run } = await startCluster(3);
  faults.beforeWrite = (from, _bytes, to) => (from + to === 3 ? sleep(clock, 400) : undefined);
  await run(8);
  expect(avoiding).toEqual(new Set([1, 2]));
});

test("in a large cluster, one lost probe is no broken link", async () => {
  const { faults, avoiding, run } = await startCluster(12);
  for (let losses = 0; losses < 5; losses += 1) {
    faults.beforeWrite = (from) => {
      if (from !== 1) return undefined;
      delete faults.beforeWrite;
      return Promise.reject(new Error("connection reset"));
    };
    await run(5);
    expect(faults.beforeWrite).toBeUndefined();
  }
  expect([...avoiding]).toEqual([]);
});
