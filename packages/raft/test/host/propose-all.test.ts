import { expect, onTestFinished, test } from "vitest";
import { HostWorld } from "./support/host-world.js";
import { bytes, JournalMachine } from "./support/journal-machine.js";

test("proposeAll gives each command its own entry and outcome", async () => {
  const world = new HostWorld();
  onTestFinished(() => world.close());
  const machines = [1, 2, 3].map(() => new JournalMachine());
  const groups = await world.startGroup(3, (id) => machines[id - 1]!);
  const leader = await world.leader();
  function* commands() {
    const reused = Buffer.from("a");
    yield reused;
    yield new Uint8Array(2 ** 25);
    yield reused.fill("b");
  }
  expect(await world.settled(Promise.allSettled(leader.proposeAll(commands())))).toMatchObject([
    { status: "fulfilled", value: { result: bytes("1") } },
    { status: "rejected", reason: { code: "RAFT_ENTRY_TOO_LARGE" } },
    { status: "fulfilled", value: { result: bytes("2") } },
  ]);
  expect(leader.proposeAll([])).toEqual([]);
  expect(() => leader.proposeAll([bytes("c"), "text" as never])).toThrow(TypeError);
  const follower = groups.find((group) => group !== leader)!;
  expect(await world.settled(Promise.allSettled(follower.proposeAll([bytes("d")])))).toMatchObject([
    { reason: { code: "RAFT_NOT_LEADER", outcome: "not-applied" } },
  ]);
  await world.run(200);
  for (const machine of machines) expect(machine.lines).toEqual(["a", "b"]);
});
