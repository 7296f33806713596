/** Commands that look at a cluster and give it orders. */
import type { ClusterStatus } from "@titan/client";
import { ClientError } from "@titan/client";
import { describe, expect, test, vi } from "vitest";
import { balancerOf } from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { type TestClient, testClient } from "./test-client.js";

const node = (nodeId: string): ClusterStatus["nodes"][number] => ({
  nodeId,
  grpcAddr: `${nodeId}:7420`,
  raftAddr: `${nodeId}:7421`,
  zone: "",
  weight: 1,
  state: "active",
  reachable: true,
  clockOffsetMs: 0,
  leads: 1,
  replicas: 2,
  version: "1",
  troubles: [],
});

const CLUSTER: ClusterStatus = {
  clusterId: "c1",
  epoch: 12,
  replicationFactor: 2,
  metaLeader: "n1",
  clockCorrectionMs: 0,
  balancer: balancerOf({ plan: { kind: "in-place", meaning: "nothing to do" } }),
  nodes: [node("n1"), { ...node("n2"), state: "draining", zone: "east", clockOffsetMs: 3 }],
  shards: [
    {
      shard: 0,
      leader: "n1",
      term: 3,
      commitIndex: 40,
      keys: 1200,
      liveBytes: 2048,
      replicas: [
        { nodeId: "n1", voter: true, lag: 0, reachable: true },
        { nodeId: "n2", voter: false, lag: 7, reachable: true },
      ],
      move: { from: undefined, to: "n2" },
    },
    {
      shard: 1,
      leader: undefined,
      term: 3,
      commitIndex: 5,
      keys: 1,
      liveBytes: 10,
      replicas: [{ nodeId: "n2", voter: true, lag: 0, reachable: false }],
      move: undefined,
    },
  ],
  divergent: [],
};

function clientOf(cluster: ClusterStatus | undefined = CLUSTER): TestClient {
  const client = testClient();
  client.cluster = cluster;
  return client;
}

describe("commands that inspect the cluster", () => {
  test("status reports problems", async () => {
    const nodes = [node("n1"), { ...node("n2"), reachable: false }];
    const divergent = [{ shard: 1, nodeId: "n2" }];
    const client = clientOf({ ...CLUSTER, nodes, divergent });
    const { stdout } = await titan(["status"], { client });
    expect(stdout).toMatch(/^cluster +c1, epoch 12$/m);
    expect(stdout).toMatch(/^nodes +n1, n2; not reachable: n2$/m);
    expect(stdout).toMatch(/^shards +2 with 2 replicas; without leader: 1; 1 replica moving$/m);
    expect(stdout).toMatch(/^balancer +nothing to do$/m);
    expect(stdout).toMatch(/^DIVERGED +shard 1 on n2: /m);
  });

  test("members prints a table", async () => {
    const { stdout } = await titan(["members"], { client: clientOf() });
    expect(stdout).toBe(
      [
        "NODE  CLIENTS  NODES    ZONE  WEIGHT  REPLICAS  LEADS  CLOCK  STATE",
        "n1    n1:7420  n1:7421  -     1       2         1      0 ms   active",
        "n2    n2:7420  n2:7421  east  1       2         1      +3 ms  leaving",
        "",
      ].join("\n"),
    );
  });

  test("members shows each node's health and last contact", async () => {
    const nodes = [
      { ...node("n1"), health: "alive", lastSeenAgoMs: 0 },
      { ...node("n2"), reachable: false, health: "dead", lastSeenAgoMs: 62_000 },
      { ...node("n3"), reachable: false, health: "suspect" },
    ] as const;
    const { stdout } = await titan(["members"], { client: clientOf({ ...CLUSTER, nodes }) });
    expect(stdout.split("\n").map((line) => line.slice(stdout.indexOf("STATE")))).toEqual([
      "STATE          HEALTH   LAST SEEN",
      "active         alive    just now",
      "not reachable  dead     1m 2s ago",
      "not reachable  suspect  unknown",
      "",
    ]);
  });

  test("shards prints a table", async () => {
    const { stdout } = await titan(["shards"], { client: clientOf() });
    expect(stdout).toBe(
      [
        "SHARD  LEADER  REPLICAS                       KEYS   DATA      REVISION  MOVE",
        "0      n1      n1 n2 (catching up, 7 behind)  1,200  2 KiB     40        → n2",
        "1      none    n2 (not reachable)             1      10 bytes  5",
        "",
      ].join("\n"),
    );
  });

  test("members and shards can print JSON", async () => {
    const members = await titan(["members", "--json"], { client: clientOf() });
    expect(JSON.parse(members.stdout)).toEqual({ nodes: CLUSTER.nodes });
    const shards = JSON.parse((await titan(["shards", "--json"], { client: clientOf() })).stdout);
    expect(shards).toMatchObject({ shards: [{ shard: 0, leader: "n1" }, { shard: 1 }] });
  });

  test("a node without a cluster says so", async () => {
    const { code, stderr } = await titan(["members"], { client: testClient() });
    expect(code).toBe(2);
    expect(stderr).toContain("is not in a cluster yet");
  });
});

