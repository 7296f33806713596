/**
 * The faults of a run and their times. They are plain data, so that a failing run can be shrunk.
 */

import type { SeededRandom } from "../testing/seeded-random.js";
import type { SimSettings } from "./settings.js";

/** A node's ID, or a negated group number, which stands for that group's current leader. */
export type FaultTarget = number;

export type Fault =
  /** The process dies. With `power` the machine does too, and unsynced data may be lost. */
  | {
      readonly kind: "crash";
      readonly on: FaultTarget;
      readonly power: boolean;
      readonly forMs: number;
    }
  | { readonly kind: "crash-all"; readonly power: boolean; readonly forMs: number }
  /** The process is suspended, and resumes later. */
  | { readonly kind: "pause"; readonly on: FaultTarget; readonly forMs: number }
  /** The machine is suspended, which also stops its monotonic clock. */
  | { readonly kind: "suspend"; readonly on: FaultTarget; readonly forMs: number }
  /** The node is cut off in both directions. */
  | { readonly kind: "isolate"; readonly on: FaultTarget; readonly forMs: number }
  /** Nodes whose bit is set in `side` do not reach the others. */
  | { readonly kind: "split"; readonly side: number; readonly forMs: number }
  /** Frames are lost in one direction, and neither end is told. */
  | { readonly kind: "cut"; readonly on: FaultTarget; readonly to: number; readonly forMs: number }
  /** The connection that two nodes share breaks. Only the lower ID is told, and dials again. */
  | {
      readonly kind: "break-shared";
      readonly on: FaultTarget;
      readonly to: number;
      readonly forMs: number;
    }
  /** The given percentages of all network messages are lost, duplicated and reordered. */
  | {
      readonly kind: "weather";
      readonly loss: number;
      readonly repeat: number;
      readonly overtake: number;
      readonly forMs: number;
    }
  /** Streams are interrupted. */
  | { readonly kind: "break-streams"; readonly forMs: number }
  | {
      readonly kind: "slow-disk";
      readonly on: FaultTarget;
      readonly syncMs: number;
      readonly forMs: number;
    }
  /** Writes and syncs hang until the fault ends. */
  | { readonly kind: "hang-disk"; readonly on: FaultTarget; readonly forMs: number }
  /** The next such operation fails. */
  | {
      readonly kind: "disk-error";
      readonly on: FaultTarget;
      readonly operation: "write" | "sync" | "sync-directory" | "create" | "rename" | "read";
      readonly code: "EIO" | "ENOSPC" | "EMFILE";
    }
  | {
      readonly kind: "full-disk";
      readonly on: FaultTarget;
      readonly room: number;
      readonly forMs: number;
    }
  /** Wall time jumps. */
  | { readonly kind: "jump-clock"; readonly on: FaultTarget; readonly byMs: number }
  | { readonly kind: "transfer"; readonly group: number; readonly to: number }
  | { readonly kind: "campaign"; readonly group: number; readonly on: number }
  | { readonly kind: "change-members"; readonly group: number; readonly dice: number }
  /** A group is closed on a node, and opened again. */
  | {
      readonly kind: "reopen-group";
      readonly group: number;
      readonly on: FaultTarget;
      readonly forMs: number;
    }
  /** A member is removed, and its host removes the group and opens it again, to be added back. */
  | {
      readonly kind: "remove-group";
      readonly group: number;
      readonly dice: number;
      readonly forMs: number;
    }
  /** The process is down for a while, and meanwhile a bit of its log flips. */
  | {
      readonly kind: "rot";
      readonly on: FaultTarget;
      readonly dice: number;
      readonly forMs: number;
    }
  /** The disk is lost permanently, and a new node replaces this one. */
  | { readonly kind: "wipe"; readonly on: FaultTarget };

export interface TimedFault {
  readonly atMs: number;
  readonly fault: Fault;
}

export type FaultSchedule = readonly TimedFault[];

/** Draws the faults of a run. */
export function drawSchedule(random: SeededRandom, settings: SimSettings): FaultSchedule {
  const schedule: TimedFault[] = [];
  const meanMs = random.pick([40, 100, 200]);
  let atMs = random.between(100, 400);
  while (atMs < settings.chaosMs) {
    schedule.push({ atMs, fault: drawFault(random, settings) });
    atMs += random.between(1, 2 * meanMs);
  }
  // These faults are mild, so they come on top of the others.
  const { on, node, ms } = diceOf(random, settings);
  for (let left = random.pick([0, 0, 2, 6]); left > 0; left -= 1) {
    const fault = { kind: "break-shared", on: on(), to: node(), forMs: ms(1, 400) } as const;
    schedule.push({ atMs: random.nextInt(settings.chaosMs), fault });
  }
  return schedule.sort((a, b) => a.atMs - b.atMs);
}

