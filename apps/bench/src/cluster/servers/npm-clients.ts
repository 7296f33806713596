/**
 * The clients by which Node programs reach other stores, installed by npm when they are first
 * needed: etcd3, and ioredis with a Redis server (Debian's package redis-server).
 */
import { execFileSync, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { freeAddress } from "@titan/testkit";
import { plus, type Transfer } from "../../bank.js";
import { PEERS_DIRECTORY } from "../../checkout.js";
import type { Client, Store } from "../../load.js";
import { adopt } from "../../processes.js";
import type { Stage } from "../stage.js";

interface EtcdCalls {
  put(key: Buffer | string): { value(value: Buffer): { exec(): Promise<unknown> } };
  get(key: Buffer | string): { buffer(): Promise<Buffer | null> };
}

/** Isolation 2, repeatable reads, is the fastest that keeps the total: it reads without a quorum. */
const STM_OPTIONS = { isolation: 2, retries: 10_000 };

interface Clients {
  etcd3: {
    Etcd3: new (
      options: object,
    ) => EtcdCalls & {
      stm(options: object): { transact(work: (tx: EtcdCalls) => unknown): Promise<unknown> };
      if(...condition: [string, "Create", "==", number]): {
        then(...puts: unknown[]): { commit(): Promise<unknown> };
      };
      getAll(): {
        prefix(prefix: string): { limit(count: number): { buffers(): Promise<object> } };
      };
      watch(): {
        prefix(prefix: string): {
          create(): Promise<{ on(event: "put" | "error", listener: () => void): unknown }>;
        };
      };
      close(): void;
    };
  };
  ioredis: {
    Redis: new (
      url: string,
      options: object,
    ) => {
      on(event: "error", listener: () => void): unknown;
      ping(): Promise<unknown>;
      set: Store["put"];
      get: Store["get"];
      disconnect(): void;
    };
  };
}

function load<Name extends keyof Clients>(name: Name): Clients[Name] {
  return loadClient(name) as Clients[Name];
}

export function loadClient(name: string): unknown {
  const cwd = join(PEERS_DIRECTORY, "clients");
  if (!existsSync(join(cwd, "node_modules", name))) {
    execFileSync("npm", ["install", "--no-package-lock", "--no-audit", "--no-fund"], { cwd });
  }
  return createRequire(join(cwd, "package.json"))(name);
}

type EtcdClient = Client & { readonly transfer: Transfer };

export function connectEtcd3(stage: Stage, addresses: readonly string[]): EtcdClient {
  const hosts = addresses.map((address) => `http://${address}`);
  const grpcOptions = {
    "grpc.use_local_subchannel_pool": 1,
    "grpc.max_receive_message_length": -1,
  };
  const client = stage.use(new (load("etcd3").Etcd3)({ hosts, grpcOptions }));
  return {
    list: async (prefix, limit = 0) =>
      Object.keys(await client.getAll().prefix(prefix).limit(limit).buffers()).length,
    async watch(prefix, onPut) {
      const watcher = await client.watch().prefix(prefix).create();
      watcher.on("put", onPut);
      // Closing the client fails its watches.
      watcher.on("error", () => {});
    },
    put: (key, value) => client.put(key).value(value).exec(),
    // A transaction is etcd's only call for several puts. Its condition always holds.
    putMany: (entries) =>
      client
        .if("absent", "Create", "==", 0)
        .then(...entries.map(({ key, value }) => client.put(key).value(value)))
        .commit(),
    get: (key) => client.get(key).buffer(),
    transfer: (from, to) =>
      client.stm(STM_OPTIONS).transact(async (tx) => {
        const [source, target] = await Promise.all([tx.get(from).buffer(), tx.get(to).buffer()]);
        await tx.put(from).value(plus(source, -1)).exec();
        await tx.put(to).value(plus(target, 1)).exec();
      }),
  };
}

/** One server that syncs every write, asked with autopipelining. Undefined if it is not installed. */
export async function startRedis(stage: Stage): Promise<Store | undefined> {
  try {
    execFileSync("redis-server", ["--version"]);
  } catch {
    console.error("skipping Redis: redis-server is not installed");
    return undefined;
  }
  const address = await freeAddress();
  const [host = "", port = ""] = address.split(":");
  const args = ["--bind", host, "--port", port, "--dir", stage.settings.directory, "--save", ""];
  args.push("--appendonly", "yes", "--appendfsync", "always");
  stage.use(adopt(spawn("redis-server", args, { stdio: "ignore" })));
  const client = new (load("ioredis").Redis)(`redis://${address}`, { enableAutoPipelining: true });
  stage.use({ close: () => client.disconnect() });
  // The client reconnects until the server is up; a failure that lasts rejects the calls.
  client.on("error", () => {});
  await client.ping();
  return { put: (key, value) => client.set(key, value), get: (key) => client.get(key) };
}
