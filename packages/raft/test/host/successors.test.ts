import { afterEach, beforeEach, expect, test } from "vitest";
import { HostWorld } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

const GROUPS = [1, 2, 3, 4];
const successors = () => [1, 3, 2];
/** The first successor campaigns after 120 ms, and the second after 150. */
const FIRST_TURN_MS = 135;

let world: HostWorld;

const leaders = () => GROUPS.map((group) => world.host(2).group(group)?.leader);

beforeEach(async () => {
  world = new HostWorld({ host: { tickMs: 10, electionTicks: 10, heartbeatTicks: 2 } });
  for (const group of GROUPS) {
    const [first] = await world.startGroup(3, () => new JournalMachine(), { group, successors });
    first?.campaign();
  }
  await world.until(() => leaders().every((leader) => leader === 1));
  await world.run(30);
});

afterEach(() => world.close());

test("when a host fails, all groups that it led immediately elect its preferred successor", async () => {
  await world.kill(1);
  await world.run(FIRST_TURN_MS);
  expect(leaders()).toEqual([3, 3, 3, 3]);
});

test("a host that resigns transfers all its groups to its preferred successor", async () => {
  await world.settled(world.host(1).resign());
  await world.run(10);
  expect(leaders()).toEqual([3, 3, 3, 3]);
});

test("the second-choice successor campaigns without delay if the first choice has a shorter log", async () => {
  await world.settled(world.host(3).closeGroup(1));
  await world.settled((await world.leader()).propose(bytes("x")));
  await world.kill(1);
  await world.run(100);
  (await world.open(3, new JournalMachine(), { successors })).campaign();
  await world.run(FIRST_TURN_MS - 100);
  expect(leaders()[0]).toBe(2);
});
