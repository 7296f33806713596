import { afterEach, expect, test } from "vitest";
import { HostWorld } from "./support/host-world.js";
import { JournalMachine } from "./support/journal-machine.js";

const DELAY_MS = 20;

let world = new HostWorld();

afterEach(() => world.close());

/** A group that has learnt who answers first, just after a heartbeat. */
async function start(members: number) {
  world = new HostWorld();
  const options = { readProbeDelayMs: DELAY_MS };
  await world.startGroup(members, () => new JournalMachine(), { options });
  const leader = await world.leader();
  const { id } = leader.status();
  const read = async () => {
    const beganMs = world.clock.monotonicMs();
    await world.settled(leader.readIndex());
    return world.clock.monotonicMs() - beganMs;
  };
  await read();
  await world.run(300);
  const asked: number[] = [];
  world.network.onFrame = (from, to) => void (from === id && asked.push(to));
  await world.until(() => asked.length > 0);
  await world.run(5);
  asked.length = 0;
  return { leader, id, read, asked };
}

test.each([
  [3, 1],
  [4, 2],
  [5, 2],
])("in a group of %i, the leader confirms a read with %i followers", async (members, needed) => {
  const { read, asked } = await start(members);
  await read();
  await world.run(2 * DELAY_MS);
  expect(asked).toHaveLength(needed);
});

test("an unresponsive follower delays one read, but not the next", async () => {
  const { read, asked } = await start(3);
  await read();
  const [silent] = asked;
  world.network.loses = (from) => from === silent;
  expect(await read()).toBeLessThan(DELAY_MS + 10);
  expect(await read()).toBeLessThan(10);
});

test("a follower that is never asked to confirm reads still receives heartbeats", async () => {
  const { read, id } = await start(3);
  const endMs = world.clock.monotonicMs() + 2_500;
  while (world.clock.monotonicMs() < endMs) {
    await read();
    for (const member of [1, 2, 3]) expect(world.host(member).group(1)?.leader).toBe(id);
  }
});

test("a leader that nobody answers confirms no read", async () => {
  const { leader } = await start(3);
  world.network.loses = () => true;
  const read = world.settled(leader.readIndex({ timeoutMs: 300 }));
  await expect(read).rejects.toMatchObject({ code: "RAFT_HOST_TIMEOUT" });
});
