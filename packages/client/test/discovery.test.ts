/**
 * How the client finds the leaders of its keys, and continues when what it knows is out of date.
 */
import { beforeEach, describe, expect, test } from "vitest";
import { TitanClient } from "../src/index.js";
import type { ClientOptions } from "../src/model/options.js";
import { clusterMap } from "./fakes/cluster-map.js";
import { FakeTransport, failure, type Reply, zeroes } from "./fakes/fake-transport.js";
import { failureOf } from "./fakes/harness.js";
import { NodeLikeClock, settle } from "./fakes/timers.js";

const UNAVAILABLE = 14;

let clock: NodeLikeClock;
let transport: FakeTransport;

beforeEach(() => {
  clock = new NodeLikeClock();
  transport = new FakeTransport();
  transport.map = () => clusterMap({ leaders: [1, 2] });
});

function clientOf(options: ClientOptions<"string", "string"> = {}): TitanClient {
  return new TitanClient({ endpoints: ["n1"], ...options }, { clock, random: zeroes, transport });
}

/** With the map learned and its nodes connected. "b" is a key of shard 0, "a" one of shard 1. */
async function settledClient(options: ClientOptions<"string", "string"> = {}) {
  const client = clientOf(options);
  await client.get("b");
  await settle();
  await client.get("a");
  await settle();
  transport.sent.length = 0;
  return client;
}

/** Where calls on both keys go. */
async function destinations(client: TitanClient): Promise<string[]> {
  transport.sent.length = 0;
  await client.get("b");
  await client.put("a", "v");
  return [...transport.sent];
}

