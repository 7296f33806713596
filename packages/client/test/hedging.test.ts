import { expect, test } from "vitest";
import { TitanClient } from "../src/index.js";
import { FakeTransport, zeroes } from "./fakes/fake-transport.js";
import { gate } from "./fakes/harness.js";
import { NodeLikeClock } from "./fakes/timers.js";

test("a hedged request that loses the race does not redirect later calls to its node", async () => {
  const clock = new NodeLikeClock();
  const transport = new FakeTransport();
  const client = new TitanClient({ endpoints: ["a", "b"] }, { clock, random: zeroes, transport });
  await client.status("a");
  await client.status("b");
  transport.sent.length = 0;
  const first = gate();
  transport.reply = (address) =>
    address === "a:7420" ? first.opened.then(() => ({ found: true })) : "silence";
  const read = client.get("key", { hedgeAfterMs: 20 });
  await clock.advanceAsync(20);
  first.open();
  await read;
  transport.reply = () => ({ found: true });
  await client.get("key");
  expect(transport.sent).toEqual(["a:7420", "b:7420", "a:7420"]);
});
