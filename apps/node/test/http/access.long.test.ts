import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import type { TitanClient } from "@titan/client";
import { TestAuthority } from "@titan/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ROUTES } from "../../src/frontends/http/rest-api.js";
import type { RunningNode } from "../../src/wiring/running-node.js";
import { TlsRig, until } from "../tls/rig.js";
import { ApiClient, type Headers } from "./api-client.js";

const ROOT_TOKEN = "r".repeat(32);
const rig = new TlsRig();
const SETTINGS = {
  apiAddr: "127.0.0.1:0",
  rootTokenFile: join(rig.directory, "token"),
  requestTimeout: "60s",
};
const USERS = {
  nothing: [],
  reader: ["read"],
  writer: ["write"],
  both: ["read", "write"],
} as const;
type User = keyof typeof USERS;
const tokens = new Map<string, string>();
let node: RunningNode;
let root: TitanClient;

beforeAll(async () => {
  writeFileSync(SETTINGS.rootTokenFile, ROOT_TOKEN);
  const web = { apiHosts: "kv.example,*.svc.example", apiOrigins: "https://app.example" };
  node = await rig.node({ ...SETTINGS, ...web, maxClientWatches: 2 });
  root = rig.client({ endpoints: [node.address], token: ROOT_TOKEN });
  for (const [name, permissions] of Object.entries(USERS)) await addUser(name, permissions);
});
afterAll(() => rig.close());

async function addUser(name: string, permissions: readonly ("read" | "write")[]) {
  const { access } = root;
  const grants = permissions.map((permission) => ({
    permission,
    keyspace: "default",
    prefix: "in/",
  }));
  if (grants.length > 0) await access.grantRole(name, grants);
  await access.createUser(name, { roles: grants.length > 0 ? [name] : [] });
  const created = await access.createToken(name);
  tokens.set(name, created.token);
  return created;
}

function as(user: string): ApiClient {
  const authorization = `Bearer ${tokens.get(user) ?? user}`;
  return new ApiClient(node.apiAddress, user === "" ? {} : { headers: { authorization } });
}

interface Case {
  /** `KEY` stands for a key within the users' prefix, or outside it. */
  readonly target: string;
  readonly body?: object;
  readonly headers?: Headers;
  readonly allowed: readonly User[] | "anybody";
}

const READERS: User[] = ["reader", "both"];
const WRITERS: User[] = ["writer", "both"];
const put = { type: "put", key: "KEY", value: "" };
const CASES: Readonly<Record<string, readonly Case[]>> = {
  get: [{ target: "/v1/kv/KEY", allowed: READERS }],
  put: [
    { target: "/v1/kv/KEY", allowed: WRITERS },
    { target: "/v1/kv/KEY", headers: { "if-match": "*" }, allowed: ["both"] },
  ],
  delete: [
    { target: "/v1/kv/KEY", allowed: WRITERS },
    { target: "/v1/kv/KEY", headers: { "if-none-match": '"x"' }, allowed: ["both"] },
  ],
  list: [{ target: "/v1/kv?prefix=KEY", allowed: READERS }],
  watch: [{ target: "/v1/watch?key=KEY", allowed: READERS }],
  batch: [{ target: "/v1/batch", body: { operations: [put] }, allowed: WRITERS }],
  txn: [
    { target: "/v1/txn", body: { otherwise: [put] }, allowed: WRITERS },
    { target: "/v1/txn", body: { if: [{ key: "KEY", exists: true }] }, allowed: READERS },
  ],
  openSnapshot: [{ target: "/v1/snapshots", allowed: ["reader", "both"] }],
  renewSnapshot: [{ target: "/v1/snapshots/SNAPSHOT", allowed: ["reader", "writer", "both"] }],
  releaseSnapshot: [{ target: "/v1/snapshots/SNAPSHOT", allowed: ["reader", "writer", "both"] }],
  openSession: [{ target: "/v1/sessions", allowed: ["reader", "writer", "both"] }],
  closeSession: [{ target: "/v1/sessions/00", allowed: ["reader", "writer", "both"] }],
  describe: [{ target: "/v1/openapi.json", allowed: "anybody" }],
  ready: [{ target: "/readyz", allowed: "anybody" }],
};

