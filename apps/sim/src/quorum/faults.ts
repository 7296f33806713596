/** Combinations that quorum keyspaces must survive, and that independent faults rarely produce. */
import { META_GROUP } from "../cluster/replica-checker.js";
import { allMachines, cut, type InjectFault, oneOrAll } from "../faults.js";
import { HOUR_MS } from "./guarantees.js";

const ABSENCE_MS = 21 * 24 * HOUR_MS;

export function isolate(inject: InjectFault): Promise<void> {
  const { cluster, node } = inject;
  const others = cluster.nodes.filter((other) => other !== node).map(({ machine }) => machine);
  return cut(inject, [node.machine], others, true);
}

export const QUORUM_FAULTS = {
  isolation: isolate,

  /** Hints wait behind one broken link, while the nodes that collect tombstones reach everyone. */
  async "stranded hints"(inject: InjectFault) {
    const { nodes, replicas, world } = inject.cluster;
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
    const last = () => inject.last().then(() => world.sleep(3_000));
    await cut({ ...inject, last }, [a.machine], [b.machine], true);
  },

  async "minority reboot"(inject: InjectFault) {
    const { cluster, random, node } = inject;
    const isolated = isolate(inject);
    await cluster.world.sleep(random.between(0, random.pick([30, 1_500])));
    await node.restart(random.pick(["kill", "power cut", "power cut"]), async () => {
      if (random.chance(0.5))
        cluster.time.setWallClock(node.machine, random.pick([-5, 5]) * HOUR_MS);
    });
    await isolated;
  },

  async "clocks hours apart"({ cluster, random, tell }: InjectFault) {
    tell("all machines");
    for (const machine of allMachines(cluster)) {
      cluster.time.setWallClock(machine, (random.nextInt(25) - 12) * HOUR_MS);
    }
  },

  /** Weeks of ticks are too slow, so the calendar advances while the other nodes reboot. */
  async "long absence"({ cluster, node, last, tell }: InjectFault) {
    tell(`${node.id}, for three weeks`);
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

  /** The writes that one holder takes meanwhile survive only as hints on fallbacks. */
  async "last holder lost"({ cluster, last, tell }: InjectFault) {
    const numbers = cluster.replicas.map?.shards[0]?.replicas ?? [];
    const [lost, ...others] = cluster.nodes.filter(({ raft }) =>
      numbers.includes(raft?.nodeId ?? 0),
    );
    if (lost === undefined || !cluster.sacrifice(lost)) return;
    tell(lost.id);
    const replaced = last().then(() => cluster.replace(lost));
    await Promise.all([replaced, ...others.map((node) => node.restart("kill", () => replaced))]);
  },

  /** Peers and clients see writes that the node then forgets. */
  async "power cut before a sync"(inject: InjectFault) {
    const { cluster, random, tell } = inject;
    const nodes = oneOrAll(inject);
    const disks = nodes.map(({ machine }) => machine.disk);
    tell(nodes.map(({ id }) => id).join(" "));
    for (const disk of disks) disk.syncMs += 2_000;
    await cluster.world.sleep(random.between(20, 600));
    for (const disk of disks) disk.syncMs -= 2_000;
    await Promise.all(nodes.map((one) => one.restart("power cut", async () => undefined)));
    // Otherwise repair restores the forgotten writes before the node takes new ones.
    await isolate(inject);
  },
};
