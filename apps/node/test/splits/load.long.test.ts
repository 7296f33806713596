/** Without faults, no call of the SDK fails or is repeated while a cluster grows. */

import { setTimeout as pause } from "node:timers/promises";
import { TitanClient } from "@titan/client";
import { expect, onTestFinished, test } from "vitest";
import { partsOf } from "../../src/wiring/running-node.js";
import { text } from "../support/routed-shard.js";
import { RoutingRig } from "./routing-rig.js";

const MAX_ROUNDS = 5_000;
const ACCOUNTS = Array.from({ length: 8 }, (_, at) => `account/${at}`);

test("every kind of call works while one shard splits into four", {
  timeout: 600_000,
}, async () => {
  const rig = await RoutingRig.start({ nodes: 3, requestTimeout: 60_000, electionTimeout: 3_000 });
  const connect = (id: string) => {
    const client = new TitanClient({ endpoints: [rig.cluster.endpoint(id)], timeoutMs: 60_000 });
    onTestFinished(() => client.close());
    return client;
  };
  const [a, b, c] = [connect("n1"), connect("n2"), connect("n3")];
  await a.batch(ACCOUNTS.map((key) => ({ type: "put", key, value: "100" })));
  await a.admin.createKeyspace("carts", { quorum: true });
  await rig.cluster.until("all nodes have the keyspace", () =>
    rig.cluster.running.every((id) => partsOf(rig.cluster.node(id)).cluster.quorum.isServing),
  );
  const splits = { areDone: false };
  const repeat = async (work: (round: number) => Promise<void>): Promise<void> => {
    for (let round = 1; round <= MAX_ROUNDS && (!splits.areDone || round < 3); round += 1)
      await work(round);
  };
  let token = 0;
  const loads = Promise.all([
    repeat(async (round) => {
      const key = `key/${round % 16}`;
      await a.put(key, String(round));
      expect(await b.get(key)).toBe(String(round));
      expect(await c.get(key, { consistency: "stale", maxStalenessMs: 60_000 })).toSatisfy(
        (value) => Number(value ?? 0) <= round,
      );
    }),
    repeat(async (round) => {
      for (const key of ["x", "y", "z"]) expect((await b.increment(key)).value).toBe(round);
    }),
    repeat(async (round) => {
      const [from, to] = [ACCOUNTS[round % 8]!, ACCOUNTS[(round + 3) % 8]!];
      await c.transaction(async (tx) => {
        tx.put(from, String(Number(await tx.get(from)) - 1));
        tx.put(to, String(Number(await tx.get(to)) + 1));
      });
    }),
    repeat(async () => {
      const keys = [];
      for await (const { key } of a.entries({ prefix: "account/" })) keys.push(key);
      expect(keys).toEqual(ACCOUNTS);
    }),
    repeat(async (round) => {
      const keys = [0, 1, 2, 3, 4, 5].map((at) => `job/${round}/${at}`);
      await b.batch(keys.map((key) => ({ type: "put", key, value: "v" })));
      const taken = await c.take({ prefix: "job/", limit: 4 });
      expect(taken.map(({ key }) => key)).toEqual(keys.slice(0, 4));
      expect(await a.deleteRange({ prefix: "job/" })).toBe(2);
    }),
    repeat(async (round) => {
      await Promise.all(ACCOUNTS.map((key) => b.keyspace("carts").put(key, String(round))));
      const values = [];
      for await (const { value } of c.keyspace("carts").entries()) values.push(value);
      expect(values).toEqual(ACCOUNTS.map(() => String(round)));
    }),
    repeat(async () => {
      const lock = await b.lock("lock", { ttlMs: 600_000 });
      expect(lock.token).toBeGreaterThan(token);
      token = lock.token;
      await lock.release();
    }),
  ]);
  await Promise.all([loads, rig.split(0, 1, 0).finally(() => (splits.areDone = true))]);
  const balances = await Promise.all(ACCOUNTS.map((key) => a.get(key)));
  expect(balances.reduce((sum, one) => sum + Number(one), 0)).toBe(800);
});

test("a stale read with an age bound waits for a new shard's first leader", async () => {
  const rig = await RoutingRig.start({ nodes: 3, requestTimeout: 60_000, electionTimeout: 3_000 });
  const level = { consistency: "stale", maxStalenessMs: 60_000, atLeast: new Map() } as const;
  const keys = Array.from({ length: 8 }, (_, eighth) => rig.keyIn(eighth));
  await rig.write(keys, "v");
  const splits = { areDone: false };
  const read = async (id: string, key: Uint8Array): Promise<void> => {
    const { router } = rig.cluster.node(id);
    for (let round = 0; round < 100_000 && !splits.areDone; round += 1) {
      const { keyspace, limits } = rig.call();
      expect(text((await router.get(keyspace, key, level, limits)).entry?.value)).toBe("v");
      await pause(2);
    }
  };
  await Promise.all([
    ...rig.cluster.running.flatMap((id) => keys.map((key) => read(id, key))),
    rig.split(0, 1, 0, 2, 1, 3, 0).finally(() => (splits.areDone = true)),
  ]);
});
