/**
 * Every RPC, by every kind of caller, over gRPC and gRPC-Web, at the node that has the keys and at
 * one that forwards.
 */
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { Agent } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { TitanClient } from "@titan/client";
import { CALLS, SERVICES } from "@titan/proto";
import { TestAuthority } from "@titan/testkit";
import { type Channel, ChannelCredentials, createChannel, Status } from "nice-grpc";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { CASES, type Case, ROLES, USERS } from "./matrix-cases.js";
import { type RawClient, rawClient, statusOf } from "./raw-client.js";
import { webClient } from "./web-client.js";

const ROOT = "r".repeat(32);
const PIPELINED = new Set(
  Object.entries(CALLS).flatMap(([name, call]) => (call.isPipelined ? name : [])),
);
const DENIALS = new Set(["UNAUTHENTICATED", "PERMISSION_DENIED"]);
const channels: Channel[] = [];
/** These are not served on the API port. */
const BETWEEN_NODES = new Set(["hello", "join"]);
const agents: Agent[] = [];
const callers: { name: string; node: string; client: RawClient; isWeb?: true }[] = [];
let directory: string;
let cluster: TestCluster;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "titan-matrix-"));
  const ca = await TestAuthority.create(directory);
  const tls = await ca.node();
  const rootTokenFile = join(directory, "root");
  await writeFile(rootTokenFile, ROOT);
  cluster = await TestCluster.start({
    nodes: 2,
    shards: 1,
    replicationFactor: 1,
    apiAddr: "127.0.0.1:0",
    rootTokenFile,
    ...tls,
    requestTimeout: 60_000,
    accessMaxStaleness: "10m",
  });
  const tokens = await createUsers(ca.caFile);
  const certificates = {
    certificate: await ca.client("certified"),
    stranger: await ca.client("stranger"),
    node: { certFile: tls.tlsCertFile, keyFile: tls.tlsKeyFile },
  };
  for (const node of cluster.nodes) {
    const connect = (key?: Buffer, cert?: Buffer): Channel => {
      const credentials = ChannelCredentials.createSsl(Buffer.from(ca.pem), key, cert);
      const options = { "grpc.enable_http_proxy": 0, "grpc.ssl_target_name_override": "localhost" };
      const channel = createChannel(cluster.endpoint(node), credentials, options);
      channels.push(channel);
      return channel;
    };
    const agentOf = (key?: Buffer, cert?: Buffer): Agent => {
      const options = { ca: ca.pem, servername: "localhost", key, cert };
      const agent = new Agent({ ...options, keepAlive: true, maxSockets: 2 });
      agents.push(agent);
      return agent;
    };
    const addWeb = (name: string, agent: Agent, token?: string): void => {
      const client = webClient(cluster.node(node).apiAddress!, agent, token);
      callers.push({ name, node, client, isWeb: true });
    };
    const [shared, sharedAgent] = [connect(), agentOf()];
    for (const [name, token] of tokens) {
      callers.push({ name, node, client: rawClient(shared, token) });
      addWeb(name, sharedAgent, token);
    }
    for (const [name, { keyFile, certFile }] of Object.entries(certificates)) {
      const [key, cert] = [await readFile(keyFile), await readFile(certFile)];
      callers.push({ name, node, client: rawClient(connect(key, cert)) });
      addWeb(name, agentOf(key, cert));
    }
  }
});

afterAll(async () => {
  for (const channel of channels) channel.close();
  for (const agent of agents) agent.destroy();
  await cluster.shutdown();
  await rm(directory, { recursive: true });
});

async function createUsers(caFile: string): Promise<Map<string, string | undefined>> {
  const endpoints = [cluster.endpoint("n1")];
  await using root = new TitanClient({
    endpoints,
    tls: { caFile },
    token: ROOT,
    timeoutMs: 60_000,
  });
  const { access } = root;
  await root.admin.createKeyspace("app");
  const tokens = new Map([
    ["root", ROOT],
    ["anonymous", undefined],
  ]);
  for (const [name, grants] of Object.entries(ROLES)) await access.grantRole(name, grants);
  for (const { name } of (await access.list()).roles) {
    await access.createUser(name, { roles: [name] });
    tokens.set(name, (await access.createToken(name)).token);
  }
  await access.createUser("certificate", { roles: ["both"], certificateNames: ["certified"] });
  const revoked = await access.createToken("admin");
  await access.revokeToken(revoked.id);
  const expired = await access.createToken("admin", { ttlMs: 1 });
  return tokens.set("revoked", revoked.token).set("expired", expired.token);
}

async function pipelined(client: RawClient, $case: string, value: unknown): Promise<string> {
  const hasOwnField = $case in SERVICES.transaction.methods || $case in SERVICES.snapshot.methods;
  const call = hasOwnField ? { [$case]: value } : { call: { $case, value } };
  const frames = Readable.from([{ calls: [{ id: 1, ...call }] }]);
  let status: string | undefined;
  for await (const { answers } of client.pipeline(frames)) {
    for (const { answer } of answers)
      status = Status[answer?.$case === "failure" ? answer.value.status : 0];
  }
  return status ?? "no answer";
}

function alone(client: RawClient, method: string, request: unknown): Promise<string> {
  const call = client[method as keyof RawClient] as (request: unknown) => Promise<unknown>;
  return statusOf(call(request));
}

test("initial members with a root token enable access control on nodes without one too", async () => {
  const { map } = partsOf(cluster.node("n1")).cluster;
  await expect.poll(() => map.current.access?.mode).toBe("on");
});

test.each(Object.entries<readonly Case[]>(CASES))(
  "%s admits exactly the authorized callers",
  async (method, cases) => {
    const wrong: string[] = [];
    for (const send of PIPELINED.has(method) ? [alone, pipelined] : [alone]) {
      for (const [at, { request, allowed, succeeds = false }] of cases.entries()) {
        const checks = callers.map(async ({ name, node, client, isWeb }) => {
          let status = await send(client, method, request);
          // A busy node that cannot confirm its rules gives no verdict.
          if (status === "UNAVAILABLE" && (succeeds || !allowed.includes(name))) {
            await cluster.until("a verdict", async () => {
              status = await send(client, method, request);
              return status !== "UNAVAILABLE";
            });
          }
          const got = succeeds || DENIALS.has(status) ? status : "OK";
          const isForbidden = USERS.includes(name) || allowed.includes("node");
          const denial = isForbidden ? "PERMISSION_DENIED" : "UNAUTHENTICATED";
          const expected = allowed.includes(name) ? "OK" : denial;
          if (isWeb && BETWEEN_NODES.has(method) ? status === "UNIMPLEMENTED" : got === expected)
            return;
          wrong.push(
            `case ${at}, ${send.name}, ${name} at ${node}${isWeb ? " (web)" : ""}: ${status}`,
          );
        });
        await Promise.all(checks);
      }
    }
    expect(wrong).toEqual([]);
  },
);
