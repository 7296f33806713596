import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { sleep } from "../../../model/waiting.js";
import { Remoteness } from "./remoteness.js";

/** A round trip in milliseconds, or a peer that refuses connections. */
type Peer = number | "down";

/** A node that probes its peers in turn, one a second. */
function nodeWith(peers: Peer[]) {
  const clock = new ManualClock();
  const heardMs = peers.map(() => -Infinity);
  const changes: boolean[] = [];
  const counts = { surveys: 0, ticks: 0 };
  const ping = async (peer: number): Promise<boolean> => {
    const roundTripMs = peers[peer] ?? "down";
    if (roundTripMs === "down") return false;
    await sleep(clock, roundTripMs);
    heardMs[peer] = clock.monotonicMs();
    return true;
  };
  const remoteness = new Remoteness({
    clock,
    lateMs: 500,
    pingAll: () => {
      counts.surveys += 1;
      return peers.map((_, peer) => ping(peer));
    },
    lastHeardMs: (peer) => heardMs[peer] ?? -Infinity,
    movedBytes: () => 0,
    hasBrokenLink: () => false,
    leadsAllShards: () => false,
    onAvoidance: (avoidsLeading) => changes.push(avoidsLeading),
  });
  const run = async (seconds: number): Promise<void> => {
    for (let tick = 0; tick < 2 * seconds; tick += 1, counts.ticks += 1) {
      const peer = (counts.ticks / 2) % peers.length;
      if (Number.isInteger(peer)) void ping(peer).then(remoteness.time(peer));
      remoteness.tick();
      await clock.advanceAsync(500);
    }
  };
  return { remoteness, changes, counts, run };
}

test("a node to which most peers are late is remote, and avoids leading for 30 s more", async () => {
  const peers = [1_200, 1_200];
  const { remoteness, changes, run } = nodeWith(peers);
  await run(2);
  expect([remoteness.isRemote, changes]).toEqual([true, [true]]);
  peers.fill(1);
  await run(28);
  expect([remoteness.isRemote, changes]).toEqual([false, [true]]);
  await run(4);
  expect(changes).toEqual([true, false]);
});

test.each<[string, Peer[]]>([
  ["a distant cluster", [450, 450]],
  ["an outage", ["down", 1e9]],
])("%s starts no survey", async (_, peers) => {
  const { changes, counts, run } = nodeWith(peers);
  await run(20);
  expect([changes, counts.surveys]).toEqual([[], 0]);
});

test.each<[string, Peer[]]>([
  ["one late peer", [1_200, 1]],
  ["a late peer and one that is down", [1_200, "down"]],
  ["a cluster with two distant halves", [1_200, 1_200, 1]],
])("%s does not make a node remote", async (_, peers) => {
  const { changes, counts, run } = nodeWith(peers);
  await run(20);
  expect(counts.surveys).toBeGreaterThan(0);
  expect(changes).toEqual([]);
});

test("the late answers at the end of an outage do not make a node remote", async () => {
  const peers = [3_000, 3_000];
  const { changes, counts, run } = nodeWith(peers);
  await run(2);
  peers.fill(1);
  await run(10);
  expect(counts.surveys).toBeGreaterThan(0);
  expect(changes).toEqual([]);
});