test("the list of keyspaces shows their default TTLs", async () => {
  const client = clientOf();
  await client.other.admin.createKeyspace("sessions", { defaultTtlMs: 60_000 });
  const { stdout } = await titan(["keyspaces"], { client });
  expect(stdout).toBe(
    ["KEYSPACE  VALUES", "default   do not expire", "sessions  expire after 60000 ms", ""].join(
      "\n",
    ),
  );
  const json = await titan(["keyspaces", "--json"], { client });
  expect(JSON.parse(json.stdout)).toMatchObject({ keyspaces: [{ name: "default" }, {}] });
});

test("--keyspace runs a command in the given keyspace", async () => {
  const client = clientOf();
  await client.other.admin.createKeyspace("jobs");
  await titan(["put", "k", "v", "--keyspace", "jobs"], { client });
  expect(await client.storedValue("k")).toBeUndefined();
  expect((await client.storedValue("k", "jobs"))?.toString()).toBe("v");
  const { code, stderr } = await titan(["get", "k", "--keyspace", ""], { client });
  expect(code).toBe(2);
  expect(stderr).toContain("--keyspace takes the name");
});

describe("join", () => {
  const JOIN = "titan-node --node-id n3 --join n1:7420 --grpc-addr";

  test("prints the command for a new machine, with seeds that are not leaving", async () => {
    const plain = await titan(["join", "n3"], { client: clientOf() });
    expect(plain.stdout).toContain(`${JOIN} HOST:7420 --data-dir /var/lib/titan\n`);
    const words = ["join", "n3", "--grpc-addr", "10.0.0.3:7420", "--data-dir", "/d", "--json"];
    const { stdout } = await titan(words, { client: clientOf() });
    expect(JSON.parse(stdout)).toEqual({
      node: "n3",
      command: `${JOIN} 10.0.0.3:7420 --data-dir /d`,
    });
  });

  test("refuses an ID that is in use", async () => {
    const { code, stderr } = await titan(["join", "n2"], { client: clientOf() });
    expect(code).toBe(2);
    expect(stderr).toContain("the cluster already has a node n2");
  });
});

