/** How the client leaves a node that accepts its connections, but keeps failing its calls. */
import { expect, onTestFinished, test } from "vitest";
import { TitanClient } from "../src/index.js";
import type { ClientOptions } from "../src/model/options.js";
import { clusterMap } from "./fakes/cluster-map.js";
import { FakeTransport, failure, zeroes } from "./fakes/fake-transport.js";
import { NodeLikeClock } from "./fakes/timers.js";

const UNAVAILABLE = 14;
const FINE = { found: false };

function start(options: ClientOptions<"string", "string">, leader = 1) {
  const clock = new NodeLikeClock();
  const transport = new FakeTransport();
  transport.map = () => clusterMap({ leaders: [leader] });
  const client = new TitanClient(options, { clock, random: zeroes, transport });
  onTestFinished(() => client.close());
  /** Makes ten puts a second. @returns how many puts have failed in that time */
  const traffic = async (seconds: number): Promise<number> => {
    let failures = 0;
    for (let step = 0; step < 10 * seconds; step += 1) {
      client.put("k", "v").catch(() => (failures += 1));
      await clock.advanceAsync(100);
    }
    return failures;
  };
  return { clock, transport, client, traffic };
}

test("a leader that loses each new connection is tried ever more rarely, until one lasts", async () => {
  const { transport, traffic } = start({ endpoints: ["n1", "n2"] });
  await traffic(1);
  transport.reply = (address) => (address === "n1:7420" ? failure(UNAVAILABLE) : FINE);
  await traffic(60);
  expect(await traffic(60)).toBeLessThanOrEqual(2);

  transport.reply = () => FINE;
  await traffic(65);
  expect(transport.sent.at(-1)).toBe("n1:7420");
  transport.reply = (address) => (address === "n1:7420" ? failure(UNAVAILABLE) : FINE);
  await traffic(0.1);
  transport.reply = () => FINE;
  await traffic(1);
  expect(transport.sent.at(-1)).toBe("n1:7420");
});

test("few calls are lost on the new connections to a leader that answers no put or probe", async () => {
  const { transport, traffic } = start({ endpoints: ["n1", "n2"] });
  await traffic(1);
  transport.reply = (address) => (address === "n1:7420" ? "silence" : FINE);
  transport.ignoresProbes.add("n1:7420");
  await traffic(60);
  expect(await traffic(60)).toBeLessThanOrEqual(15);
});

test("an avoided node is dialled at once if no other works", async () => {
  const { transport, traffic } = start({ endpoints: ["n1", "n2"] });
  await traffic(1);
  transport.reply = (address) => (address === "n1:7420" ? failure(UNAVAILABLE) : FINE);
  await traffic(35);
  transport.reply = () => FINE;
  for (const address of ["n2:7420", "n3:7420"]) transport.cut(address);
  transport.sent.length = 0;
  await traffic(0.5);
  expect(transport.sent).toEqual(Array.from({ length: 5 }, () => "n1:7420"));
});

test.each([
  { endpoints: ["n3"] },
  { endpoints: ["n3", "n1"] },
  { endpoints: ["n3", "n2", "n1"], discovery: false },
])("a new client with %j leaves a follower that has no leader", async (options) => {
  const { clock, transport, client } = start(options, 0);
  const refusal = failure(UNAVAILABLE, "NO_LEADER", { outcome: "not-applied" });
  transport.reply = (address) => (address === "n3:7420" ? refusal : FINE);
  transport.cut("n2:7420");
  const put = client.put("k", "v");
  await clock.advanceAsync(10_000);
  expect(await put).toMatchObject({ revision: 1 });
});

test("the call after a refusal does not go to the same node while others connect", async () => {
  const { transport, client } = start({ endpoints: ["n3"], exactlyOnce: false }, 0);
  const refusal = failure(UNAVAILABLE, "PEER_UNREACHABLE", { outcome: "unknown" });
  transport.reply = (address) => (address === "n3:7420" ? refusal : FINE);
  await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "unknown" });
  await client.put("k", "v");
  expect(transport.sent).toEqual(["n3:7420", "n1:7420"]);
});

test("a new client leaves a node that answers probes, but lets its first put time out", async () => {
  const { clock, transport, client } = start({ endpoints: ["n3", "n1"] }, 0);
  const { map } = transport;
  transport.map = (...request) => ({ ...map(...request), health: { failed: [], cutOff: false } });
  transport.reply = (address) => (address === "n3:7420" ? "silence" : FINE);
  const first = client.put("k", "v").catch((error: unknown) => error);
  await clock.advanceAsync(5_100);
  expect(await first).toMatchObject({ code: "CLIENT_TIMEOUT" });
  const second = client.put("k", "v");
  await clock.advanceAsync(600);
  expect(transport.sent).toEqual(["n3:7420", "n1:7420"]);
  await second;
});
