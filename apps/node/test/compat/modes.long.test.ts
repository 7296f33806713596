/** Each system's own way to start one node and three, its calls, and the loss of a node. */

import { join } from "node:path";
import { freeAddresses } from "@titan/testkit";
import { describe, expect, test } from "vitest";
import {
  type Call,
  consecutiveAddresses,
  dial,
  expectValue,
  type Message,
  type Start,
  startProcess,
  temporaryDirectory,
  titanClient,
  until,
  withRetries,
} from "./rig.js";

interface Node {
  readonly id: string;
  readonly address: string;
  readonly raft: string;
  readonly dataDir: string;
}

interface System {
  readonly service: string;
  readonly keyspace: string;
  flags(self: Node, all: readonly Node[]): Start;
  variables(self: Node, all: readonly Node[]): Start;
  /** Makes every call, through the first and the last node. */
  exercise(first: Call, last: Call, nodes: readonly Node[]): Promise<void>;
  /** Runs once the second of three nodes is dead. */
  afterKill(call: Call, dead: Node): Promise<void>;
}

const bytes = (text: string): Buffer => Buffer.from(text);
const othersOf = (self: Node, all: readonly Node[]) => all.filter((node) => node !== self);
const raftPeers = (self: Node, all: readonly Node[]): string =>
  othersOf(self, all)
    .map(({ id, address, raft }) => `${id}|${address}|${raft}`)
    .join(",");
const namedPeers = (nodes: readonly Node[]): string =>
  nodes.map(({ id, address }) => `${id}=${address}`).join(",");
const seedOf = (self: Node, [first]: readonly Node[]): string =>
  self === first ? "" : (first?.address ?? "");

const titanKv: System = {
  service: "kvstore.KeyValueStore",
  keyspace: "default",
  flags: (self, all) => ({
    args: [
      ...["--compat", "titan-kv", "-node-id", self.id, "-data-dir", self.dataDir],
      ...["-grpc-addr", self.address, "-raft-addr", self.raft, "-peers", raftPeers(self, all)],
      ...(self === all[0] ? ["-bootstrap"] : []),
    ],
  }),
  variables: (self, all) => ({
    env: {
      TITAN_COMPAT: "titan-kv",
      NODE_ID: self.id,
      DATA_DIR: self.dataDir,
      GRPC_ADDR: self.address,
      RAFT_ADDR: self.raft,
      BOOTSTRAP: String(self === all[0]),
      PEERS: raftPeers(self, all),
      WAIT_FOR: seedOf(self, all),
    },
  }),
  async exercise(first, last) {
    const key = { key: "k" };
    expect(await first("KeyValueStore/Get", key)).toMatchObject({ found: false, error: "" });
    expect(await first("KeyValueStore/Delete", key)).toEqual({
      success: false,
      error: "key not found",
    });
    expect(await first("KeyValueStore/Put", { ...key, value: bytes("v") })).toEqual({
      success: true,
      error: "",
    });
    expect(await last("KeyValueStore/Get", key)).toEqual({
      found: true,
      value: bytes("v"),
      error: "",
    });
    await last("KeyValueStore/Delete", key);
    expect(await first("KeyValueStore/Get", key)).toMatchObject({ found: false, error: "" });
    for (const method of ["Put", "Get", "Delete"])
      expect((await first(`KeyValueStore/${method}`))["error"]).toContain("at least 1 byte");
  },
  afterKill: async () => undefined,
};

/** Without duplicates, which a put leaves if it is repeated after an unknown outcome. */
function valuesOf({ value, conflicts }: Message): string[] {
  const all: Message[] = value === null ? conflicts : [value];
  return [...new Set(all.map((one) => String(one["value"])))].sort();
}

async function exerciseClocks(first: Call, last: Call): Promise<void> {
  const key = "cart";
  const put = (call: Call, value: string, version?: Message) =>
    call("KVStore/Put", { key, value: bytes(value), version, request_id: "reused" });
  const read = async () => valuesOf(await first("KVStore/Get", { key }));
  await put(first, "empty");
  const { version } = (await last("KVStore/Get", { key }))["value"];
  const [, later] = [await put(first, "tea", version), await put(last, "jam", version)];
  const both = await last("KVStore/Get", { key });
  expect(both).toMatchObject({ status: "SUCCESS", value: null });
  expect(new Set(valuesOf(both))).toEqual(new Set(["jam", "tea"]));
  // The second writer has not seen "tea", so the clock that it got back must not replace it.
  await put(last, "more jam", later["version"]);
  expect(await read()).toContain("tea");
  const resolved = await put(
    first,
    "all",
    (await last("KVStore/Get", { key }))["conflicts"][0].version,
  );
  expect(await read()).toEqual(["all"]);

  // Counters from the future replace what is there, and no later write.
  const future = resolved["version"].entries.map((entry: Message) => ({
    ...entry,
    counter: "9223372036854775807",
  }));
  const invented = Array.from({ length: 20_000 }, (_, at) => ({
    node_id: `n${at}`,
    counter: at - 5,
  }));
  const clamped = await put(last, "invented", { entries: [...future, ...invented] });
  expect(clamped["version"].entries.length).toBeLessThan(10);
  expect(
    Math.max(...clamped["version"].entries.map((one: Message) => one["counter"])),
  ).toBeLessThan(100);
  await put(first, "after", { entries: [] });
  expect(new Set(await read())).toEqual(new Set(["after", "invented"]));
  await last("KVStore/Delete", { key, version });
  expect(new Set(await read())).toEqual(new Set(["after", "invented"]));
  await last("KVStore/Delete", { key });
  expect(await first("KVStore/Get", { key })).toMatchObject({ status: "NOT_FOUND" });
}

