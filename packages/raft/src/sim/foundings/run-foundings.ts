/**
 * Scenarios in which two separately bootstrapped groups (*foundings*) come into contact. Each
 * scenario specifies which members must stop.
 */

import { SeededRandom } from "../../testing/seeded-random.js";
import type { SimOptions, SimResult } from "../run-seed.js";
import { drawSettings } from "../settings.js";
import { SimWorld } from "../sim-world.js";
import type { BootstrapNode } from "./bootstrap-node.js";
import { BootstrapWorld } from "./bootstrap-world.js";

export interface FoundingsResult
  extends Pick<SimResult, "seed" | "traceHash" | "violation" | "steps"> {
  /** The name of the scenario that the seed has run. */
  readonly scenario: string;
}

type Scenario = (world: BootstrapWorld) => Promise<void>;

const SCENARIOS: readonly (readonly [string, Scenario])[] = [
  ["majority-emptied", (world) => foundAgain(world, false)],
  ["all-emptied", (world) => foundAgain(world, true)],
  ["emptied-beside-survivor", foundBesideSurvivor],
  ["first-node-emptied", foundAloneAgain],
  ["member-of-another-group", addForeignMember],
  ["claimed-by-smaller-group", addToSmallerGroup],
  ["logs-without-id", loseIds],
];

/**
 * Bootstraps groups separately, under faults, and lets their members meet. Consecutive seeds take
 * the scenarios in turn.
 * @param seed an integer from 0 to 2^53 - 1
 */
export async function runFoundings(
  seed: number,
  options: Pick<SimOptions, "tell"> = {},
): Promise<FoundingsResult> {
  const chosen = SCENARIOS[seed % SCENARIOS.length];
  if (chosen === undefined) throw new RangeError(`seed must be an integer of at least 0: ${seed}`);
  const [scenario, run] = chosen;
  const base = new SimWorld(seed, drawSettings(new SeededRandom(seed, 2)), options);
  await run(new BootstrapWorld(base));
  const { violation } = base.checker;
  const { steps } = base.loop;
  return { seed, scenario, traceHash: base.trace.hash, steps, ...(violation && { violation }) };
}

/**
 * A majority or all of the nodes lose their disks and bootstrap the group again. Then the remaining
 * nodes come back with their old disks.
 */
async function foundAgain(world: BootstrapWorld, areAllEmptied: boolean): Promise<void> {
  const voters = world.random.isChance(70) ? [1, 2, 3] : [1, 2, 3, 4, 5];
  const majority = voters.slice(0, Math.ceil(voters.length / 2));
  const strays = world.nodes(voters.slice(majority.length));
  await world.found(voters);
  const firstId = world.node(1).storedId;
  const kept = new Map(strays.map((node) => [node, node.disk]));
  await empty(world, world.nodes(voters));
  await world.found(voters, areAllEmptied ? voters : majority);
  // Term IDs would also distinguish the two bootstraps, but a stored log may lack them.
  if (firstId !== undefined && world.node(1).storedId === firstId) {
    world.base.checker.report("state-machine-safety", "two foundings have the same ID");
  }
  for (const [node, disk] of kept) {
    node.crash(false);
    node.disk = disk;
  }
  await meet(world, strays, world.nodes(majority));
}

/**
 * Two nodes lose their disks and bootstrap again while the third keeps running. Either log may win,
 * or neither, but they must not mix.
 */
async function foundBesideSurvivor(world: BootstrapWorld): Promise<void> {
  const nodes = world.nodes([1, 2, 3]);
  await world.found([1, 2, 3]);
  await empty(world, nodes.slice(0, 2));
  world.mayStop = new Set(nodes);
  world.allowsAnyFailure = true;
  for (const node of nodes) node.start();
  await world.storm(nodes);
  await world.run(1000);
}

/** The node that a group grew from loses its disk, and starts with its original settings. */
async function foundAloneAgain(world: BootstrapWorld): Promise<void> {
  const first = world.node(1);
  const others = world.nodes([2, 3]);
  await world.found([1]);
  for (const node of others) {
    node.start();
    await world.add([first], node.id, "learner");
    await world.add([first], node.id, "voter");
  }
  await world.expectWorking([first, ...others]);
  for (const node of others) node.crash(false);
  await empty(world, [first]);
  await world.found([1]);
  await meet(world, [first], others);
}

async function addForeignMember(world: BootstrapWorld): Promise<void> {
  const [adding, other] = world.random.pick([
    [[1], [4]],
    [[1, 2, 3], [4]],
    [
      [1, 2, 3],
      [4, 5, 6],
    ],
  ]);
  await world.found(adding);
  await world.found(other);
  world.mayStop = new Set([world.node(4)]);
  await world.add(world.nodes(adding), 4, "learner");
  await meet(world, [world.node(4)], world.nodes([...adding, ...other.slice(1)]));
}

async function addToSmallerGroup(world: BootstrapWorld): Promise<void> {
  await world.found([1, 2, 3]);
  await world.found([4]);
  world.mayStop = new Set();
  for (const id of [1, 2, 3]) await world.add([world.node(4)], id, "learner");
  await world.expectWorking(world.nodes([1, 2, 3, 4]));
}

/** All logs lose their ID, and then some do at random. In the end, they share one again. */
async function loseIds(world: BootstrapWorld): Promise<void> {
  const nodes = world.nodes([1, 2, 3]);
  await world.found([1, 2, 3]);
  for (const node of nodes) {
    node.crash(false);
    node.losesId = true;
  }
  await world.run(100);
  for (const node of nodes) node.start();
  world.onRestart = (node) => {
    node.losesId ||= world.random.isChance(60);
  };
  for (let storms = 0; storms < 2; storms += 1) await world.storm(nodes);
  await world.expectWorking(nodes);
  await world.expect("state-machine-safety", "all members store the same ID", () =>
    nodes.every(({ storedId }) => storedId !== undefined && storedId === world.node(1).storedId),
  );
}

async function empty(world: BootstrapWorld, nodes: readonly BootstrapNode[]): Promise<void> {
  for (const node of nodes) {
    node.crash(false);
    node.disk = node.emptyDisk();
  }
  // Wait until the messages in flight have arrived, or were dropped because their recipient has
  // ended.
  await world.run(100);
}

/**
 * Connects both sides over a faulty network. The `strays` must stop, and the `others` must
 * continue.
 */
async function meet(
  world: BootstrapWorld,
  strays: readonly BootstrapNode[],
  others: readonly BootstrapNode[],
): Promise<void> {
  const { network } = world.base;
  world.mayStop = new Set(strays);
  network.weather = { loss: world.random.pick([0, 20]), repeat: 10, overtake: 10 };
  for (const node of [...strays, ...others]) node.start();
  await world.run(400);
  network.heal();
  const what = `nodes ${strays.map(({ id }) => id).join(", ")} stop`;
  await world.expect("liveness", what, () => strays.every(({ failure }) => failure !== undefined));
  await world.expectWorking(others);
}
