/** A client stays with the cluster that it has met. */
import { beforeEach, describe, expect, test } from "vitest";
import { TitanClient } from "../src/index.js";
import type { ClientOptions } from "../src/model/options.js";
import { clusterMap } from "./fakes/cluster-map.js";
import { FakeTransport, failure, zeroes } from "./fakes/fake-transport.js";
import { failureOf } from "./fakes/harness.js";
import { NodeLikeClock, settle } from "./fakes/timers.js";

const WRONG = {
  code: "CLIENT_FAILED_PRECONDITION",
  reason: "WRONG_CLUSTER",
  outcome: "not-applied",
};

let clock: NodeLikeClock;
let transport: FakeTransport;

beforeEach(() => {
  clock = new NodeLikeClock();
  transport = new FakeTransport();
  transport.map = () => clusterMap({ leaders: [1, 2], nodes: [1, 2] });
});

function clientOf(options: ClientOptions<"string", "string">): TitanClient {
  return new TitanClient(options, { clock, random: zeroes, transport });
}

/** Lets time pass until a call has settled. */
async function passing<T>(call: Promise<T>): Promise<T> {
  const state = { isSettled: false };
  const end = (): void => {
    state.isSettled = true;
  };
  call.then(end, end);
  while (!state.isSettled) await clock.advanceAsync(50);
  return call;
}

/** All nodes are gone, and others answer at their addresses. */
function rebuild(clusterId: string): void {
  for (const address of ["n1:7420", "n2:7420"]) {
    transport.cut(address);
    transport.reach.set(address, "up");
  }
  transport.map = () => clusterMap({ leaders: [1, 2], nodes: [1, 2], clusterId });
  transport.sent.length = 0;
}

describe("a cluster that was recreated at the same addresses", () => {
  test.each(["get", "put", "scan", "watch", "lock"] as const)(
    "is not mistaken for the previous one by a %s",
    async (kind) => {
      const client = clientOf({ endpoints: ["n1"] });
      await client.get("a");
      await settle();
      rebuild("new");
      const calls = {
        get: () => client.get("a"),
        put: () => client.put("a", "v"),
        scan: async () => {
          for await (const _ of client.scan()) return;
        },
        watch: () => client.watch({ prefix: "a" }).next(),
        lock: () => client.lock("a"),
      };
      const error = await passing(failureOf(calls[kind]() as Promise<unknown>));
      expect(error).toMatchObject(WRONG);
      expect(error.message).toContain("create a new client");
      expect(transport.sent).toEqual([]);
      // A new one finds nothing wrong.
      await clientOf({ endpoints: ["n1"] }).get("a");
      await client.close();
    },
  );

  test("is not mistaken for the previous one by a client without discovery", async () => {
    const client = clientOf({ endpoints: ["n1"], discovery: false });
    await client.get("a");
    await settle();
    rebuild("new");
    expect(await passing(failureOf(client.put("a", "v")))).toMatchObject(WRONG);
    expect(transport.sent).toEqual([]);
  });

  test("does not stop a client from using the remaining nodes of its own cluster", async () => {
    const client = clientOf({ endpoints: ["n1", "n2"] });
    await client.get("a");
    await settle();
    transport.cut("n1:7420");
    transport.reach.set("n1:7420", "up");
    transport.map = (address) =>
      clusterMap({
        leaders: [1, 2],
        nodes: [1, 2],
        clusterId: address === "n1:7420" ? "new" : "c",
      });
    transport.sent.length = 0;
    await passing(client.put("a", "v"));
    await passing(client.put("b", "v"));
    expect(new Set(transport.sent)).toEqual(new Set(["n2:7420"]));
  });
});

test("endpoints that belong to two different clusters are refused before any call is sent", async () => {
  transport.map = (address) => {
    const number = address === "n1:7420" ? 1 : 2;
    return clusterMap({ leaders: [number], nodes: [number], clusterId: `c${number}` });
  };
  const client = clientOf({ endpoints: ["n1", "n2"] });
  const error = await passing(failureOf(client.put("a", "v")));
  expect(error).toMatchObject({ ...WRONG, metadata: { cluster_id: "c2", expected: "c1" } });
  expect(error.message).toContain("different clusters");
  expect(transport.sent).toEqual([]);
  await client.close();
  expect(transport.open).toBe(0);
});

test("an endpoint may be an alias of a node, and an endpoint that is down causes no failure", async () => {
  transport.reach.set("gone:7420", "silent");
  const client = clientOf({ endpoints: ["alias", "gone"] });
  await passing(client.put("a", "v"));
  expect(transport.sent).toEqual(["alias:7420"]);
});

test.each([7, 12, 16])(
  "calls succeed through a gateway that refuses to return the cluster map (%i)",
  async (status) => {
    transport.map = () => {
      throw failure(status);
    };
    const client = clientOf({ endpoints: ["n1", "n2"] });
    await passing(client.put("a", "v"));
    expect(transport.sent).toEqual(["n1:7420"]);
    await client.close();
  },
);
