import { afterEach, expect, test } from "vitest";
import { HostWorld } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

const DELAY_MS = 40;
const PROMPT_MS = 10;

let world = new HostWorld();

afterEach(() => world.close());

/** A group just after a heartbeat and one write, which went to all members. */
async function start(members = 3, commitNoticeEntries = 1) {
  world = new HostWorld({ host: { minorityAppendDelayMs: DELAY_MS } });
  const machines = Array.from({ length: members }, () => new JournalMachine());
  const options = { commitNoticeDelayMs: 60, commitNoticeEntries };
  const groups = await world.startGroup(members, (id) => machines[id - 1]!, { options });
  const leader = await world.leader();
  const { id } = leader.status();
  const put = (line: string) => timeOf(leader.propose(bytes(line)));
  await world.run(300);
  const sent: number[] = [];
  world.network.onFrame = (from, to) => void (from === id && sent.push(to));
  await world.until(() => sent.length > 0);
  await world.run(5);
  sent.length = 0;
  await put("first");
  expect(sent.splice(0)).toHaveLength(members - 1);
  await put("second");
  const fast = sent.splice(0);
  const slow = groups.findIndex((group, at) => group !== leader && !fast.includes(at + 1)) + 1;
  const linesAt = (member: number) => machines[member - 1]!.lines;
  return { leader, put, sent, fast, slow, follower: groups[slow - 1]!, linesAt };
}

async function timeOf(call: Promise<unknown>) {
  const beganMs = world.clock.monotonicMs();
  await world.settled(call);
  return world.clock.monotonicMs() - beganMs;
}

test.each([
  [3, 1],
  [4, 2],
  [5, 2],
])(
  "in a group of %i, %i followers get each write at once, and the others get all writes in one frame",
  async (members, needed) => {
    const { put, sent, fast, slow, linesAt } = await start(members);
    expect(fast).toHaveLength(needed);
    for (const line of ["a", "b", "c"]) await put(line);
    expect(sent).not.toContain(slow);
    await world.until(() => linesAt(slow).length > 0, DELAY_MS);
    expect(sent.filter((to) => to === slow)).toHaveLength(1);
    expect(linesAt(slow)).toEqual(["first", "second", "a", "b"]);
  },
);

test("a fast member that stalls delays one write, and not the next ones", async () => {
  const { put, fast } = await start();
  world.network.loses = (from) => fast.includes(from);
  expect(await put("a")).toBeLessThan(DELAY_MS + PROMPT_MS);
  for (const line of ["b", "c", "d"]) expect(await put(line)).toBeLessThan(PROMPT_MS);
});

test("a linearizable read is not delayed at a follower whose appends are deferred", async () => {
  const { follower, slow, linesAt } = await start(3, 16);
  expect(await timeOf(follower.readIndex())).toBeLessThan(PROMPT_MS);
  expect(linesAt(slow)).toEqual(["first", "second"]);
});

test("a member that expects commits receives them without delay", async () => {
  const { follower, put, slow, linesAt } = await start(3, 16);
  follower.expectCommits(1_000);
  await world.until(() => linesAt(slow).length === 2, PROMPT_MS);
  await put("a");
  await world.until(() => linesAt(slow).length === 3, PROMPT_MS);
});

test("a leadership transfer is not delayed if the target's appends are deferred", async () => {
  const { leader, follower, slow } = await start();
  leader.transferLeadership(slow);
  await world.until(() => follower.role === "leader", PROMPT_MS);
});

test("a large entry is not deferred", async () => {
  const { put, sent, slow } = await start();
  await put("x".repeat(100_000));
  expect(sent).toContain(slow);
});

test("followers apply entries in batches, and the remainder after the commit notification delay", async () => {
  const { put, fast, linesAt } = await start(3, 4);
  const applied: number[] = [];
  for (const line of ["a", "b", "c", "d"]) {
    await put(line);
    applied.push(linesAt(fast[0]!).length);
  }
  expect(applied).toEqual([0, 0, 4, 4]);
  await world.until(() => linesAt(fast[0]!).length === 6, 60);
});

test.each([-1, 0.5, Number.NaN])(
  "a minorityAppendDelayMs of %d is refused",
  async (minorityAppendDelayMs) => {
    world = new HostWorld({ host: { minorityAppendDelayMs } });
    await expect(world.start(1)).rejects.toThrow(/minorityAppendDelayMs/);
  },
);
