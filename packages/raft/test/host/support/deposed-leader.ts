import type { HostWorld } from "./host-world.js";
import { JournalMachine } from "./journal-machine.js";

/**
 * Reads at a leader that relies on shared probes, and has not heard that its successor has already
 * acknowledged a write.
 * @returns the index of that write, and the index that the read is sure to see
 */
export async function readAtDeposedLeader(world: HostWorld) {
  await world.startGroup(3, () => new JournalMachine(), { options: { readProbeDelayMs: 20 } });
  const leader = await world.leader();
  const { id } = leader.status();
  for (let count = 0; count < 3; count += 1) await world.settled(leader.readIndex());

  const successor = world.host((id % 3) + 1).group(1);
  if (successor === undefined) throw new Error("the successor has no group");
  world.network.loses = (_, to) => to === id;
  leader.transferLeadership(successor.status().id);
  await world.until(() => successor.role === "leader");
  const written = await world.settled(successor.propose(Buffer.from("newer")));
  await world.run(5);
  if (leader.role !== "leader") throw new Error("the old leader has stepped down too early");

  world.network.loses = () => false;
  return { writeIndex: written.index, readIndex: await world.settled(leader.readIndex()) };
}
