import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { selectMode } from "../config/foreign-settings.js";
import { type ConfigInput, loadConfig } from "../config/load-config.js";
import type { Environment } from "../config/sources.js";
import { openMode } from "./open-mode.js";

const CONTAINER = { TITAN_CONTAINER_HOSTNAME: "3f2a" };

/** The directory /old holds the data of node "old". */
function load(line: string, environment: Environment = {}) {
  const { mode, rest } = selectMode(line.split(" ").filter(Boolean), environment);
  const readFile = (path: string): string => {
    if (path === "/old/node.json") return '{"nodeId":"old"}';
    throw new Error("ENOENT");
  };
  const input: ConfigInput = { arguments: rest, environment, readFile };
  const command = loadConfig(mode === undefined ? input : openMode(mode, input).input);
  assert(command.type === "serve");
  const peers = command.settings.peers.map((peer) => Object.values(peer).join(" "));
  return { ...command.settings, peers, warnings: command.warnings };
}

describe("titan-kv", () => {
  test("uses the default settings of titan-kv", () => {
    expect(load("--compat titan-kv")).toMatchObject({
      nodeId: "node1",
      grpcAddr: "0.0.0.0:50051",
      raftAddr: "0.0.0.0:12000",
      dataDir: "./data",
      warnings: [],
    });
    expect(load("--compat titan-kv -address localhost:8080").raftAddr).toBe("localhost:12000");
  });

  test("nodes whose peer lists omit themselves compute the same full list", () => {
    const peers = ["a localhost:1 localhost:2", "b localhost:3 localhost:4"];
    const start = "--compat titan-kv -node-id";
    expect(
      load(`${start} a -grpc-addr :1 -raft-addr :2 -bootstrap -peers b|localhost:3|localhost:4`),
    ).toMatchObject({ peers });
    expect(
      load(`${start} b -grpc-addr :3 -raft-addr :4 -peers a|localhost:1|localhost:2`),
    ).toMatchObject({ peers, warnings: [] });
  });

  test("a container is known by its node ID", () => {
    const variables = {
      NODE_ID: "b",
      GRPC_ADDR: ":3",
      RAFT_ADDR: ":4",
      BOOTSTRAP: "False",
      PEERS: "a|a:1|a:2",
      WAIT_FOR: "a:1",
    };
    expect(load("", { ...CONTAINER, ...variables, TITAN_COMPAT: "titan-kv" })).toMatchObject({
      peers: ["a a:1 a:2", "b b:3 b:4"],
      advertiseGrpcAddr: "b:3",
      advertiseRaftAddr: "b:4",
      dataDir: "/data",
      warnings: [],
    });
  });

  test("a follower without peers is refused, unless it joins or has data", () => {
    const follower = "--compat titan-kv -raft-addr :12001";
    expect(() => load(follower)).toThrow(/separate cluster: add --join/);
    expect(load(`${follower} --join a:1`).join).toEqual(["a:1"]);
    expect(load(`${follower} -data-dir /old`).nodeId).toBe("old");
  });
});

describe("kvstore", () => {
  test("peer ports are the client ports plus 10000, and each node has its own directory", () => {
    expect(
      load("--compat kvstore --node-id=n2 --listen=:50052 --peers=n1=127.0.0.1:50051"),
    ).toMatchObject({
      peers: ["n1 127.0.0.1:50051 127.0.0.1:60051", "n2 127.0.0.1:50052 127.0.0.1:60052"],
      raftAddr: "0.0.0.0:60052",
      dataDir: "./data/n2",
      autoJoin: true,
      warnings: [],
    });
    expect(load("--compat kvstore --listen=h:60000").raftAddr).toBe("h:50000");
  });

  test.each(["--peers=", "--peers=node1=h:50051"])("%s starts a single node", (peers) => {
    expect(load(`--compat kvstore ${peers}`)).toMatchObject({ autoJoin: false, warnings: [] });
  });
});

