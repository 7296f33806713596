import type { TitanClient } from "@titan/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TlsRig } from "../tls/rig.js";
import { ApiClient } from "./api-client.js";

const CHUNKED = { "transfer-encoding": "chunked" };
const rig = new TlsRig();
let client: TitanClient;
let api: ApiClient;

beforeAll(async () => {
  const node = await rig.node({ apiAddr: "127.0.0.1:0", shards: 1, requestTimeout: "60s" });
  client = rig.client({ endpoints: [node.address] });
  api = new ApiClient(node.apiAddress);
  await client.admin.createKeyspace("other");
  await client.admin.createKeyspace("carts", { quorum: true });
});
afterAll(() => rig.close());

function send(line: string, body: string) {
  return api.send(line, body, { "content-length": `${body.length}` });
}

test.each([
  ["DELETE /v1/kv/kept", "keyspace=other", "keyspace"],
  ["DELETE /v1/kv/kept", '{"revision": 1}', "revision"],
  ["GET /v1/kv", "x=1&prefix=a", "prefix"],
  ["DELETE /v1/kv/kept?keyspace=carts", '{"context": "AQ"}', "context"],
  ["DELETE /v1/kv/kept", '{"context": "moderation", "keyspace": "carts"}', "keyspace"],
])("%s with the body %s is refused because of %s", async (line, body, field) => {
  await client.put("kept", "v");
  for (const { status, json } of [await send(line, body), await api.send(line, body, CHUNKED)]) {
    expect([status, json.error?.metadata.field]).toEqual([400, field]);
  }
  expect(await client.get("kept")).toBe("v");
});

test.each([
  ["POST /v1/sessions", '{"idleTimeout": "24h"}', "idleTimeout"],
  ["GET /v1/kv", '{"limit": 5, "prefix": "", "cursor": null}', "limit"],
  ["DELETE /v1/kv/none", "timeout=5s&keyspace=default", "timeout"],
  ["DELETE /v1/kv/none", "{}", undefined],
  ["DELETE /v1/kv/none", '{"note": {"keyspace": "other", "revision": 1}}', undefined],
  ["DELETE /v1/kv/none?keyspace=other", "keyspace=other", undefined],
])("%s with the body %s is served, and warns of %s", async (line, body, field) => {
  const { status, headers } = await send(line, body);
  expect([status, /^299 - "(\w+) /.exec(headers.warning ?? "")?.[1]]).toEqual([200, field]);
});

test.each(["default", "other"])("the Raft keyspace %s ignores a body's context", async (name) => {
  await client.view({ keyspace: name }).put("post", "v");
  const { json } = await send(`DELETE /v1/kv/post?keyspace=${name}`, '{"context":"moderation"}');
  expect(json.existed).toBe(true);
});

test.each(["/v1/kv", "/v1/kv?prefix=none", "/v1/watch", "/v1/openapi.json", "/readyz"])(
  "%s has no ETag, and ignores malformed preconditions",
  async (path) => {
    for (const name of ["if-match", "if-none-match"])
      for (const malformed of ["", "undefined", "W/abc"])
        expect((await api.send(`HEAD ${path}`, "", { [name]: malformed })).status).toBe(200);
  },
);

test.each(["", "undefined"])("closing a session ignores If-None-Match: %s", async (tag) => {
  const line = `DELETE /v1/sessions/${(await api.send("POST /v1/sessions")).json.session}`;
  expect((await api.send(line, undefined, { "if-none-match": tag })).brief).toBe("204");
});

test.each(["multipart/form-data", "Multipart/Form-Data"])("%s is refused", async (name) => {
  const type = { "content-type": `${name}; boundary=b` };
  const { status, json } = await api.send("PUT /v1/kv/form", "--b--", type);
  expect([status, json.error?.reason]).toEqual([415, "MEDIA_TYPE_UNSUPPORTED"]);
  expect(await client.get("form")).toBeUndefined();
});

test.each(["PUT /v1/kv/copy", "POST /v1/batch", "POST /v1/txn"])(
  "%s refuses a TTL header",
  async (line) => {
    const headers = { "titan-ttl-ms": "500", "content-type": "application/json" };
    const { status, json } = await api.send(line, "{}", headers);
    expect([status, json.error?.metadata.field]).toEqual([400, "Titan-TTL-Ms"]);
    expect(await client.get("copy")).toBeUndefined();
  },
);

test.each(["PUT /v1/kv/dated", "DELETE /v1/kv/dated", "POST /v1/batch"])(
  "%s refuses If-Unmodified-Since, which a read ignores",
  async (line) => {
    await client.put("dated", "v");
    const headers = { "if-unmodified-since": new Date(0).toUTCString() };
    const { status, json } = await api.send(line, undefined, headers);
    expect([status, json.error?.metadata.field]).toEqual([400, "If-Unmodified-Since"]);
    expect((await api.send("HEAD /v1/kv/dated", "", headers)).status).toBe(200);
    expect(await client.get("dated")).toBe("v");
  },
);

test("a long body is ignored", async () => {
  const [line, body] = ["DELETE /v1/kv/none", "x".repeat(100_000)];
  expect((await send(line, body)).brief).toBe("200");
  expect((await api.send(line, body, CHUNKED)).brief).toBe("200");
});

test("a JSON body with a repeated field is refused", async () => {
  const put = (more = ""): string => `{"type": "put", "key": "twice", "value": "1"${more}}`;
  const headers = { "content-type": "application/json" };
  for (const list of [`[], "operations": [${put()}]`, `[${put(', "value": "2"')}]`]) {
    const { status, json } = await api.send("POST /v1/batch", `{"operations": ${list}}`, headers);
    expect([status, json.error.message]).toEqual([400, expect.stringContaining("is given twice")]);
  }
  expect(await client.get("twice")).toBeUndefined();
});

test("keys and values that look like JSON fields are accepted", async () => {
  const pairs = { key: '{"key": 1, "key": 2}', ",": "key", '{"key":': "\\" };
  const operations = Object.entries(pairs).map(([key, value]) => ({ type: "put", key, value }));
  expect((await api.send("POST /v1/batch", { operations })).brief).toBe("200");
});
