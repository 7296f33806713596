/**
 * Combinations of faults that quorum keyspaces must survive, and that independent random faults
 * rarely produce. A *holder* is a node with a replica of a key. A *hint* is a write that another
 * node, the *fallback*, keeps for an unreachable holder.
 */
import { META_GROUP } from "../cluster/replica-checker.js";
import { allMachines, cut, type FaultContext, oneOrAll } from "../faults.js";
import { HOUR_MS } from "./guarantees.js";

const ABSENCE_MS = 21 * 24 * HOUR_MS;

export function isolate(context: FaultContext): Promise<void> {
  const { cluster, node } = context;
  const others = cluster.nodes.filter((other) => other !== node).map(({ machine }) => machine);
  return cut(context, [node.machine], others, true);
}

export const QUORUM_FAULTS = {
  isolation: isolate,

  /**
   * Breaks one link, so that hints cannot be delivered, while the nodes that collect tombstones
   * still reach everyone.
   */
  async "stranded hints"(context: FaultContext) {
    const { nodes, replicas, world } = context.cluster;
    const first = replicas.map?.shards[0]?.replicas[0];
    const [a, b] = nodes.filter(
      ({ raft }) => raft?.nodeId !== first && raft?.group(META_GROUP)?.role !== "leader",
    );
    if (a === undefined || b === undefined) return;
    for (const endpoint of a.machine.process?.endpoints ?? []) {
      if (endpoint.peer?.process.machine !== b.machine) continue;
      endpoint.reset();
      endpoint.peer.reset();
    }
    await world.sleep(world.network.latencyMs);
    const last = () => context.last().then(() => world.sleep(3_000));
    await cut({ ...context, last }, [a.machine], [b.machine], true);
  },

  async "minority reboot"(context: FaultContext) {
    const { cluster, random, node } = context;
    const isolated = isolate(context);
    await cluster.world.sleep(random.between(0, random.pick([30, 1_500])));
    await node.restart(random.pick(["kill", "power cut", "power cut"]), async () => {
      if (random.chance(0.5))
        cluster.time.setWallClock(node.machine, random.pick([-5, 5]) * HOUR_MS);
    });
    await isolated;
  },

  async "clocks hours apart"({ cluster, random, report }: FaultContext) {
    report("all machines");
    for (const machine of allMachines(cluster)) {
      cluster.time.setWallClock(machine, (random.nextInt(25) - 12) * HOUR_MS);
    }
  },

  /**
   * Simulating weeks would be too slow, so the wall clocks jump ahead while the other nodes reboot.
   */
  async "long absence"({ cluster, node, last, report }: FaultContext) {
    report(`${node.id}, for three weeks`);
    await node.restart("power cut", async () => {
      await last();
      await Promise.all(
        cluster.nodes.map((one) =>
          one.restart("power cut", async () =>
            cluster.time.setWallClock(one.machine, one.machine.wallOffsetMs + ABSENCE_MS),
          ),
        ),
      );
      await cluster.world.sleep(6_000);
    });
  },

  /**
   * Stops all holders but one, and then destroys that one. The writes that it accepted meanwhile
   * survive only as hints on fallbacks.
   */
  async "last holder lost"({ cluster, last, report }: FaultContext) {
    const numbers = cluster.replicas.map?.shards[0]?.replicas ?? [];
    const [lost, ...others] = cluster.nodes.filter(({ raft }) =>
      numbers.includes(raft?.nodeId ?? 0),
    );
    if (lost === undefined || !cluster.chooseAsVictim(lost)) return;
    report(lost.id);
    const replaced = last().then(() => cluster.replace(lost));
    await Promise.all([replaced, ...others.map((node) => node.restart("kill", () => replaced))]);
  },

  /** Peers and clients see writes that the node then forgets. */
  async "power cut before a sync"(context: FaultContext) {
    const { cluster, random, report } = context;
    const nodes = oneOrAll(context);
    const disks = nodes.map(({ machine }) => machine.disk);
    report(nodes.map(({ id }) => id).join(" "));
    for (const disk of disks) disk.syncMs += 2_000;
    await cluster.world.sleep(random.between(20, 600));
    for (const disk of disks) disk.syncMs -= 2_000;
    await Promise.all(nodes.map((one) => one.restart("power cut", async () => undefined)));
    // Otherwise repair restores the forgotten writes before the node takes new ones.
    await isolate(context);
  },
};