const kvstore: System = {
  service: "kvstore.KVStore",
  keyspace: "kvstore",
  flags: (self, all) => ({
    args: [
      ...["--compat=kvstore", `--node-id=${self.id}`, `--listen=${self.address}`],
      ...[`--peers=${all.length > 1 ? namedPeers(all) : ""}`, "--data-dir", self.dataDir],
      ..."--rf=3 --r=2 --w=2 --vnodes=128".split(" "),
    ],
  }),
  // Only these three of its settings have variables.
  variables: (self, all) => ({
    args: ["-node-id", self.id, "-listen", self.address, "-peers", namedPeers(othersOf(self, all))],
    env: { TITAN_COMPAT: "kvstore", TITAN_DATA_DIR: self.dataDir, RF: "3", R: "2", W: "2" },
  }),
  async exercise(first, last, nodes) {
    await exerciseClocks(first, last);
    expect(await first("KVStore/Delete", { key: "none" })).toMatchObject({ status: "SUCCESS" });
    for (const bad of [{ key: "" }, { consistency_w: 4 }, { consistency_r: -1 }, { ttl_ms: -1 }])
      expect(await first("KVStore/Put", { key: "bad", ...bad })).toMatchObject({ status: "ERROR" });
    expect(await first("KVStore/Get", { key: "bad", consistency_r: 4 })).toMatchObject({
      status: "ERROR",
    });
    expect(await first("KVStore/Get", { key: "bad" })).toMatchObject({ status: "NOT_FOUND" });
    expect(await first("KVStore/Put", { key: "brief", ttl_ms: 1 })).toMatchObject({
      status: "SUCCESS",
    });
    await until(
      "expiry",
      async () => (await last("KVStore/Get", { key: "brief" }))["status"] === "NOT_FOUND",
    );

    const membership = await last("Membership/GetMembership");
    expect(membership["local_node_id"]).toBe(nodes.at(-1)?.id);
    expect(membership["members"]).toMatchObject(
      nodes.map(({ id, address }) => ({ id, addr: address })),
    );
    const ring = await first("Membership/GetRing", { key: "k" });
    expect(ring).toMatchObject({ owner_id: ring["replica_ids"][0], replication_factor: 3 });
    expect(ring["replica_addrs"].toSorted()).toEqual(nodes.map(({ address }) => address));
    expect(await first("Membership/GetRing")).toMatchObject({ owner_id: "", replica_ids: [] });
    const status = nodes.length > 1 ? "OK" : "DEGRADED";
    await until(status, async () => (await first("Membership/Health"))["status"] === status);
  },
  async afterKill(call, dead) {
    const put = call("KVStore/Put", { key: "all", consistency_w: 3 });
    await expect(put).rejects.toMatchObject({ code: 14 });
    await until("the failure to be noticed", async () =>
      (await call("Membership/GetMembership"))["members"].some(
        ({ id, status }: Message) => id === dead.id && status !== "ALIVE",
      ),
    );
  },
};