describe.each(ROUTES)("$method $path", ({ operationId, method, isPublic }) => {
  const cases = CASES[operationId] ?? [];
  const methods = method === "GET" ? ["GET", "HEAD"] : [method];

  async function statusOf(user: string, verb: string, one: Case, key: string, more: Headers = {}) {
    await root.put(key, "kept");
    let text = JSON.stringify(one).replaceAll("KEY", key);
    if (text.includes("SNAPSHOT")) {
      text = text.replace("SNAPSHOT", (await as("both").send("POST /v1/snapshots")).json.snapshot);
    }
    const { target, body, headers }: Case = JSON.parse(text);
    const response = await as(user).open(`${verb} ${target}`, body, { ...headers, ...more });
    response.destroy();
    const status = response.statusCode ?? 0;
    if (status >= 400) expect(await root.get(key)).toBe("kept");
    return status === 204 ? 200 : status;
  }

  test("is served only with the permissions that it needs", async () => {
    expect(cases).not.toEqual([]);
    for (const [verb, one] of methods.flatMap((each) => cases.map((c) => [each, c] as const))) {
      const { allowed } = one;
      expect(allowed === "anybody").toBe(isPublic === true);
      for (const user of ["", "wrong"]) {
        expect(await statusOf(user, verb, one, "in/k")).toBe(isPublic ? 200 : 401);
      }
      for (const user of Object.keys(USERS) as User[]) {
        const expected = allowed === "anybody" || allowed.includes(user) ? 200 : 403;
        expect(await statusOf(user, verb, one, "in/k"), user).toBe(expected);
      }
      const hasKey = JSON.stringify(one).includes("KEY");
      expect(await statusOf("both", verb, one, "out/../in/k")).toBe(hasKey ? 403 : 200);
    }
  });

  test("is refused for a foreign host or origin, unless it is the probe", async () => {
    for (const headers of [
      { host: "evil.example" },
      { origin: "https://evil.example" },
    ] as Headers[]) {
      const status = await statusOf("both", method, cases[0] as Case, "in/k", headers);
      expect(status).toBe(operationId === "ready" ? 200 : 403);
    }
  });
});

test.each<[Headers, number]>([
  [{ host: "localhost:9" }, 200],
  [{ host: "[::1]:9" }, 200],
  [{ host: "KV.example.:443" }, 200],
  [{ host: "a.svc.example" }, 200],
  [{ host: "asvc.example" }, 403],
  [{ host: "localhost.evil.example" }, 403],
  [{ host: "kv.example", origin: "https://kv.example" }, 200],
  [{ origin: "https://app.example" }, 200],
  [{ origin: "http://app.example" }, 403],
  [{ origin: "http://localhost:3000" }, 403],
  [{ origin: "null" }, 403],
  [{ "sec-fetch-site": "cross-site", "sec-fetch-dest": "image" }, 403],
  [{ "sec-fetch-site": "cross-site", "sec-fetch-dest": "document" }, 403],
  [{ "sec-fetch-site": "same-site", "sec-fetch-dest": "iframe", "sec-fetch-user": "?1" }, 403],
  [{ "sec-fetch-site": "cross-site", "sec-fetch-dest": "document", "sec-fetch-user": "?1" }, 200],
  [{ "sec-fetch-site": "cross-site", origin: "https://app.example" }, 200],
  [{ "sec-fetch-site": "same-origin" }, 200],
])("%j is answered with %i", async (headers, status) => {
  const answer = await as("both").send("GET /v1/kv?prefix=in/", undefined, headers);
  const allowedOrigin = status === 200 ? headers["origin"] : undefined;
  expect([answer.status, answer.headers["access-control-allow-origin"]]).toEqual([
    status,
    allowedOrigin,
  ]);
});

test("a page of an allowed origin passes its preflight, and can read errors", async () => {
  const origin = "https://app.example";
  const asking = { origin, "access-control-request-method": "PUT" };
  const { status, headers } = await as("").send("OPTIONS /v1/kv/k", undefined, asking);
  expect([status, headers["access-control-allow-headers"]]).toEqual([204, "*, authorization"]);
  expect((await as("").send("GET /v1/kv/k", undefined, { origin })).headers).toMatchObject({
    "access-control-allow-origin": origin,
    "www-authenticate": 'Bearer realm="titan"',
  });
});

test("CORS allows credentials only for a listed origin, and then lists the headers explicitly", async () => {
  const { headers } = await as("").send("OPTIONS /v1/kv/k", undefined, {
    origin: "https://app.example",
    "access-control-request-method": "PUT",
    "access-control-request-headers": "if-match,x-gateway",
  });
  expect(headers).toMatchObject({
    "access-control-allow-credentials": "true",
    "access-control-allow-headers": expect.stringContaining("if-match,x-gateway"),
    "access-control-expose-headers": expect.stringMatching(/etag.*titan-reason/),
  });
  const unlisted = { host: "kv.example", origin: "http://kv.example" };
  const answer = await as("").send("GET /v1/kv/k", undefined, unlisted);
  expect(answer.headers["access-control-allow-credentials"]).toBeUndefined();
});

test("a denial is audited with the client's address", async () => {
  rig.log.length = 0;
  await addUser("audited", []);
  await as("audited").send("GET /v1/kv/k");
  await rig.logged(/"address":"api\/127\.0\.0\.1:\d+".*"user":"audited"/);
});

