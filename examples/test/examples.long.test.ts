import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { format } from "node:util";
import type * as Sdk from "@titan/client";
import { TitanClient } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { featureFlags } from "../feature-flags.js";
import { planTheDay } from "../library-or-cluster.js";
import { writeDocPrograms } from "../scripts/doc-programs.mjs";
import { shopper } from "../shop.js";

// The programs run as they are printed; their clients are the real ones, sent to the test's servers.
const target = vi.hoisted(() => ({ endpoints: [""], ports: {} }));
vi.mock("@titan/client", async (original) => {
  const sdk = await original<typeof Sdk>();
  class Redirected extends sdk.TitanClient {
    constructor(options = {}) {
      super({ ...options, endpoints: target.endpoints, timeoutMs: 120_000 }, target.ports);
    }
  }
  return { ...sdk, TitanClient: Redirected };
});

const SERVERS = {
  "test-server": async () => {
    const server = createTestServer();
    Object.assign(target, { endpoints: [server.endpoint], ports: server.ports });
    return () => server.close();
  },
  cluster: async () => {
    const cluster = await TestCluster.start({ waitTimeoutMs: 120_000 });
    Object.assign(target, {
      endpoints: cluster.nodes.map((id) => cluster.endpoint(id)),
      ports: {},
    });
    return () => cluster.shutdown();
  },
};
const DAY = ["now: wake up", "day:task:2 write, done", "day:task:3 swim", "4 keys cleared"];

function connect() {
  const client = new TitanClient();
  onTestFinished(() => client.close());
  return client;
}

test("the day planner example gives the expected plan on an embedded store", async () => {
  const directory = await mkdtemp(join(tmpdir(), "titan-example-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  expect(await planTheDay({ directory })).toEqual(DAY);
});

describe.each(Object.entries(SERVERS))("on the %s", (server, start) => {
  beforeAll(() => start());

  test("the day planner example gives the same plan as on an embedded store", async () => {
    expect(await planTheDay(target)).toEqual(DAY);
  });

  test.each(writeDocPrograms(server, ["docs/recipes.md"]))(
    "the example at $place prints its documented output",
    async ({ file, output }) => {
      const log = vi.spyOn(console, "log").mockImplementation(() => {});
      onTestFinished(() => log.mockRestore());
      await import(file);
      expect(log.mock.calls.map((line) => `${format(...line)}\n`).join("")).toBe(output);
    },
  );

  test("feature flags propagate to other clients, and survive concurrent updates and invalid values", async () => {
    await connect().put("flags:old", "true");
    const [here, there] = [await featureFlags(connect()), await featureFlags(connect())];
    await Promise.all([here.set("new", { users: ["ada"] }), there.set("new", { percent: 100 })]);
    await expect.poll(() => here.isOn("new", "bob")).toBe(true);
    await expect(here.set("new", { percent: 101 })).rejects.toThrow("percent");
    await there.set("new", { percent: 0 });
    await expect.poll(() => here.isOn("new", "bob")).toBe(false);
    expect([here.isOn("new", "ada"), here.isOn("old", "ada")]).toEqual([true, false]);
    await Promise.all([here.close(), there.close()]);
  });

  test("the shop example stores carts, limits logins, delivers messages once and deletes a user's data", async () => {
    const client = connect();
    const ada = shopper(client, "ada");
    const cartTtl = async () => (await client.getEntry("{user:ada}:cart"))?.ttlMs;
    await Promise.all([ada.add(7), ada.add(7), ada.add(9)]);
    await ada.leave();
    await ada.add(9);
    expect(await cartTtl()).toBeGreaterThan(80_000_000);
    await ada.comeBack();
    expect([await ada.cart(), await cartTtl()]).toEqual([{ 7: 2, 9: 2 }, undefined]);
    const logins = await Promise.all(Array.from({ length: 7 }, () => ada.mayLogIn()));
    expect(logins.filter(Boolean)).toHaveLength(5);
    await ada.notify("paid");
    await ada.notify("sent");
    expect(await ada.readInbox()).toMatchObject([{ value: "paid" }, { value: "sent" }]);
    expect([await ada.readInbox(), await ada.forget()]).toEqual([[], 3]);
  });
});
