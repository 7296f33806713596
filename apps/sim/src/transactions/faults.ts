/** Faults that are injected between the steps of a commit. */
import type { SimNode } from "../cluster/sim-node.js";
import { FAULTS, type FaultContext } from "../faults.js";
import { isolate } from "../quorum/faults.js";

const WAIT_MS = 4_000;

/** @returns the node that first applies such a command, if one does soon */
function nextStep({ cluster, random }: FaultContext, step: string): Promise<SimNode | undefined> {
  const { world, replicas, releases, scenario } = cluster;
  let skipped = random.pick([0, 0, 0, 1, 2]);
  // Without a delay the answer is lost; with one, the next step is in flight.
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

/** Strikes the shard's leader, or the fault's own node, which coordinates most calls meanwhile. */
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
  "interrupted backup": (context: FaultContext) =>
    interrupt(context, context.random.pick(["gate", "backup-cut"])),
};
