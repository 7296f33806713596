/** The files of a snapshot transfer that is never resumed. */

import { afterEach, expect, test } from "vitest";
import type { RaftGroup } from "../../src/host/raft-group.js";
import { HostWorld } from "./support/host-world.js";
import { bytes, DiskJournalMachine } from "./support/journal-machine.js";

const compaction = { everyEntries: 5, keepEntries: 2 };

let world = new HostWorld();

afterEach(async () => {
  await world.close();
});

function filesOf(id: number): Promise<readonly string[]> {
  return world.machine(id).fileSystem.list("/data/snapshots");
}

async function write(leader: RaftGroup, count: number): Promise<void> {
  for (let at = 0; at < count; at++) await world.settled(leader.propose(bytes("x")));
  await world.run(20);
}

/** Leaves a file on the leader and on a member that lags, which is cut off afterwards. */
async function interruptTransfer() {
  let failures = 0;
  world = new HostWorld({ host: { observer: { onSnapshotFailed: () => void (failures += 1) } } });
  await world.startGroup(3, () => new DiskJournalMachine(), { options: { compaction } });
  const leader = await world.leader();
  const sender: number = leader.status().id;
  const receiver = 1 + (sender % 3);
  world.network.isolate(receiver, [1, 2, 3]);
  await write(leader, 20);
  world.network.heal();
  world.network.chunksPerStream = 0;
  await world.until(() => failures >= 2);
  world.network.isolate(receiver, [1, 2, 3]);
  world.network.chunksPerStream = Infinity;
  await world.run(2_500);
  expect(await filesOf(sender)).toHaveLength(1);
  expect(await filesOf(receiver)).toHaveLength(1);
  return { leader, sender, receiver };
}

test("the sender removes its file once the log no longer continues it", async () => {
  const { leader, sender } = await interruptTransfer();
  await write(leader, 10 * compaction.everyEntries + 10);
  expect(await filesOf(sender)).toEqual([]);
});

test("the receiver removes its part once another leader has brought it further", async () => {
  const { leader, sender, receiver } = await interruptTransfer();
  const third = 6 - sender - receiver;
  leader.transferLeadership(third);
  await world.until(() => world.host(third).group(1)?.role === "leader");
  world.network.heal();
  await world.run(1_000);
  await write(await world.leader(), 20);
  expect(await filesOf(receiver)).toEqual([]);
});
