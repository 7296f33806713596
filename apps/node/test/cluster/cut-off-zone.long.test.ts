/** Six processes in three zones, each on a loopback address of its own. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { TitanClient } from "@titan/client";
import {
  freeAddress,
  ManagedProcess,
  ProxyNetwork,
  TcpProxy,
  waitUntil,
  withTemporaryDirectory,
} from "@titan/testkit";
import { Ledger } from "@titan/testkit/history";
import { expect, test } from "vitest";
import { assertLedger, underLoad } from "../harness/load.js";

const SERVER = join(import.meta.dirname, "..", "..", "bin", "titan-node.js");
const REPLACE_AFTER_MS = 10_000;
/** The letter names the zone. */
const IDS = ["a1", "b1", "c1", "a2", "b2", "c2"];
const KEYSPACES = ["default", "carts"];

/** Nodes reach both ports of each other through proxies, and clients connect directly. */
async function startZones(directory: string) {
  const network = await ProxyNetwork.create([]);
  const grpcLink = { isBlocked: false, delayMs: 0 };
  const nodes = [];
  for (const [place, id] of IDS.entries()) {
    const host = `127.0.0.${place + 2}`;
    const grpc = (await freeAddress()).replace("127.0.0.1", host);
    const raft = (await freeAddress()).replace("127.0.0.1", host);
    await network.add(raft);
    const proxy = await TcpProxy.listen({ target: grpc, host, weather: () => grpcLink });
    nodes.push({
      id,
      grpc,
      raft,
      proxy,
      entry: `${id}@${proxy.address}@${network.addressOf(place)}`,
    });
  }
  const peers = nodes.map(({ entry }) => entry).join();
  const proxies = nodes.map(({ proxy }) => proxy);
  const addresses = nodes.map(({ grpc }) => grpc);
  const processes = nodes.map(({ id, grpc, raft }) => {
    const args = [
      ["--node-id", id, "--zone", id.charAt(0), "--data-dir", join(directory, id)],
      ["--grpc-addr", grpc, "--raft-addr", raft, "--peers", peers],
      ["--shards", "4", "--replace-after", `${REPLACE_AFTER_MS}ms`],
    ];
    return new ManagedProcess({ name: id, script: SERVER, args: args.flat() });
  });
  for (const one of processes) one.start();
  const placesOf = (ids: string[]) => ids.map((id) => IDS.indexOf(id));
  return {
    processes,
    connect: (ids: string[]) =>
      new TitanClient({
        endpoints: placesOf(ids).map((place) => addresses[place]!),
        discovery: false,
        timeoutMs: 60_000,
      }),
    /** A gRPC proxy cannot tell who calls, so this blocks gRPC between all nodes. */
    partition(one: string[], other: string[]) {
      network.part(placesOf(one), placesOf(other));
      grpcLink.isBlocked = true;
      for (const proxy of proxies) proxy.changed();
    },
    heal() {
      network.heal();
      grpcLink.isBlocked = false;
      for (const proxy of proxies) proxy.changed();
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(processes.map((one) => one.kill()));
      await Promise.all([network, ...proxies].map((one) => one.close()));
    },
  };
}

/** Waits until exactly these nodes serve, and each shard has three voters that cover their zones. */
function waitForReplicasOn(ids: string[], client: TitanClient) {
  const zonesOf = (names: string[]) => new Set(names.map((id) => id.charAt(0)));
  const probe = async () => {
    await sleep(500);
    const { nodes, shards, metaLeader } = (await client.status()).cluster!;
    const serving = nodes.filter(({ reachable, state }) => reachable && state === "active");
    expect(new Set(serving.map(({ nodeId }) => nodeId))).toEqual(new Set(ids));
    for (const { replicas } of shards) {
      expect(replicas.map(({ voter, reachable }) => voter && reachable)).toEqual([
        true,
        true,
        true,
      ]);
      expect(zonesOf(replicas.map(({ nodeId }) => nodeId))).toEqual(zonesOf(ids));
    }
    return metaLeader;
  };
  return waitUntil(probe, { what: `all replicas on ${ids.join()}`, timeoutMs: 180_000 });
}

function createWriter(client: TitanClient, keyspace: string, side: string) {
  const ledger = new Ledger();
  const write = async (round: number) => {
    const key = `${side}-${round}`;
    const [result] = await Promise.allSettled([
      client.keyspace(keyspace).put(key, key, { timeoutMs: 5_000 }),
      sleep(100),
    ]);
    ledger.record(key, key, result.status === "fulfilled" ? "ok" : "unknown");
  };
  return { keyspace, ledger, write };
}

async function waitForWrites(writers: { ledger: Ledger }[]) {
  for (const { ledger } of writers) {
    const goal = ledger.acknowledged().length + 5;
    await waitUntil(() => ledger.acknowledged().length >= goal, { what: "acknowledged writes" });
  }
}

// Other systems have only one loopback address by default.
test.runIf(process.platform === "linux")(
  "a zone that is partitioned for three times --replace-after rejoins with all nodes and loses no write",
  { timeout: 600_000 },
  () =>
    withTemporaryDirectory("titan-zones", async (directory) => {
      await using cluster = await startZones(directory);
      await Promise.all(cluster.processes.map((one) => one.listening()));
      await using client = cluster.connect(IDS);
      await waitUntil(
        () => client.admin.createKeyspace("carts", { quorum: true }).then(() => true),
        {
          what: "the quorum keyspace",
        },
      );
      const metaLeader = await waitForReplicasOn(IDS, client);
      const zone = IDS.filter((id) => id.startsWith(metaLeader.charAt(0)));
      const others = IDS.filter((id) => !zone.includes(id));
      await using inside = cluster.connect(zone);
      await using outside = cluster.connect(others);
      const majority = KEYSPACES.map((name) => createWriter(outside, name, "outside"));
      const writers = [
        ...majority,
        ...KEYSPACES.map((name) => createWriter(inside, name, "inside")),
      ];
      const writes = writers.map(({ write }) => write);

      await underLoad(writes, async () => {
        await waitForWrites(writers);
        cluster.partition(zone, others);
        await sleep(3 * REPLACE_AFTER_MS);
        await waitForReplicasOn(others, outside);
        await waitForWrites(majority);
        cluster.heal();
        await waitForReplicasOn(IDS, outside);
        await waitForWrites(writers);
      });

      expect(cluster.processes.filter(({ isRunning }) => !isRunning)).toEqual([]);
      for (const { keyspace, ledger } of writers) {
        const found: [string, string | undefined][] = [];
        for (const key of ledger.keys())
          found.push([key, await inside.keyspace(keyspace).get(key)]);
        assertLedger(ledger, found, keyspace);
      }
    }),
);
