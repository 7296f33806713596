/** Injects faults between the steps of a two-phase commit. A step is a type of shard command. */
import type { SimNode } from "../cluster/sim-node.js";
import { FAULTS, type FaultContext } from "../faults.js";
import { isolate } from "../quorum/faults.js";

const WAIT_MS = 4_000;

/** Resolves with the node that applies a command of type `step`, or undefined after `WAIT_MS`. */
function nextStep({ cluster, random }: FaultContext, step: string): Promise<SimNode | undefined> {
  const { world, replicas, releases, scenario } = cluster;
  let skipped = random.pick([0, 0, 0, 1, 2]);
  // An immediate fault loses the command's response. A delayed one hits the next step in flight.
  const delayMs = random.pick([0, random.between(0, 3 * scenario.latencyMs + 2)]);
  return new Promise((resolve) => {
    const listener = (node: SimNode, _group: number, command: Uint8Array): void => {
      if (releases.checkout.decodeCommand(command).body.type !== step || skipped-- !== 0) return;
      world.after(delayMs, () => resolve(node));
    };
    replicas.listeners.add(listener);
    world.after(WAIT_MS, () => {
      replicas.listeners.delete(listener);
      resolve(undefined);
    });
  });
}

/**
 * Waits for `step`, and then injects a random fault into either the shard's leader or `context.node`,
 * which coordinates most transactions at that time.
 */
export async function interrupt(context: FaultContext, step: string): Promise<void> {
  const { random } = context;
  const leader = await nextStep(context, step);
  if (leader === undefined) return;
  context.cluster.count(`interruptions after ${step}`);
  const how = random.pick([
    "kill",
    "power cut",
    "all stop",
    "freeze",
    "reset connections",
    "isolation",
    "isolation",
  ]);
  const report = (what: string): void => context.report(`after ${step}, ${how}: ${what}`);
  const fault = how === "isolation" ? isolate : FAULTS[how];
  await fault({ ...context, report, node: random.pick([leader, context.node]) });
}

const after =
  (...steps: string[]) =>
  async (context: FaultContext): Promise<void> => {
    await Promise.all(steps.map((step) => interrupt(context, step)));
  };

export const TRANSACTION_FAULTS = {
  "interrupted prepare": after("prepare"),
  "interrupted decision": after("decide"),
  "interrupted finish": after("finish"),
  "interrupted recovery": after("prepare", "resolve"),
  "interrupted backup": (context: FaultContext) => interrupt(context, "mark"),
};