describe("distkv", () => {
  const pods = [0, 1, 2].map((at) => `kv-${at}.headless.svc:8080`).join(",");

  test("translates distkv's flags, which override its environment variables", () => {
    const line =
      "-compat distkv -replicas 5 -replicas 4 --heartbeat-interval=1.5s -dead-timeout 1m30s -virtual-nodes 9 " +
      "-mem-table-size 1024 -bloom-filter-bits 12 -compaction-threshold 6 -gossip-fanout 3 -tls-ca-file=";
    expect(load(line, { REPLICAS: "4", LOG_LEVEL: "FATAL", ADDRESS: "h:1" })).toMatchObject({
      replicationFactor: 4,
      probeInterval: 1500,
      heartbeatInterval: 100,
      suspicionTimeout: 90_000,
      virtualNodes: 9,
      index: "disk",
      indexMemtableBytes: 65_536,
      indexFilterBits: 12,
      indexCompactionThreshold: 6,
      logLevel: "error",
      grpcAddr: "h:1",
      warnings: expect.arrayContaining([
        expect.stringContaining("using 65536"),
        "-gossip-fanout has no equivalent in Titan, and is ignored",
      ]),
    });
  });

  test("pods that list themselves bootstrap a cluster, and later ones join by their full names", () => {
    const pod = (id: string) =>
      load("--compat distkv", { ...CONTAINER, NODE_ID: id, SEED_NODES: pods });
    expect(pod("kv-1")).toMatchObject({
      autoJoin: true,
      join: [],
      advertiseGrpcAddr: "kv-1.headless.svc:8080",
      warnings: [],
    });
    expect(pod("kv-1").peers).toEqual(pod("kv-2").peers);
    expect(pod("kv-3")).toMatchObject({
      join: pods.split(","),
      advertiseRaftAddr: "kv-3.headless.svc:0",
    });
  });

  test("a node does not wait to join itself", () => {
    expect(load("--compat distkv -seed-nodes 127.0.0.1:8080").join).toEqual([]);
    expect(load("--compat distkv -seed-nodes localhost:8080,localhost:8081")).toMatchObject({
      join: ["localhost:8081"],
      warnings: [expect.stringContaining("without seeds")],
    });
  });

  test.each([
    "-node-id 10 -seed-nodes 10.0.0.1:8080",
    "-node-id db -address db:8081 -seed-nodes db:8080",
  ])("%s does not mistake the seed for itself", (line) => {
    const join = line.split(" ").slice(-1);
    expect(load(`--compat distkv ${line}`)).toMatchObject({ join, peers: [] });
  });

  test("a seed without a host is on this machine, and an empty flag outranks the variable", () => {
    expect(load("--compat distkv -seed-nodes :1,:2").join).toEqual(["localhost:1", "localhost:2"]);
    expect(load("--compat distkv -seed-nodes=", { SEED_NODES: "a:1" }).join).toEqual([]);
  });

  test("distkv's TLS flags need -tls-enabled, but Titan's TLS variables do not", () => {
    const files = "--compat distkv -tls-cert-file c -tls-key-file k";
    expect(load(files).warnings).toContainEqual(expect.stringContaining("all ports use plaintext"));
    expect(load(`${files} -tls-enabled=T`)).toMatchObject({
      tlsEnabled: true,
      tlsClientAuth: "NoClientCert",
    });
    const variables = { TITAN_TLS_CERT_FILE: "c", TITAN_TLS_KEY_FILE: "k" };
    expect(load("--compat distkv", variables).tlsEnabled).toBeUndefined();
    const enabled = { ...variables, TITAN_TLS_ENABLED: "true" };
    expect(load("--compat distkv", enabled).tlsClientAuth).toBeUndefined();
  });
});

test.each([
  ["--compat redis", "expected one of titan-kv, kvstore, distkv"],
  ["--compat", "expected one of"],
  ["--compat kvstore --compat distkv", "twice"],
  [
    "--compat kvstore --r 4",
    '--r: "4": expected a whole number from 1 to the number of replicas (3)',
  ],
  ["--compat kvstore --w=-1", "from 1 to"],
  ["--compat distkv -replicas 1 -write-quorum 2", "(1, set by -replicas)"],
  ["--compat distkv -replicas many", '-replicas: "many"'],
  ["--compat distkv -address nowhere", '-address: "nowhere": expected HOST:PORT'],
  ["--compat distkv -address -node-id a", "-address needs a value"],
  ["--compat distkv -seed-nodes h", '-seed-nodes: "h": expected HOST:PORT'],
  ["--compat distkv -dead-timeout 5", "expected a duration"],
  ["--compat distkv -listen :1", "is --grpc-addr. It is accepted with --compat kvstore"],
  ["--compat kvstore --peers h:1", "expected ID=HOST:PORT"],
  ["--compat kvstore --peers node1=h:1,b=h:2 --raft-addr h:3", "ID@GRPC@RAFT"],
  ["--compat titan-kv -seed-nodes h:1", "is --join. It is accepted with --compat distkv"],
  ["-node-id=a", "is --node-id. It is accepted with --compat titan-kv, kvstore or distkv"],
  ["--r=2", "quorum keyspace"],
  ["--node-id a --peers a=h:1", "--compat kvstore"],
  ["--join :7420", "the host is missing"],
])("%s is refused", (line, message) => {
  expect(() => load(line)).toThrow(message);
});

describe("without a compatibility mode", () => {
  test(":PORT listens on all interfaces", () => {
    expect(load("--grpc-addr :1 --http-addr=:3", { TITAN_RAFT_ADDR: ":2" })).toMatchObject({
      grpcAddr: "0.0.0.0:1",
      raftAddr: "0.0.0.0:2",
      httpAddr: "0.0.0.0:3",
      warnings: [],
    });
  });

  test("SEED_NODES without its mode is reported, unless --join replaces it", () => {
    const seeds = { ...CONTAINER, SEED_NODES: "a:1" };
    expect(load("", seeds).warnings).toEqual([
      expect.stringMatching(/SEED_NODES.*--compat distkv; Titan's equivalent is --join/),
    ]);
    expect(load("--join b:1", seeds).warnings).toEqual([]);
  });

  test.each(["node1", "a,b", "10.0.0.1"])("SEED_NODES=%s, without a port, is refused", (seeds) => {
    expect(() => load("--compat distkv", { SEED_NODES: seeds })).toThrow(/SEED_NODES.*port/is);
  });

  test("other products' environment variables cause warnings only if their values look like node settings", () => {
    const theirs = {
      ADDRESS: "0.0.0.0:8080",
      R: "2",
      NODE_ID: "a",
      PEERS: "a|a:1|a:2",
      LOG_LEVEL: "debug",
    };
    const { warnings, nodeId } = load("", theirs);
    expect([warnings.length, nodeId]).toEqual([5, undefined]);
    const unrelated = { ADDRESS: "1 Main Street", R: "/usr/bin/R", PEERS: "12", SEED_NODES: "7" };
    expect(load("", unrelated).warnings).toEqual([]);
  });
});