const distkv: System = {
  service: "distkv.DistKV",
  keyspace: "distkv",
  flags: (self, all) => ({
    args: [
      ...["-compat=distkv", `-node-id=${self.id}`, `-address=${self.address}`],
      ...[`-data-dir=${self.dataDir}`, `-seed-nodes=${seedOf(self, all)}`],
      ..."-replicas=3 -read-quorum=2 -write-quorum=2 -mem-table-size=1024".split(" "),
    ],
  }),
  variables: (self, all) => ({
    env: {
      TITAN_COMPAT: "distkv",
      NODE_ID: self.id,
      ADDRESS: self.address,
      DATA_DIR: self.dataDir,
      SEED_NODES: seedOf(self, all),
      REPLICAS: "3",
      READ_QUORUM: "2",
      WRITE_QUORUM: "2",
      LOG_LEVEL: "INFO",
    },
  }),
  async exercise(first, last, nodes) {
    const ok = { success: true, error_message: "" };
    for (const consistency_level of ["ONE", "QUORUM", "ALL"]) {
      const key = { key: consistency_level, consistency_level };
      const { vector_clock } = await first("DistKV/Put", { ...key, value: bytes("old") });
      expect(await last("DistKV/Put", { ...key, vector_clock })).toMatchObject(ok);
      expect(await first("DistKV/Get", key)).toMatchObject({ found: true, value: bytes("") });
      expect(await last("DistKV/Delete", key)).toEqual(ok);
      expect(await first("DistKV/Get", key)).toMatchObject({ found: false, error_message: "" });
    }
    // A client that keeps its own clock never reads Titan's, and must not run into the sibling limit.
    for (let counter = 1; counter <= 70; counter += 1) {
      const vector_clock = { clocks: [{ key: "client", value: counter }] };
      expect(await first("DistKV/Put", { key: "own", vector_clock })).toMatchObject(ok);
    }
    expect(await first("DistKV/Delete", { key: "none" })).toEqual(ok);
    expect(
      (await first("DistKV/Get", { key: "k", consistency_level: 9 }))["error_message"],
    ).toContain("9");
    const items = ["a", "", "__proto__"].map((key) => ({ key, value: bytes("batch") }));
    expect(await first("DistKV/BatchPut", { items })).toMatchObject({
      success: false,
      failed_keys: [""],
    });
    expect(await last("DistKV/Get", { key: "__proto__" })).toMatchObject({ value: bytes("batch") });
    expect(await first("DistKV/BatchPut", { items: items.slice(0, 1) })).toMatchObject(ok);

    expect(await last("AdminService/AddNode", { node_id: "node1" })).toEqual(ok);
    expect((await first("AdminService/AddNode", { node_id: "other" }))["error_message"]).toContain(
      `-seed-nodes=${nodes[0]?.address}`,
    );
    expect(
      (await first("AdminService/RemoveNode", { node_address: "nowhere" }))["error_message"],
    ).toContain("no member");
    expect(await first("AdminService/Rebalance", { force: true })).toEqual({
      ...ok,
      keys_moved: 0,
    });
    const status = await first("AdminService/GetClusterStatus");
    expect(status["nodes"].map((node: Message) => node["address"]).sort()).toEqual(
      nodes.map(({ address }) => address),
    );
    expect(status["health"].total_nodes).toBe(nodes.length);
    expect(status["metrics"].total_requests).toBeGreaterThan(5);
  },
  async afterKill(call, dead) {
    const put = await call("DistKV/Put", { key: "all", consistency_level: "ALL" });
    expect(put).toMatchObject({
      success: false,
      error_message: expect.stringMatching(/replicas|within/),
    });
    await until("the failure to be noticed", async () => {
      const { health } = await call("AdminService/GetClusterStatus");
      return health.alive_nodes === 2 && Math.round(health.availability_percentage) === 67;
    });
    const removal = await withRetries(call)("AdminService/RemoveNode", {
      node_address: dead.address,
    });
    expect(removal).toEqual({ success: true, error_message: "" });
  },
};

describe.each(Object.entries({ "titan-kv": titanKv, kvstore, distkv }))("%s", (_name, system) => {
  const cases = (["flags", "variables"] as const).flatMap((style) =>
    [1, 3].map((count) => ({ style, count })),
  );
  test.each(cases)(
    "$count nodes start with its $style, serve its calls and survive a kill",
    async ({ style, count }) => {
      const directory = temporaryDirectory();
      const [addresses, rafts] = [await consecutiveAddresses(), await freeAddresses(count)];
      const nodes = rafts.map(
        (raft, at): Node => ({
          id: `node${at + 1}`,
          address: addresses[at] ?? "",
          raft,
          dataDir: join(directory, String(at)),
        }),
      );
      const processes = nodes.map((node) => startProcess(system[style](node, nodes)));
      await Promise.all(processes.map((process) => process.listening()));
      const endpoints = nodes.map(({ address }) => address);
      const client = titanClient({ endpoints }).keyspace(system.keyspace);
      for (const endpoint of endpoints) {
        await until("all replicas", async () =>
          (await client.status(endpoint)).cluster?.shards.every(
            ({ replicas, move }) =>
              move === undefined && replicas.filter(({ voter }) => voter).length === count,
          ),
        );
      }
      const first = await dial(endpoints[0] ?? "", system.service);
      const last = await dial(endpoints.at(-1) ?? "", system.service);
      await system.exercise(withRetries(first), withRetries(last), nodes);

      const service = system.service.split(".")[1];
      await withRetries(first)(`${service}/Put`, { key: "before", value: bytes("kept") });
      const victim = Math.min(1, count - 1);
      await processes[victim]?.kill();
      if (count === 1) {
        processes[0]?.start();
        await processes[0]?.listening();
      }
      await withRetries(last)(`${service}/Put`, { key: "after", value: bytes("served") });
      await expectValue(client, "before", "kept");
      await expectValue(client, "after", "served");
      if (count > 1) await system.afterKill(first, nodes[victim] as Node);
    },
    600_000,
  );
});