describe("a client", () => {
  test("calls the leader of a key's shard once it knows it, and connects to it meanwhile", async () => {
    const client = clientOf();
    await client.get("a");
    await settle();
    expect(transport.dialled).toEqual(["n1:7420"]);
    await client.get("a");
    await settle();
    expect(transport.dialled).toEqual(["n1:7420", "n2:7420"]);
    await client.get("a");
    expect(transport.sent).toEqual(["n1:7420", "n1:7420", "n2:7420"]);
    await client.close();
    expect(transport.open).toBe(0);
  });

  test("requests the cluster map once for many calls, and again when it is outdated", async () => {
    const client = clientOf();
    await Promise.all(Array.from({ length: 100 }, (_, at) => client.get(`${at}`)));
    await settle();
    expect(transport.askedForMap).toHaveLength(1);
    await clock.advanceAsync(30_000);
    await Promise.all(Array.from({ length: 100 }, (_, at) => client.get(`${at}`)));
    await settle();
    // The idle node also got a probe, and the other one was asked whether it is of the same cluster.
    expect(transport.askedForMap).toEqual(["n1:7420", "n1:7420", "n1:7420", "n2:7420"]);
  });

  test("uses only its endpoints if discovery is off", async () => {
    const client = await settledClient({ discovery: false });
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
    // It was asked which cluster it is.
    expect(transport.askedForMap).toEqual(["n1:7420"]);
  });

  test("uses only its configured endpoints if the nodes have no cluster map", async () => {
    transport.map = () => {
      throw failure(12);
    };
    const client = await settledClient();
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
  });

  test("goes through another node while it cannot reach a leader", async () => {
    transport.reach.set("n2:7420", "refused");
    const client = await settledClient();
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
    transport.reach.set("n2:7420", "up");
    await clock.advanceAsync(1_000);
    await destinations(client);
    await settle();
    expect(await destinations(client)).toEqual(["n1:7420", "n2:7420"]);
  });

  test("backs off from an unreachable address, and uses it once it responds", async () => {
    transport.reach.set("n2:7420", "refused");
    const client = await settledClient();
    for (let second = 0; second < 600; second += 1) {
      await clock.advanceAsync(1_000);
      await destinations(client);
    }
    const tries = transport.dialled.filter((address) => address === "n2:7420").length;
    expect(tries).toBeGreaterThan(20);
    expect(tries).toBeLessThan(60);
    transport.reach.set("n2:7420", "up");
    await clock.advanceAsync(30_000);
    await destinations(client);
    await settle();
    expect(await destinations(client)).toEqual(["n1:7420", "n2:7420"]);
  });

  test("sends nothing to a discovered address that belongs to another cluster", async () => {
    transport.map = (address) =>
      clusterMap({ leaders: [1, 2], clusterId: address === "n1:7420" ? "c" : "another" });
    const client = await settledClient();
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
    transport.cut("n1:7420");
    const read = failureOf(client.get("b", { timeoutMs: 500 }));
    await clock.advanceAsync(500);
    expect((await read).code).toBe("CLIENT_UNAVAILABLE");
    expect(transport.sent).not.toContain("n2:7420");
    await client.close();
    expect(transport.open).toBe(0);
  });

  test("keeps routing a node's other shards to it after it reports NO_LEADER for one shard", async () => {
    transport.map = () => clusterMap({ leaders: [2, 2] });
    const client = await settledClient();
    expect(await destinations(client)).toEqual(["n2:7420", "n2:7420"]);
    transport.sent.length = 0;
    const replies = [failure(UNAVAILABLE, "NO_LEADER", { outcome: "not-applied" })];
    transport.reply = () => replies.shift() ?? { found: false };
    await client.put("b", "v");
    expect(transport.sent).toEqual(["n2:7420", "n1:7420"]);
    expect(await destinations(client)).toEqual(["n1:7420", "n2:7420"]);
  });

  test("follows leader hints", async () => {
    const client = await settledClient();
    expect(await destinations(client)).toEqual(["n1:7420", "n2:7420"]);
    transport.hint(1, 1);
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
  });

  test("discovers a new node from a leader hint", async () => {
    const client = await settledClient();
    transport.map = () => clusterMap({ leaders: [1, 4], nodes: [1, 2, 4], epoch: 2 });
    transport.hint(1, 4);
    await clock.advanceAsync(250);
    await destinations(client);
    await settle();
    await destinations(client);
    await settle();
    expect(await destinations(client)).toEqual(["n1:7420", "n4:7420"]);
  });

  test("does not route stale reads to the leader", async () => {
    const client = await settledClient();
    await client.get("a", { consistency: "stale" });
    expect(transport.sent).toEqual(["n1:7420"]);
  });

  test("avoids a failed leader until a leader hint names it again", async () => {
    const client = await settledClient();
    transport.map = () => clusterMap({ leaders: [1, 0] });
    const reply = transport.reply;
    transport.reply = (address): Reply =>
      address === "n2:7420"
        ? failure(UNAVAILABLE, "NOT_SERVING", { outcome: "not-applied" })
        : reply(address);
    await client.put("a", "v");
    expect(transport.sent).toEqual(["n2:7420", "n1:7420"]);
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
    transport.reply = reply;
    transport.hint(1, 2);
    await clock.advanceAsync(1_000);
    await destinations(client);
    await settle();
    expect(await destinations(client)).toEqual(["n1:7420", "n2:7420"]);
  });

  test("uses discovered nodes when all configured endpoints are gone", async () => {
    const client = await settledClient();
    transport.cut("n1:7420");
    transport.map = () => clusterMap({ leaders: [2, 3], nodes: [2, 3], epoch: 2 });
    expect(await destinations(client)).toEqual(["n2:7420", "n2:7420"]);
    await clock.advanceAsync(30_000);
    await destinations(client);
    await settle();
    await destinations(client);
    await settle();
    expect(await destinations(client)).toEqual(["n2:7420", "n3:7420"]);
  });

  test("drops the connections to nodes that have left", async () => {
    const client = await settledClient();
    expect(transport.open).toBe(2);
    transport.map = () => clusterMap({ leaders: [1, 1], nodes: [1, 3], epoch: 2 });
    await clock.advanceAsync(30_000);
    await client.get("b");
    await settle();
    expect(transport.open).toBe(1);
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
  });

  test("avoids an unresponsive node, apart from an occasional call", async () => {
    const client = await settledClient();
    const reply = transport.reply;
    transport.reply = (address) => (address === "n2:7420" ? "silence" : reply(address));
    const hung = client.get("a", { timeoutMs: 60_000 });
    await clock.advanceAsync(1_000);
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
    await clock.advanceAsync(1_000);
    const probe = client.get("a", { timeoutMs: 60_000 });
    expect(transport.sent.at(-1)).toBe("n2:7420");
    expect(await destinations(client)).toEqual(["n1:7420", "n1:7420"]);
    transport.reply = reply;
    await clock.advanceAsync(1_000);
    expect(await destinations(client)).toEqual(["n1:7420", "n2:7420"]);
    await clock.advanceAsync(1_000);
    expect(await destinations(client)).toEqual(["n1:7420", "n2:7420"]);
    await client.close();
    await Promise.allSettled([hung, probe]);
  });

  test("probes an unresponsive node with reads, each delayed by at most a second", async () => {
    const client = await settledClient();
    const reply = transport.reply;
    transport.reply = (address) => (address === "n2:7420" ? "silence" : reply(address));
    for (let second = 0; second < 6; second += 1) {
      let isDone = false;
      void client.get("a").then(() => {
        isDone = true;
      });
      await clock.advanceAsync(1_000);
      expect(isDone).toBe(true);
    }
    expect(transport.sent.filter((address) => address === "n2:7420").length).toBeGreaterThan(2);
    await client.close();
  });

  test("stops requesting the cluster map once it is closed, and leaks nothing", async () => {
    const client = await settledClient();
    await client.close();
    await settle();
    expect([transport.open, clock.timerCount]).toEqual([0, 0]);
  });
});
