import { once } from "node:events";
import { createServer } from "node:net";
import { expect, test } from "vitest";
import { AddressPool } from "./free-addresses.js";

const portOf = (address: string) => Number(address.split(":")[1]);

test("address pools never overlap, and avoid the system's ephemeral ports", async () => {
  const pools = Array.from({ length: 40 }, () => new AddressPool());
  const addresses = (await Promise.all(pools.map((pool) => pool.take(70)))).flat();
  await Promise.all(pools.map((pool) => pool.close()));
  expect(new Set(addresses).size).toBe(40 * 70);
  expect(Math.max(...addresses.map(portOf))).toBeLessThan(32_768);
});

test("an address pool skips a port that is already in use", async () => {
  const pool = new AddressPool();
  const next = portOf((await pool.take(1))[0] ?? "") + 1;
  const server = createServer().listen(next, "127.0.0.1");
  await once(server, "listening");
  const ports = (await pool.take(3)).map(portOf);
  server.close();
  await pool.close();
  expect(ports).not.toContain(next);
});

test("a closed pool releases its block of ports, so that later pools can reuse it", async () => {
  for (let round = 0; round < 400; round += 1) {
    const pool = new AddressPool();
    expect(await pool.take(1)).toHaveLength(1);
    await pool.close();
  }
});
