import { sleep } from "@titan/platform";
import { expect, test } from "vitest";
import { FakeTransport, zeroes } from "../../test/fakes/fake-transport.js";
import { NodeLikeClock } from "../../test/fakes/timers.js";
import { parseEndpoint } from "../model/endpoint-address.js";
import type { Transport } from "../model/ports.js";
import { EndpointPool } from "./endpoint-pool.js";

/** The host `slow` takes 20 s to resolve, and `back` refuses connections for 3 s. */
function poolOf(...hosts: string[]) {
  const clock = new NodeLikeClock();
  const backAtMs = clock.monotonicMs() + 3_000;
  const inner: Transport = new FakeTransport();
  const transport: Transport = {
    resolveHost: (host) =>
      host === "slow" ? sleep(clock, 20_000).then(() => ["10.0.0.1"]) : undefined,
    connect: async (endpoint, ...rest) => {
      if (endpoint.host === "back" && clock.monotonicMs() < backAtMs) throw new Error("refused");
      return inner.connect(endpoint, ...rest);
    },
  };
  const ports = { clock, random: zeroes, transport };
  const pool = new EndpointPool(hosts.map(parseEndpoint), ports, {
    check: async () => {},
    connectTimeoutMs: 1_000,
    onLeader: () => {},
    logger: () => {},
  });
  return { clock, pool };
}

test("a DNS lookup does not count against the connect timeout, and errors mention the lookup", async () => {
  const { clock, pool } = poolOf("slow");
  const route = pool.connect();
  await clock.advanceAsync(5_000);
  expect(pool.problem()).toEqual({
    suffix: expect.stringContaining("the DNS lookup of slow has not finished"),
    metadata: { layer: "dns", lookup: "pending" },
  });
  await clock.advanceAsync(15_000);
  expect((await route).connection.isUp()).toBe(true);
});

test("a slow DNS lookup does not keep calls from using an endpoint that has recovered", async () => {
  const { clock, pool } = poolOf("slow", "back");
  const route = pool.connect();
  await clock.advanceAsync(20_000);
  expect((await route).link.endpoint.host).toBe("back");
});

test("closing ends the wait for a DNS lookup", async () => {
  const { pool } = poolOf("slow");
  const route = pool.routeTo("slow:7420");
  pool.close();
  await expect(route).rejects.toThrow("the client is closed");
});