/**
 * Fault generators, each with its weight. Changing the order of the random draws changes the run
 * that a seed produces.
 */
type Draws = readonly (readonly [weight: number, draw: () => Fault])[];

function drawFault(random: SeededRandom, settings: SimSettings): Fault {
  const draws = [...commonFaults(random, settings), ...memberFaults(random, settings)];
  let left = random.nextInt(draws.reduce((sum, [weight]) => sum + weight, 0));
  for (const [weight, draw] of draws) {
    if (left < weight) return draw();
    left -= weight;
  }
  throw new Error("assertion: weights do not add up");
}

function commonFaults(random: SeededRandom, settings: SimSettings): Draws {
  const { on, node, group, ms } = diceOf(random, settings);
  const nodes = settings.founders + settings.spares;
  const weather = (): Fault => ({
    kind: "weather",
    loss: random.pick([0, 5, 30]),
    repeat: random.pick([0, 10, 40]),
    overtake: random.pick([0, 20, 60]),
    forMs: ms(100, 1000),
  });
  const syncMs = (): number => random.pick([10, 50, 200]);
  return [
    [8, () => ({ kind: "crash", on: on(), power: random.isChance(60), forMs: ms(1, 500) })],
    [1, () => ({ kind: "crash-all", power: random.isChance(70), forMs: ms(1, 200) })],
    [4, () => ({ kind: "pause", on: on(), forMs: random.pick([50, 200, 600]) })],
    [1, () => ({ kind: "suspend", on: on(), forMs: ms(100, 500) })],
    [4, () => ({ kind: "isolate", on: on(), forMs: ms(50, 700) })],
    [3, () => ({ kind: "split", side: random.nextInt(2 ** nodes), forMs: ms(50, 700) })],
    [4, () => ({ kind: "cut", on: on(), to: node(), forMs: ms(50, 700) })],
    [4, weather],
    [3, () => ({ kind: "break-streams", forMs: random.pick([50, 300, 800]) })],
    [2, () => ({ kind: "slow-disk", on: on(), syncMs: syncMs(), forMs: ms(100, 600) })],
    [2, () => ({ kind: "hang-disk", on: on(), forMs: ms(50, 600) })],
    [4, () => drawDiskError(random, on)],
    [2, () => ({ kind: "full-disk", on: on(), room: random.nextInt(8192), forMs: ms(100, 600) })],
    [1, () => ({ kind: "jump-clock", on: on(), byMs: ms(-(10 ** 9), 10 ** 9) })],
    [4, () => ({ kind: "transfer", group: group(), to: node() })],
    [1, () => ({ kind: "campaign", group: group(), on: node() })],
    [3, () => ({ kind: "reopen-group", group: group(), on: on(), forMs: ms(1, 300) })],
  ];
}

/** A run either changes members at random, or loses disks and replaces their nodes. */
function memberFaults(random: SeededRandom, settings: SimSettings): Draws {
  const { on, group, ms } = diceOf(random, settings);
  const dice = (bits: number): number => random.nextInt(2 ** bits);
  if (settings.changesMembers) {
    return [
      [10, () => ({ kind: "change-members", group: group(), dice: dice(20) })],
      [4, () => ({ kind: "remove-group", group: group(), dice: dice(20), forMs: ms(1, 100) })],
    ];
  }
  return [
    [3, () => ({ kind: "wipe", on: on() })],
    [8, () => ({ kind: "rot", on: on(), dice: dice(30), forMs: ms(1, 100) })],
  ];
}

function diceOf(random: SeededRandom, { founders, spares, groups }: SimSettings) {
  const node = (): number => random.between(1, founders + spares);
  const group = (): number => random.between(1, groups);
  // Leaders are hit more often than other nodes.
  const on = (): FaultTarget => (random.isChance(40) ? -group() : node());
  return { node, group, on, ms: (min: number, max: number) => random.between(min, max) };
}

function drawDiskError(random: SeededRandom, on: () => FaultTarget): Fault {
  const all = ["write", "sync", "sync", "sync-directory", "create", "rename", "read"] as const;
  const operation = random.pick(all);
  const isShortage = operation === "write" || operation === "create";
  const code = isShortage ? random.pick(["EIO", "ENOSPC", "EMFILE"] as const) : "EIO";
  return { kind: "disk-error", on: on(), operation, code };
}
