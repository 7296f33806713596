/** Opened sessions that leave out a shard, and sessions in keyspaces that change their kind. */
import { once } from "node:events";
import { TokenRanges } from "@titan/ring";
import { expect, onTestFinished, test } from "vitest";
import type { TitanClient, Transport } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";
import { clusterMap } from "./fakes/cluster-map.js";
import { openingClientOf } from "./fakes/harness.js";

const [UP, DOWN] = ["{b}", "{a}"];

/** Of two shards, the second is down until `world.isDown` is cleared. */
function start() {
  const server = createTestServer({ clock: "stopped" });
  const world = {
    isDown: true,
    ignoresExtend: false,
    opened: [] as string[],
    withId: [] as boolean[],
  };
  const shards = clusterMap({ leaders: [1, 1] }).shards.map(({ start, shard }) => ({
    start,
    open: shard === 0,
  }));
  const connect: Transport["connect"] = async (...args) => {
    const connection = await server.ports.transport.connect(...args);
    const call = connection.call.bind(connection);
    connection.call = async (method, request, signal, leftMs) => {
      const extend = "extend" in request ? request.extend : undefined;
      if (method === "openSession") world.opened.push(extend ? `shard ${extend.shard}` : "new");
      if (extend && world.isDown) await once(signal, "abort");
      signal.throwIfAborted();
      const answer = await call(method, request, signal, leftMs);
      if ("writeId" in request) world.withId.push(request.writeId !== undefined);
      if (method !== "openSession" || world.ignoresExtend) return answer;
      return { ...answer, ...(extend ? { sessionId: extend.sessionId } : { partial: { shards } }) };
    };
    return connection;
  };
  const client = openingClientOf(
    [server.endpoint],
    { exactlyOnce: true, timeoutMs: 5_000 },
    { ...server.ports, transport: { connect } },
  );
  onTestFinished(() => server.close());
  return { server, client, world };
}

const WRITES: [string, (client: TitanClient, tag: string) => Promise<unknown>][] = [
  ["put", (client, tag) => client.put(tag, "v")],
  ["take", (client, tag) => client.take({ prefix: tag })],
  ["batch", (client, tag) => client.batch([UP, tag].map((key) => ({ type: "delete", key })))],
  [
    "commit",
    (client, tag) => client.transaction(async (tx) => tx.put(UP, (await tx.get(tag)) ?? "v")),
  ],
];

test.each(WRITES)("a %s waits for a session only on the shards that it uses", async (_, write) => {
  expect([UP, DOWN].map((key) => TokenRanges.even(2).rangeOf(Buffer.from(key)))).toEqual([0, 1]);
  const { server, client, world } = start();
  const blocked = [1, 2].map(() => write(client, DOWN).catch((error: unknown) => error));
  await server.advance(1);
  await write(client, UP);
  expect(world.opened).toEqual(["new", "shard 1"]);
  await server.advance(60_000);
  for (const error of await Promise.all(blocked)) {
    expect(error).toMatchObject({ outcome: "not-applied" });
  }
  world.isDown = false;
  world.opened.length = 0;
  await write(client, DOWN);
  await write(client, DOWN);
  expect(world.opened).toEqual(["shard 1"]);
});

test("if a node opens a new session instead of extending one, the client uses the new one", async () => {
  const { client, world } = start();
  await client.put(UP, "v");
  Object.assign(world, { isDown: false, ignoresExtend: true });
  for (const key of [DOWN, DOWN, UP]) await client.put(key, "v");
  expect(world.opened).toEqual(["new", "shard 1"]);
});

test.each<[string, (view: TitanClient) => Promise<unknown>]>([
  ["put", (view) => view.put(UP, "w", { retryUnknown: true })],
  ["delete", (view) => view.delete(UP)],
  ["batch", (view) => view.batch([{ type: "delete", key: UP }])],
  ["increment", (view) => view.increment(UP)],
])(
  "the first %s after a keyspace was recreated as a Raft keyspace has a write ID",
  async (_, write) => {
    const { server, client, world } = start();
    const { admin } = server.client();
    await admin.createKeyspace("carts", { quorum: true });
    const carts = client.view({ keyspace: "carts" });
    await carts.put(UP, "v");
    await admin.dropKeyspace("carts");
    await admin.createKeyspace("carts");
    await write(carts);
    expect(world.withId).toEqual([false, true]);
  },
);