test("watches count toward their user's limit, and end with their token", async () => {
  const { id } = await addUser("watcher", ["read"]);
  const api = as("watcher");
  using kept = await api.watch("prefix=in/");
  const headers = { "last-event-id": (await kept.next())?.id ?? "" };
  {
    using _second = await api.watch("prefix=in/");
    const third = await api.send("GET /v1/watch?prefix=in/");
    expect([third.brief, third.headers["retry-after"]]).toEqual(["429 RATE_LIMITED", "1"]);
    // An EventSource would give up after an error status.
    const reconnected = await api.send("GET /v1/watch?prefix=in/", undefined, headers);
    expect(reconnected.status).toBe(200);
    expect(reconnected.text).toMatch(/^retry: 1000\nevent: failure\n.*\n.*RATE_LIMITED/);
    expect(reconnected.text).toContain(`\nid: ${headers["last-event-id"]}\n`);
  }
  await until(async () => (await api.send("HEAD /v1/watch?prefix=in/")).status === 200);
  await root.access.revokeToken(id);
  expect((await kept.take(1))[0]?.data.error.reason).toBe("UNAUTHENTICATED");
});

test("a keyspace's quota applies", async () => {
  await root.admin.createKeyspace("small");
  await root.quotas.set("small", { maxKeys: 1 });
  let at = 0;
  const briefOfPut = async () =>
    (await as(ROOT_TOKEN).send(`PUT /v1/kv/${(at += 1)}?keyspace=small`)).brief;
  await until(async () => (await briefOfPut()) === "507 QUOTA_EXCEEDED");
});

test.each([
  [{}, "h2"],
  [{ apiHttp2: false }, "http/1.1"],
])("with TLS and %j, a client that offers both versions gets %s", async (given, protocol) => {
  const authority = await TestAuthority.create(rig.directory);
  const files = await authority.node({ hosts: ["127.0.0.1"] });
  const { apiAddress = "" } = await rig.node({ apiAddr: "127.0.0.1:0", ...files, ...given });
  const ca = readFileSync((await authority.client("alice")).caFile);
  const port = Number(apiAddress.split(":")[1]);
  const socket = connectTls(port, "127.0.0.1", { ca, ALPNProtocols: ["h2", "http/1.1"] });
  await once(socket, "secureConnect");
  socket.destroy();
  expect(socket.alpnProtocol).toBe(protocol);
  const api = new ApiClient(apiAddress, { ca });
  expect((await api.send(`PUT /v1/kv/${"k".repeat(1000)}`, "v")).status).toBe(200);
});

test("with TLS, a client certificate identifies the user, and only the health probe works without one", async () => {
  const authority = await TestAuthority.create(rig.directory);
  const files = await authority.node({ hosts: ["127.0.0.1", "named.example"] });
  const secure = await rig.node({
    ...SETTINGS,
    ...files,
    apiOrigins: "https://app.example",
    tlsClientAuth: "RequireAndVerifyClientCert",
  });
  const tls = await authority.client("alice");
  const { access } = rig.client({ endpoints: [secure.address], tls, token: ROOT_TOKEN });
  await access.createUser("alice", { roles: ["admin"], certificateNames: ["alice"] });
  const [ca, cert, key] = [tls.caFile, tls.certFile, tls.keyFile].map((file) => readFileSync(file));
  const alice = new ApiClient(secure.apiAddress, { ca, cert, key });
  // A proxy's own credentials do not hide the certificate.
  const headers = { host: "named.example", authorization: "Basic eDp5" };
  expect((await alice.send("PUT /v1/kv/k", "v", headers)).status).toBe(200);
  for (const options of [{ ca }, {}]) {
    const api = new ApiClient(secure.apiAddress, options);
    const { json } = await api.send("GET /v1/kv/k", undefined, {
      authorization: `Bearer ${ROOT_TOKEN}`,
    });
    expect(json.error).toMatchObject({ reason: "UNAUTHENTICATED", metadata: { layer: "tls" } });
    expect((await api.send("GET /readyz")).status).toBe(200);
    const asking = { origin: "https://app.example", "access-control-request-method": "PUT" };
    expect((await api.send("OPTIONS /v1/kv/k", undefined, asking)).status).toBe(204);
  }
  const statuses = [{ ca, cert, key }, { ca }].map(async (options) => {
    const session = connect(`https://${secure.apiAddress}`, options);
    const [answer] = await once(session.request({ ":path": "/v1/kv/k" }).resume(), "response");
    session.close();
    return answer[":status"];
  });
  expect(await Promise.all(statuses)).toEqual([200, 401]);

  // The result that is kept for a resent write belongs to the holder of its certificate.
  const other = await authority.client("bob");
  const bob = new ApiClient(secure.apiAddress, {
    ca,
    cert: readFileSync(other.certFile),
    key: readFileSync(other.keyFile),
  });
  const named = { "content-type": "application/grpc-web", "titan-request-id": "1" };
  const body = Buffer.from("00000000030a016b", "hex");
  const remove = async (api: ApiClient) =>
    (await api.send("POST /titan.v1.KvService/Delete", body, named)).text;
  const first = await remove(alice);
  expect(first).toContain("grpc-status:0");
  expect(await remove(bob)).toContain("grpc-status:16");
  expect(await remove(new ApiClient(secure.apiAddress, { ca, cert, key, agent: false }))).toBe(
    first,
  );
});
