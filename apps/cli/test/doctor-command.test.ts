import type { ClusterStatus } from "@titan/client";
import { toTrouble } from "@titan/platform/status-sentences";
import { VirtualClock } from "@titan/platform/testing";
import { expect, test } from "vitest";
import type { ClientSettings } from "../src/ports.js";
import { answerOf, PAUSED, storeOf, THREE, withNodes } from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { type TestClient, testClient } from "./test-client.js";
import { passTime } from "./time.js";

function clientOf(cluster = THREE): TestClient {
  const client = testClient();
  client.nodeStatus = answerOf("n1", cluster).status;
  return client;
}

test("doctor exits with 0 for a healthy cluster, and lists its checks", async () => {
  const { code, stdout, stderr } = await titan(["doctor"], { client: clientOf() });
  expect([code, stderr]).toEqual([0, ""]);
  expect(stdout).toMatch(/^ok {7}n1 answers at n1:7420 \(version 1.2.3, up for 1m 1s\)\.\n/);
  expect(stdout).toMatch(/\n\nNo problems found\.\n$/);
});

test("warnings alone exit with 0", async () => {
  const client = clientOf({ ...THREE, balancer: PAUSED });
  const { code, stdout } = await titan(["doctor"], { client });
  expect(code).toBe(0);
  expect(stdout).toMatch(/^warning {2}The balancer is paused: .*\n {9}→ .*titan balancer resume/);
  expect(stdout).toMatch(/\n\n1 warning\n$/);
});

test("doctor prints a problem first, with its remedy, and exits with 7", async () => {
  const nodes = { n2: { version: "2" }, n3: { reachable: false } };
  const { code, stdout } = await titan(["doctor"], { client: clientOf(withNodes(nodes)) });
  expect(code).toBe(7);
  expect(stdout).toMatch(/^PROBLEM {2}n3 is down: .*\n {9}→ Restart it; .*\nwarning {2}/);
  expect(stdout).toMatch(/\n\n1 problem, 1 warning\n$/);
});

test("an endpoint that does not answer is a problem, and does not hide what others say", async () => {
  const client = clientOf();
  client.failures.push({ code: "CLIENT_TIMEOUT", outcome: "not-applied", message: "too late" });
  const { code, stdout, stderr } = await titan(["doctor", "--endpoints", "x:1,n1:7420"], {
    client,
  });
  expect([code, stderr]).toEqual([7, ""]);
  expect(stdout).toMatch(/^PROBLEM {2}x:1 does not answer: too late \(x:1\)\n/);
  expect(stdout).toContain("n1 answers at n1:7420");
});

/** As real clients are: one for several endpoints takes no answer of nodes that are not all of one cluster. */
function clientsOf(clusters: Readonly<Record<string, ClusterStatus | undefined>>) {
  const opened: (ClientSettings & { readonly client: TestClient })[] = [];
  const openClient = async (settings: ClientSettings): Promise<TestClient> => {
    const client = testClient();
    const [endpoint = "", ...others] = settings.endpoints;
    client.cluster = clusters[endpoint];
    if (others.length > 0) client.status = () => Promise.reject(new Error("not of one cluster"));
    opened.push({ ...settings, client });
    return client;
  };
  return { opened, ports: { openClient } };
}

test("doctor and status recognize nodes of another cluster, and nodes without one", async () => {
  const clusters = { "a:1": THREE, "b:1": { ...THREE, clusterId: "c2" }, "c:1": undefined };
  const { opened, ports } = clientsOf(clusters);
  const words = ["--endpoint", "a:1,b:1,c:1", "--timeout", "7s"];
  const doctor = await titan(["doctor", ...words], { ports });
  expect(doctor.code).toBe(7);
  expect(doctor.stdout).toContain("at c:1 is not in a cluster yet");
  expect(doctor.stdout).toContain("The endpoints belong to 2 clusters (a:1 of c1; b:1 of c2)");
  expect(doctor.stdout).not.toContain("does not answer");
  const status = await titan(["status", ...words], { ports });
  expect([status.code, status.stderr]).toEqual([0, ""]);
  expect(status.stdout.match(/^node .*$/gm)).toHaveLength(3);
  expect(new Set(opened.map(({ timeoutMs }) => timeoutMs))).toEqual(new Set([7_000]));
  expect(opened.every(({ client }) => client.closeCount === 1)).toBe(true);
});

