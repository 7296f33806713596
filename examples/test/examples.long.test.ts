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
import { featureFlags as releasedFlags } from "./released/feature-flags.js";
import { jobQueue } from "./released/job-queue.js";
import { shopper as releasedShopper } from "./released/shop.js";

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

  describe("a job queue that uses the API of release e77ed7d", () => {
    test("each due job is processed by exactly one of the workers", async () => {
      const queue = jobQueue<number>(connect(), "shared", 600_000);
      await queue.add(-1, 3_600_000);
      await Promise.all([0, 1, 2, 3, 4, 5].map((job) => queue.add(job, job % 2)));
      const done: number[] = [];
      const work = async () => {
        while (done.length < 6) await queue.runNext((job) => done.push(job), 20);
      };
      await Promise.all([work(), work(), work()]);
      await queue.runNext((job) => done.push(job), 1);
      expect(done.toSorted((a, b) => a - b)).toEqual([0, 1, 2, 3, 4, 5]);
    });

    test("a waiting worker gets a job that is added", async () => {
      const queue = jobQueue<string>(connect(), "waiting");
      const run = vi.fn();
      await Promise.all([queue.runNext((job) => run(job), 600_000), queue.add("job")]);
      expect(run.mock.calls).toEqual([["job"]]);
    });

    test("a job that loses its worker, then fails, becomes a dead letter", async () => {
      const queue = jobQueue<string>(connect(), "failing", 20, 2);
      await queue.add("poison");
      const worker = connect();
      const doomed = jobQueue<string>(worker, "failing", 20, 2);
      await new Promise((taken) => void doomed.runNext(() => new Promise(taken)));
      await worker.close();
      const fail = vi.fn().mockRejectedValue(new Error("failed"));
      const dead = [];
      while (dead.length === 0) {
        await queue
          .runNext((job) => fail(job), 20)
          .catch((error) => expect(error.message).toBe("failed"));
        for await (const job of queue.deadLetters()) dead.push(job);
      }
      expect([dead, fail.mock.calls]).toEqual([["poison"], [["poison"]]]);
    });
  });

  describe.each([
    { api: "today", featureFlags, shopper },
    {
      api: "e77ed7d",
      featureFlags: releasedFlags,
      shopper: releasedShopper,
    },
  ])("with the API of $api", ({ api, featureFlags, shopper }) => {
    test("feature flags propagate to other clients, and survive concurrent updates and invalid values", async () => {
      await connect().put("flags:old", "true");
      const [here, there] = [await featureFlags(connect()), await featureFlags(connect())];
      await Promise.all([here.set(api, { users: ["ada"] }), there.set(api, { percent: 100 })]);
      await expect.poll(() => here.isOn(api, "bob")).toBe(true);
      await expect(here.set(api, { percent: 101 })).rejects.toThrow("percent");
      await there.set(api, { percent: 0 });
      await expect.poll(() => here.isOn(api, "bob")).toBe(false);
      expect([here.isOn(api, "ada"), here.isOn("old", "ada")]).toEqual([true, false]);
      await Promise.all([here.close(), there.close()]);
    });

    test("the shop example stores carts, limits logins, delivers messages once and deletes a user's data", async () => {
      const client = connect();
      const ada = shopper(client, api);
      const cartTtl = async () => (await client.getEntry(`{user:${api}}:cart`))?.ttlMs;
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
});
