/** `TITAN_SEED` is the first seed, and `TITAN_RUNS` the number of steps for each collection. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { TitanClient } from "@titan/client";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import {
  canInstallRelease,
  checkoutOf,
  lastRelease,
} from "../../../../apps/node/test/releases/install-release.mjs";
import { BACKENDS, type Db } from "../backends.js";
import { playQueries } from "./query-model.js";

const RELEASE = lastRelease();
const seed = Number(process.env["TITAN_SEED"] ?? 1);
const steps = Number(process.env["TITAN_RUNS"] ?? 60);
const timeoutMs = 120_000;

const ALL_BACKENDS: typeof BACKENDS = {
  ...BACKENDS,
  async "disk index"() {
    const db = await Bitcask.open("/db", {
      index: "disk",
      ports: { fileSystem: new MemoryFileSystem() },
    });
    return { view: (values) => db.view({ values }), close: () => db.close() };
  },
  // Each node lacks some of the shards.
  async "16 shards on five nodes"() {
    const cluster = await TestCluster.start({
      nodes: 5,
      shards: 16,
      requestTimeout: timeoutMs,
      waitTimeoutMs: timeoutMs,
    });
    const client = new TitanClient({
      endpoints: cluster.nodes.map((id) => cluster.endpoint(id)),
      timeoutMs,
    });
    return {
      view: (values) => client.view({ values }),
      close: () => client.close().then(() => cluster.shutdown()),
    };
  },
};

describe.each(Object.entries(ALL_BACKENDS))("%s", (_, start) => {
  let db: Db;
  beforeAll(async () => {
    const backend = await start();
    db = backend.view("string");
    return backend.close;
  }, 2 * timeoutMs);

  test.for(["posts", "{blog}posts"])(
    "random queries of %s equal those of an array",
    { timeout: 900_000 },
    async (name) => {
      await expect(playQueries(db, name, seed + name.length, steps)).resolves.toBeUndefined();
    },
  );
});

async function freeAddress(): Promise<string> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return `127.0.0.1:${port}`;
}

test.runIf(canInstallRelease(RELEASE))(
  "a node of the last release gives the same results",
  { timeout: 900_000 },
  async () => {
    const program = join(checkoutOf(RELEASE), "apps/node/bin/titan-node.js");
    const directory = await mkdtemp(join(tmpdir(), "titan-queries-"));
    const [grpc, raft] = [await freeAddress(), await freeAddress()];
    const flags = [
      "--node-id",
      "n1",
      "--data-dir",
      directory,
      "--grpc-addr",
      grpc,
      "--raft-addr",
      raft,
    ];
    const node = spawn(process.execPath, [program, ...flags, "--bootstrap", "--shards", "2"], {
      stdio: "ignore",
    });
    const exit = once(node, "exit");
    onTestFinished(async () => {
      node.kill("SIGKILL");
      await exit;
      await rm(directory, { recursive: true });
    });
    await using db = new TitanClient({ endpoints: [grpc], timeoutMs });
    await expect.poll(() => db.put("ready", "yes"), { timeout: timeoutMs }).toBeDefined();
    await playQueries(db as Db, "posts", seed, steps);
  },
);
