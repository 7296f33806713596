/** Reads whose confirmation takes longer than an election timeout. */
import { afterEach, expect, test } from "vitest";
import { toNodeId } from "../../src/core/ids.js";
import { decodeFrame } from "../../src/host/wire/frame-codec.js";
import { HostWorld } from "./support/host-world.js";
import { JournalMachine } from "./support/journal-machine.js";

let world = new HostWorld();

afterEach(() => world.close());

/** Starts a group whose frames take `link.delayMs`. While `link.holds`, answers to reads are held. */
async function start(members: number, readProbeDelayMs = 0) {
  world = new HostWorld();
  const init = { options: { readProbeDelayMs } };
  const groups = await world.startGroup(members, () => new JournalMachine(), init);
  const leader = await world.leader();
  const follower = groups.find((group) => group !== leader);
  if (follower === undefined) throw new Error("no follower");
  await world.settled(leader.propose(Buffer.from("a")));
  const link = { delayMs: 1, holds: false, held: [] as (() => void)[] };
  world.network.loses = () => true;
  world.network.onFrame = (from, to, sent) => {
    const frame = Uint8Array.from(sent);
    const deliver = () => world.network.end(to)?.handler?.onFrame(toNodeId(from), frame);
    const decoded = decodeFrame(frame, { from: toNodeId(from), to: toNodeId(to) });
    const messages = "messages" in decoded ? decoded.messages : [];
    if (link.holds && messages.some(({ message }) => message.type === "read-response"))
      link.held.push(deliver);
    else world.clock.schedule(link.delayMs, deliver);
  };
  return { leader, follower, link };
}

test.each([
  { members: 3, readProbeDelayMs: 0 },
  { members: 3, readProbeDelayMs: 20 },
  { members: 5, readProbeDelayMs: 0 },
])("reads succeed while a round trip takes 1.6 s: %j", async ({ members, readProbeDelayMs }) => {
  const { leader, follower, link } = await start(members, readProbeDelayMs);
  // A queue grows gradually, so heartbeats keep arriving.
  for (link.delayMs = 50; link.delayMs < 800; link.delayMs += 50) await world.run(150);
  const { index } = await world.settled(leader.propose(Buffer.from("b")));
  const reads = [leader, follower].map((group) => group.readIndex({ timeoutMs: 4_000 }));
  expect(await world.settled(Promise.all(reads))).toEqual([index, index]);
});

test("one retry serves all earlier rounds, and its late answer serves no later read", async () => {
  const { leader, follower, link } = await start(3);
  const served: string[] = [];
  const read = async (name: string) => {
    const index = await follower.readIndex({ timeoutMs: 10_000 });
    served.push(name);
    return index;
  };
  link.holds = true;
  for (const name of ["first", "second"]) {
    void read(name);
    await world.flush();
  }
  await world.run(10);
  link.held.length = 0;
  await world.until(() => link.held.length > 0);
  const { index } = await world.settled(leader.propose(Buffer.from("b")));
  const later = read("later");
  await world.run(10);
  link.held.shift()?.();
  await world.run(10);
  expect(served).toEqual(["first", "second"]);
  link.holds = false;
  expect(await world.settled(later)).toBe(index);
});
