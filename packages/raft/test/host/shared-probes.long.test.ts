import { afterEach, expect, test } from "vitest";
import { toNodeId } from "../../src/core/ids.js";
import type { RaftGroup } from "../../src/host/raft-group.js";
import { decodeFrame } from "../../src/host/wire/frame-codec.js";
import type { WireMessage } from "../../src/host/wire/host-message.js";
import { readAtDeposedLeader } from "./support/deposed-leader.js";
import { HostWorld } from "./support/host-world.js";
import { JournalMachine } from "./support/journal-machine.js";

const DELAY_MS = 20;
const LEADER = 1;

let world = new HostWorld();

afterEach(() => world.close());

/** Starts groups that one host leads, and returns just after a heartbeat. */
async function start(groupCount: number, members = 3) {
  world = new HostWorld();
  const leaders: RaftGroup[] = [];
  for (let group = 1; group <= groupCount; group += 1) {
    const init = { group, options: { readProbeDelayMs: DELAY_MS } };
    const [first] = await world.startGroup(members, () => new JournalMachine(), init);
    if (first === undefined) throw new Error("no member");
    first.campaign();
    await world.settled(first.waitForLeader());
    leaders.push(first);
  }
  /** Reads in all groups at once. @returns how long that took */
  const readAll = async () => {
    const beganMs = world.clock.monotonicMs();
    await world.settled(Promise.all(leaders.map((leader) => leader.readIndex())));
    return world.clock.monotonicMs() - beganMs;
  };
  for (let count = 0; count < 3; count += 1) await readAll();
  const sent: WireMessage[] = [];
  world.network.onFrame = (from, to, frame) => {
    const decoded = decodeFrame(frame, { from: toNodeId(from), to: toNodeId(to) });
    if ("messages" in decoded) sent.push(...decoded.messages.map(({ message }) => message));
  };
  await world.until(() => sent.length > 0);
  await world.run(5);
  sent.length = 0;
  return { leaders, readAll, sent };
}

function typesOf(messages: readonly WireMessage[]): string[] {
  return messages.map(({ type }) => type);
}

test("reads in 16 groups need one request and one response", async () => {
  const { readAll, sent } = await start(16);
  await readAll();
  await world.run(2 * DELAY_MS);
  expect(typesOf(sent)).toEqual(["terms-request", "terms-response"]);
});

test("with heartbeats, continual reads in 16 groups need about three messages", async () => {
  const { readAll, sent } = await start(16);
  const reads = 500;
  for (let count = 0; count < reads; count += 1) await readAll();
  expect(sent.length / reads).toBeLessThan(3.5);
});

test("a read sees the write that was acknowledged before it", async () => {
  const { leaders, sent } = await start(2);
  for (const leader of leaders) {
    const { index } = await world.settled(leader.propose(Buffer.from("a")));
    sent.length = 0;
    expect(await world.settled(leader.readIndex())).toBe(index);
    expect(typesOf(sent)).toContain("terms-request");
  }
});

test("a deposed leader that has not heard of its successor serves no stale read", async () => {
  world = new HostWorld();
  const { writeIndex, readIndex } = await readAtDeposedLeader(world);
  expect(readIndex).toBeGreaterThanOrEqual(writeIndex);
});

test("in groups of five, one follower's answer is not relied on", async () => {
  const { readAll, sent } = await start(2, 5);
  await readAll();
  expect(new Set(typesOf(sent))).toEqual(new Set(["heartbeat-request", "heartbeat-response"]));
});

test("a follower that lacks one of the groups delays no read", async () => {
  const { readAll, sent } = await start(3);
  await readAll();
  const witness = sent[0]?.to ?? 0;
  await world.settled(world.host(witness).closeGroup(1));
  expect(await readAll()).toBeLessThan(10);
  expect(sent).toContainEqual(expect.objectContaining({ from: witness, isFollowing: false }));
});

test("a silent follower delays one round of reads, but not the next", async () => {
  const { readAll, sent } = await start(3);
  await readAll();
  const witness = sent[0]?.to;
  world.network.loses = (from) => from === witness;
  expect(await readAll()).toBeLessThan(DELAY_MS + 10);
  expect(await readAll()).toBeLessThan(10);
});

test("a repeated answer confirms no later read", async () => {
  const { leaders, readAll } = await start(1);
  const answers: { from: number; frame: Uint8Array }[] = [];
  world.network.onFrame = (from, to, frame) =>
    void (to === LEADER && answers.push({ from, frame }));
  await readAll();
  expect(answers).toHaveLength(1);
  world.network.loses = () => true;
  const read = leaders[0]?.readIndex({ timeoutMs: 300 }) ?? Promise.resolve();
  await world.run(1);
  for (const { from, frame } of answers) {
    world.network.end(LEADER)?.handler?.onFrame(toNodeId(from), frame);
  }
  await expect(world.settled<unknown>(read)).rejects.toMatchObject({ code: "RAFT_HOST_TIMEOUT" });
});