describe("commands that change the cluster", () => {
  test("leave succeeds for a node that has already left", async () => {
    const client = clientOf();
    vi.spyOn(client.admin, "leave").mockResolvedValue({ replicas: 0 });
    const { stdout } = await titan(["leave", "n2"], { client });
    expect(stdout).toBe("OK: n2 is leaving or has left; it keeps no replicas\n");
  });

  test.each([
    [4, 3, /^$/],
    [3, 3, /warning: .* only 2 replicas instead of 3, .* stops serving if either node fails/],
    [2, 3, /warning: .* only 1 replica instead of 3, .* loses all data/],
    [5, 5, /warning: .* only 4 replicas instead of 5, .* failure of only 1 node/],
  ])("leave with %i nodes and a factor of %i prints %s", async (length, factor, warning) => {
    const client = clientOf();
    const nodes = Array.from({ length }, (_, at) => node(`n${at + 1}`));
    client.cluster = { ...CLUSTER, nodes, replicationFactor: factor };
    vi.spyOn(client.admin, "leave").mockResolvedValue({ replicas: 1 });
    const { code, stderr } = await titan(["leave", "n2", "--allow-fewer-replicas"], { client });
    expect([code, stderr]).toEqual([0, expect.stringMatching(warning)]);
  });

  test("leave names its flag if too few nodes would remain, and passes it on", async () => {
    const client = clientOf();
    const message = "2 nodes cannot hold 3 replicas of each shard: use allowFewerReplicas";
    const refusal = {
      code: "CLIENT_FAILED_PRECONDITION",
      outcome: "not-applied",
      message,
    } as const;
    const call = vi.spyOn(client.admin, "leave").mockRejectedValue(new ClientError(refusal));
    const { code, stderr } = await titan(["leave", "n2", "--force"], { client });
    expect([code, stderr]).toEqual([2, expect.stringContaining("use --allow-fewer-replicas")]);
    await titan(["leave", "n2", "--allow-fewer-replicas"], { client });
    const passed = call.mock.calls.map(([, options]) => options?.allowFewerReplicas);
    expect(passed).toEqual([undefined, true]);
  });

  test("leave succeeds although the status cannot be read afterwards", async () => {
    const client = clientOf();
    vi.spyOn(client.admin, "leave").mockResolvedValue({ replicas: 0 });
    vi.spyOn(client, "status").mockRejectedValue(new Error("the node has exited"));
    expect((await titan(["leave", "n2"], { client })).code).toBe(0);
  });

  test("leave is forced only with --force", async () => {
    const client = clientOf();
    const call = vi.spyOn(client.admin, "leave").mockResolvedValue({ replicas: 0 });
    await titan(["leave", "n2"], { client });
    await titan(["leave", "n2", "--force"], { client });
    expect(call.mock.calls.map(([, options]) => options?.force)).toEqual([undefined, true]);
  });

  test.each([
    [["leave", "n2"], "leave", ["n2"], "OK: n2 is leaving; 5 replicas to move away first\n"],
    [["leave", "n2", "--cancel"], "stay", ["n2"], "OK: n2 stays\n"],
    [["transfer", "3", "n1"], "transferLeader", [3, "n1"], "OK: n1 leads shard 3\n"],
    [["balancer", "pause"], "pauseBalancer", [], "OK: The balancer is paused\n"],
    [["balancer", "resume"], "resumeBalancer", [], "OK: The balancer is running\n"],
  ] as const)("%j is sent to the cluster", async (words, method, args, said) => {
    const client = clientOf();
    // The test server has no other nodes to move shards to.
    const call = vi.spyOn(client.admin, method).mockResolvedValue({ replicas: 5 });
    const { code, stdout } = await titan(words, { client });
    expect([code, stdout]).toEqual([0, said]);
    expect(call).toHaveBeenCalledExactlyOnceWith(...args, expect.anything());
  });

  test.each([
    [[], undefined],
    [["--default-ttl", "1m"], 60_000],
  ])("a keyspace is created with %j, and dropped", async (flags, defaultTtlMs) => {
    const { code, stdout, client } = await titan(["keyspace", "create", "jobs", ...flags]);
    expect([code, stdout]).toEqual([0, "OK: Created keyspace 'jobs'\n"]);
    expect(await client.admin.listKeyspaces()).toContainEqual({ name: "jobs", defaultTtlMs });
    const dropped = await titan(["keyspace", "drop", "jobs"], { client });
    expect([dropped.code, dropped.stdout]).toEqual([0, "OK: Dropped keyspace 'jobs'\n"]);
    expect(await client.admin.listKeyspaces()).toEqual([{ name: "default" }]);
  });

  test.each([
    [["leave", "n2", "--force", "--cancel"], "--force cannot be used with --cancel"],
    [["leave"], "missing required argument"],
    [["leave", ""], "the id of the node is empty"],
    [["transfer", "x", "n1"], "a shard must be a number, not 'x'"],
    [["transfer", "-1", "n1"], ""],
    [["balancer", "stop"], "takes pause or resume"],
    [["keyspace", "make", "jobs"], "takes create or drop"],
    [["keyspace", "create"], "missing required argument"],
    [["keyspace", "drop", "jobs", "--default-ttl", "1m"], "--default-ttl applies only to create"],
  ])("%j is refused, and nothing is sent", async (words, why) => {
    const client = clientOf();
    const { code, stderr } = await titan(words, { client });
    expect(code).toBe(2);
    expect(stderr).toContain(why);
    expect(client.methods).toEqual([]);
  });

  test("a refusal by the cluster is reported", async () => {
    const client = clientOf();
    client.failures.push({
      code: "CLIENT_FAILED_PRECONDITION",
      outcome: "not-applied",
      message: "n9 is no node of this cluster",
    });
    const { code, stderr } = await titan(["leave", "n9"], { client });
    expect(code).toBe(1);
    expect(stderr).toContain("n9 is no node of this cluster");
  });
});
