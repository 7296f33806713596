/** A snapshot transfer starts over only if the receiver lacks its file. */

import { expect, onTestFinished, test } from "vitest";
import { decodeFrame } from "../../src/host/wire/frame-codec.js";
import { toNodeId } from "../../src/index.js";
import { HostWorld } from "./support/host-world.js";
import { bytes, DiskJournalMachine } from "./support/journal-machine.js";

const COMMANDS = 20;
const BLOCK = "x".repeat(100_000);
/** The snapshot has eight chunks. The first stream carries six of them, and loses the seventh. */
const FIRST_CHUNKS = 6;
const SNAPSHOT_BYTES = COMMANDS * BLOCK.length;

/** Returns when the first stream to a member that lags has broken. */
async function interruptTransfer(prepare: (world: HostWorld) => void) {
  let failures = 0;
  const world = new HostWorld({
    wal: { segmentBytes: 4 * 1024 * 1024 },
    host: { observer: { onSnapshotFailed: () => void (failures += 1) } },
  });
  onTestFinished(() => world.close());
  const machines = [1, 2, 3].map(() => new DiskJournalMachine());
  const options = { compaction: { everyEntries: 5, keepEntries: 2 } };
  await world.startGroup(3, (id) => machines[id - 1]!, { options });
  const leader = await world.leader();
  const late = 1 + (leader.status().id % 3);
  world.network.isolate(late, [1, 2, 3]);
  for (let at = 0; at < COMMANDS; at += 1) await world.settled(leader.propose(bytes(BLOCK)));
  world.network.heal();
  world.network.chunksPerStream = FIRST_CHUNKS;
  prepare(world);
  await world.until(() => failures > 0);
  world.network.chunksPerStream = Infinity;
  const expectResumed = async (): Promise<void> => {
    await world.until(() => machines[late - 1]!.lines.length === COMMANDS);
    expect(world.network.streamBytes).toBeLessThan(1.4 * SNAPSHOT_BYTES);
  };
  return { world, expectResumed };
}

/** Calls `listener` with the type of each message that a host sends. */
function watchMessages({ network }: HostWorld, listener: (type: string) => void): void {
  network.onFrame = (from, to, frame) => {
    const decoded = decodeFrame(frame, { from: toNodeId(from), to: toNodeId(to) });
    if ("messages" in decoded) for (const { message } of decoded.messages) listener(message.type);
  };
}

test("a transfer resumes although the receiver's answers are lost for some time", async () => {
  let lost = 0;
  const { expectResumed } = await interruptTransfer((world) => {
    watchMessages(world, (type) => {
      if (type !== "resume-response" || lost === 2) return;
      lost += 1;
      world.network.loses = () => true;
      world.clock.schedule(2, () => (world.network.loses = () => false));
    });
  });
  await expectResumed();
  expect(lost).toBe(2);
});

test("a transfer resumes although the receiver is asked before it notices the broken stream", async () => {
  const noticed = Promise.withResolvers<void>();
  const types: string[] = [];
  const { world, expectResumed } = await interruptTransfer((starting) => {
    starting.network.whenNoticed = () => noticed.promise;
    watchMessages(starting, (type) => type.startsWith("resume") && types.push(type));
  });
  await world.until(() => types.length > 0);
  await world.run(10);
  noticed.resolve();
  await expectResumed();
  expect(types).toEqual(["resume-request", "resume-response"]);
});