test("--json gives one object", async () => {
  const client = clientOf(withNodes({ n3: { reachable: false } }));
  const { code, stdout } = await titan(["doctor", "--json"], { client });
  expect(code).toBe(7);
  expect(JSON.parse(stdout)).toMatchObject({
    healthy: false,
    counts: { problem: 1, warning: 0 },
    findings: expect.arrayContaining([
      {
        severity: "problem",
        check: "nodes",
        meaning: expect.any(String),
        advice: expect.stringContaining("Restart it"),
      },
    ]),
  });
});

test("doctor takes no arguments", async () => {
  const { code, stderr } = await titan(["doctor", "n1"]);
  expect(code).toBe(2);
  expect(stderr).toContain("Usage: titan doctor");
});

function waitFor(duration: string, client: TestClient) {
  const clock = new VirtualClock();
  return passTime(clock, titan(["doctor", "--wait", duration], { client, ports: { clock } }));
}

test("--wait polls until another node can safely be stopped", async () => {
  const client = clientOf(withNodes({ n3: { reachable: false } }));
  let looks = 0;
  const answered = client.status.bind(client);
  client.status = (...asked) => {
    looks += 1;
    if (looks === 3) client.nodeStatus = answerOf("n1", THREE).status;
    return answered(...asked);
  };
  const { code, stdout } = await waitFor("1h", client);
  expect([code, looks]).toEqual([0, 3]);
  expect(stdout).toContain("No problems found.");
});

test("--wait exits with 7 on timeout, and names what is missing", async () => {
  const client = clientOf(withNodes({ n3: { reachable: false } }));
  const { code, stdout } = await waitFor("1m", client);
  expect(code).toBe(7);
  expect(stdout).toContain("n3 is down");
});

test("--wait exits with 0 once a node can safely be stopped, and reports other problems", async () => {
  const client = clientOf();
  const store = storeOf(0);
  client.nodeStatus = answerOf("n1", THREE, { store }).status;
  const { code, stdout } = await waitFor("1m", client);
  expect(code).toBe(0);
  expect(stdout).toMatch(/^warning {2}The disk of n1 is full/);
  expect((await titan(["doctor"], { client })).code).toBe(7);
});

test("doctor does not advise restarting a dead node that is leaving", async () => {
  const client = clientOf(withNodes({ n3: { reachable: false, state: "draining" } }));
  const { stdout } = await titan(["doctor"], { client });
  expect(stdout).toContain("n3 is down and leaving the cluster; its replicas");
  expect(stdout).toContain("start a new one, with an empty --data-dir and --join");
  expect(stdout).not.toMatch(/[Rr]estart (it|n3|that node)|Leave it running/);
});

test.each(["damaged-replica", "stopped-replica", "unopened-replica"] as const)(
  "doctor --wait allows no node to stop while another reports: %s",
  async (kind) => {
    const trouble = toTrouble({ kind, shard: 2, reason: "EIO" });
    const { code, stdout } = await waitFor(
      "1s",
      clientOf(withNodes({ n2: { troubles: [trouble] } })),
    );
    expect(code).toBe(7);
    expect(stdout).toContain(trouble.meaning);
    expect(stdout).not.toContain("all of them answer");
  },
);

test.each([
  { nodes: 1, replicas: 1, code: 0 },
  { nodes: 2, replicas: 2, code: 0 },
  { nodes: 2, replicas: 1, code: 7 },
])("doctor --wait ends with $code for $replicas replicas on $nodes nodes", async (given) => {
  const shards = THREE.shards.map((shard) => ({
    ...shard,
    leader: "n1",
    replicas: shard.replicas.slice(0, given.replicas),
  }));
  const client = clientOf({ ...THREE, nodes: THREE.nodes.slice(0, given.nodes), shards });
  const { code, stdout } = await waitFor("1s", client);
  expect(code).toBe(given.code);
  expect(stdout).toContain("fewer than the 3 configured replicas");
});
