/**
 * Requests shard splits during a simulation, and injects a fault right after a random step of a
 * split. The `intent` records the split in the cluster map, `clone` copies the store for the new
 * shard, and `publication` adds that shard to the map. The other steps are commands in a shard's Raft
 * log.
 */
import { type ClusterMap, FIRST_SHARD_GROUP, internalsOf } from "../cluster/replica-checker.js";
import type { SimNode } from "../cluster/sim-node.js";
import { FAULTS, type FaultContext } from "../faults.js";
import { isolate } from "../quorum/faults.js";
import { requestShards, wantedShards } from "./phases.js";

const STEPS = ["intent", "gate", "seal", "clone", "publication", "unseal", "trim"] as const;
type Step = (typeof STEPS)[number];
const WAIT_MS = 8_000;

const INTERRUPTIONS = [
  "kill",
  "power cut",
  "power cut",
  "all stop",
  "freeze",
  "isolation",
  "isolation",
  "partition",
  "reset connections",
  "full disk",
  "full disk",
  "slow disk",
  "failed write",
] as const;

async function split({ cluster, report }: FaultContext): Promise<void> {
  const count = wantedShards(cluster) + 1;
  if (count > (cluster.scenario.splits?.mostShards ?? 0)) return;
  report(`to ${count} shards`);
  await requestShards(cluster, count);
}

/** @returns the node that first reaches the step, if one does soon */
function nextStep({ cluster, random }: FaultContext, step: Step): Promise<SimNode | undefined> {
  const { world, replicas, releases, scenario } = cluster;
  const delayMs = random.pick([0, random.between(0, 3 * scenario.latencyMs + 6)]);
  const count = replicas.map?.shards.length ?? 0;
  let skipped = random.nextInt(40);
  return new Promise((resolve) => {
    const reach = (node: SimNode): void => world.after(delayMs, () => resolve(node));
    const onCommand = (node: SimNode, _group: number, command: Uint8Array): void => {
      if (releases.checkout.decodeCommand(command).body.type === step) reach(node);
    };
    const onMap = (node: SimNode, { shards }: ClusterMap): void => {
      if (step === "intent" && shards.some((shard) => shard.split !== undefined)) reach(node);
      if (step === "publication" && shards.length > count) reach(node);
    };
    if (step === "clone") {
      const holders = cluster.nodes.filter((one) => internalsOf(one, FIRST_SHARD_GROUP));
      if (holders.length === 0) return resolve(undefined);
      const node = random.pick(holders);
      node.machine.disk.onOperation = ({ path }) => {
        const isOfChild = `${path}/`.startsWith(`/data/shards/${count}/`);
        if (isOfChild && skipped-- === 0) world.after(0, () => resolve(node));
      };
    }
    replicas.listeners.add(onCommand);
    replicas.mapListeners.add(onMap);
    world.after(WAIT_MS, () => {
      replicas.listeners.delete(onCommand);
      replicas.mapListeners.delete(onMap);
      resolve(undefined);
    });
  });
}

async function interrupt(context: FaultContext): Promise<void> {
  const { cluster, random } = context;
  const step = random.pick(STEPS);
  const first = await nextStep(context, step);
  if (first === undefined) return;
  cluster.count(`splits interrupted after the ${step}`);
  const how = random.pick(INTERRUPTIONS);
  const report = (what: string): void => context.report(`after the ${step}, ${how}: ${what}`);
  const node = random.chance(0.7) ? first : random.pick(cluster.nodes);
  await (how === "isolation" ? isolate : FAULTS[how])({ ...context, report, node });
}

export const SPLIT_FAULTS = {
  split,

  async "interrupted split"(context: FaultContext) {
    const interruptions = context.random.pick([1, 1, 2]);
    const each = () => interrupt({ ...context, random: context.random.fork() });
    await Promise.all([...Array.from({ length: interruptions }, each), split(context)]);
  },

  /**
   * Drops the responses to clients once a split has begun, so that they retry their calls after it.
   */
  async "split before a retry"(context: FaultContext) {
    const { cluster, random } = context;
    const { network } = cluster.world;
    const loseAnswers = async (): Promise<void> => {
      if ((await nextStep(context, "intent")) === undefined) return;
      const clients = cluster.clients.map(({ process }) => process);
      const links = cluster.nodes.flatMap(({ machine }) =>
        clients.map((client) => network.link(machine, client.machine)),
      );
      for (const link of links) link.cuts += 1;
      await cluster.world.sleep(random.between(200, 600));
      for (const { endpoints } of clients) for (const endpoint of endpoints) endpoint.reset();
      for (const link of links) link.cuts -= 1;
      network.retransmit();
    };
    await Promise.all([loseAnswers(), split(context)]);
  },
};
