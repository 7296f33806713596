import type { TitanClient } from "@titan/client";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { RunningNode } from "../../src/wiring/running-node.js";
import { TlsRig, until } from "../tls/rig.js";
import { ApiClient, escaped, type Headers, head, RawConnection } from "./api-client.js";

const MiB = 1024 * 1024;
const rig = new TlsRig();
let node: RunningNode;
let client: TitanClient;
let api: ApiClient;

beforeAll(async () => {
  node = await rig.node({ apiAddr: "127.0.0.1:0", shards: 4, requestTimeout: "60s" });
  client = rig.client({ endpoints: [node.address] });
  api = new ApiClient(node.apiAddress);
  await client.admin.createKeyspace("other");
  await client.admin.createKeyspace("carts", { quorum: {} });
});
afterAll(() => rig.close());

describe("one key", () => {
  test("is stored, read, described and deleted", async () => {
    const value = Buffer.from([0, 255, 13, 10]);
    const put = await api.send("PUT /v1/kv/one?ttl=1h", value);
    expect(put.headers.etag).toBe(`"${put.json.revision}"`);
    const got = await api.send("GET /v1/kv/one");
    expect(got.body).toEqual(value);
    expect(got.headers.etag).toBe(put.headers.etag);
    expect(Number(got.headers["titan-ttl-ms"])).toBeGreaterThan(3_000_000);
    const described = await api.send("HEAD /v1/kv/one");
    expect(described).toMatchObject({ text: "", headers: { "content-length": "4" } });
    expect((await api.send("GET /v1/kv/one?keyspace=other")).brief).toBe("404 KEY_NOT_FOUND");
    const stale = `consistency=stale&maxStaleness=1m&atLeast=${put.json.shard}:${put.json.revision}`;
    expect((await api.send(`GET /v1/kv/one?${stale}`)).body).toEqual(value);
    expect((await api.send("DELETE /v1/kv/one")).json.existed).toBe(true);
    expect((await api.send("DELETE /v1/kv/one")).json.existed).toBe(false);
    expect((await api.send("GET /v1/kv/one")).json).toEqual({
      error: {
        status: "NOT_FOUND",
        reason: "KEY_NOT_FOUND",
        message: "the key has no value",
        outcome: "not-applied",
        metadata: {},
      },
    });
  });

  test.each([
    ["a//b", "a//b"],
    ["/lead", "/lead"],
    ["/", "/"],
    ["trail/", "trail/"],
    ["..", ".."],
    ["a/../../txn", "a/../../txn"],
    ["a%2Fb", "a/b"],
    ["a%252Fb", "a%2Fb"],
    ["a+b%20c", "a+b c"],
    ["a;b\\c:*{}", "a;b\\c:*{}"],
    ["%3F%23", "?#"],
    ["%C3%A9", "é"],
    ["__proto__", "__proto__"],
  ])("at the path %s is %s", async (path, key) => {
    expect((await api.send(`PUT /v1/kv/${path}`, path)).status).toBe(200);
    expect(await client.get(key)).toBe(path);
    expect((await api.send(`GET /v1/kv/${path}`)).text).toBe(path);
  });

  test("is reachable through fetch, which normalizes paths", async () => {
    for (const key of ["..", ".", "a/./b", "\xff\0"].map((one) => Buffer.from(one, "latin1"))) {
      const url = `http://${node.apiAddress}/v1/kv/`;
      await fetch(`${url}${key.toString("hex")}?keyEncoding=hex`, { method: "PUT", body: "f" });
      expect(await client.get(key)).toBe("f");
      const got = await fetch(`${url}${key.toString("base64url")}?keyEncoding=base64`);
      expect(await got.text()).toBe("f");
    }
  });

  test("may have the largest key and value, or an empty value", async () => {
    const path = `/v1/kv/${escaped(Buffer.alloc(65_535, 0xfe))}?keyspace=other`;
    const value = Buffer.alloc(MiB, "0123456");
    for (const headers of [{}, { "transfer-encoding": "chunked" }] as Headers[]) {
      expect((await api.send(`PUT ${path}`, value, headers)).status).toBe(200);
      expect((await api.send(`GET ${path}`)).body.equals(value)).toBe(true);
      const larger = await api.send(`PUT ${path}`, Buffer.alloc(3 * MiB), headers);
      expect(larger.brief).toBe("413 VALUE_TOO_LARGE");
    }
    await api.send(`PUT ${path}`);
    expect(await api.send(`GET ${path}`)).toMatchObject({ status: 200, text: "" });
  });

  test("is never rendered as a web page", async () => {
    await api.send("PUT /v1/kv/page.html", "<script></script>", { "content-type": "text/html" });
    const { headers } = await api.send("GET /v1/kv/page.html", undefined, { accept: "text/html" });
    expect(headers).toMatchObject({
      "content-type": "application/octet-stream",
      "x-content-type-options": "nosniff",
      "content-security-policy": "sandbox; default-src 'none'",
      "cross-origin-resource-policy": "same-origin",
    });
  });

  test("shares JSON values and counters with the SDK", async () => {
    const typed = client.view({ values: "json" });
    await typed.put("typed", { name: "é" });
    expect((await api.send("GET /v1/kv/typed")).text).toBe('{"name":"é"}');
    await api.send("PUT /v1/kv/typed", "41");
    expect((await client.increment("typed", 1)).value).toBe(42);
  });
});

describe("a client error", () => {
  test.each<[string, string, Headers?]>([
    ["GET /v1/kv/", "400 KEY_EMPTY"],
    ["GET /v1/kv/100%", "400 FIELD_INVALID"],
    ["GET /v1/kv/k?keyspace=none", "404 KEYSPACE_UNKNOWN"],
    ["PUT /v1/kv/k?keyspace=", "400 FIELD_INVALID"],
    ["PUT /v1/kv/k?tll=5s", "400 FIELD_INVALID"],
    ["PUT /v1/kv/k?ttl=5", "400 FIELD_INVALID"],
    ["PUT /v1/kv/k?ttl=0s", "400 FIELD_INVALID"],
    ["PUT /v1/kv/k?ttl=5s&ttl=6s", "400 FIELD_INVALID"],
    ["PUT /v1/kv/k?constructor=1", "400 FIELD_INVALID"],
    ["PUT /v1/kv/k?keyEncoding=hex", "400 FIELD_INVALID"],
    ["PUT /v1/kv/k?keyEncoding=base64", "400 FIELD_INVALID"],
    ["PUT /v1/kv/k?w=2", "409 NOT_QUORUM_KEYSPACE"],
    ["PUT /v1/kv/k", "415 MEDIA_TYPE_UNSUPPORTED", { "content-encoding": "gzip" }],
    ["PUT /v1/kv/k", "400 FIELD_INVALID", { "content-range": "bytes 0-0/9" }],
    ["PUT /v1/kv/k", "400 FIELD_INVALID", { "if-match": "" }],
    ["PUT /v1/kv/k", "400 FIELD_INVALID", { "if-none-match": '"1' }],
    ["PUT /v1/kv/k", "400 FIELD_INVALID", { "idempotency-key": "8e03978e-40d5" }],
    ["GET /v1/kv/k?maxStaleness=1s", "400 FIELD_INVALID"],
    ["GET /v1/kv?limit=0", "400 FIELD_INVALID"],
    ["GET /v1/kv?cursor=AAAA", "400 FIELD_INVALID"],
    ["DELETE /v1/kv?prefix=", "405 METHOD_NOT_ALLOWED"],
    ["POST /v1/txn", "415 MEDIA_TYPE_UNSUPPORTED"],
    ["POST /v1/batch", "400 FIELD_INVALID", { "if-match": "*" }],
    ["DELETE /v1/sessions/00", "400 FIELD_INVALID", { "if-match": '"1"' }],
    ["GET /v1/", "404 PATH_UNKNOWN"],
    ["GET /v1/kvx", "404 PATH_UNKNOWN"],
  ])("in %s is answered with %s", async (line, brief, headers = {}) => {
    const answer = await api.send(line, undefined, headers);
    expect(answer).toMatchObject({ brief, json: { error: { outcome: "not-applied" } } });
    expect(await client.get("k")).toBeUndefined();
  });

  test("in the HTTP method is answered with the list of allowed methods", async () => {
    const allow = "GET, HEAD, PUT, DELETE, OPTIONS";
    expect(await api.send("POST /v1/kv/k")).toMatchObject({ status: 405, headers: { allow } });
    expect(await api.send("OPTIONS /v1/kv/k")).toMatchObject({ status: 204, headers: { allow } });
  });
});

test("JSON may begin with a byte order mark", async () => {
  const body = '\uFEFF{"operations":[{"type":"delete","key":"bom"}]}';
  const type = { "content-type": "application/json" };
  expect((await api.send("POST /v1/batch", body, type)).status).toBe(200);
});

test("only a refused content coding is answered with Accept-Encoding", async () => {
  const coded = await api.send("PUT /v1/kv/k", "v", { "content-encoding": "gzip" });
  expect([coded.status, coded.headers["accept-encoding"]]).toEqual([415, "identity"]);
  expect((await api.send("POST /v1/txn")).headers["accept-encoding"]).toBeUndefined();
});

test.each<[Headers, "base64" | "utf8", number]>([
  [{ accept: "application/grpc-web-text" }, "base64", 0],
  [{ accept: "application/grpc-web-text;q=0, */*" }, "utf8", 0],
  [{ accept: "application/grpc-web-text, application/grpc-web" }, "utf8", 0],
  [{ "if-match": '"1"' }, "utf8", 3],
  [{ "if-none-match": "*" }, "utf8", 3],
  [{ "if-match": "*", "if-none-match": '"page"' }, "utf8", 0],
  [{ "if-match": "", "if-none-match": "page" }, "utf8", 0],
])("gRPC-Web with %j is answered in %s with status %i", async (given, encoding, status) => {
  const headers = { "content-type": "application/grpc-web", ...given };
  const body = Buffer.from("00000000030a016b", "hex");
  const { text } = await api.send("POST /titan.v1.KvService/Get", body, headers);
  expect(Buffer.from(text, encoding).toString()).toContain(`grpc-status:${status}\r\n`);
});

test("a node that is shutting down still applies a write on a keep-alive connection", async () => {
  const stopping = await rig.node({ apiAddr: "127.0.0.1:0" });
  using kept = new RawConnection(stopping.apiAddress, head("GET /readyz"));
  await kept.sees(/"ready":true/);
  const stopped = stopping.close();
  const newcomer = new ApiClient(stopping.apiAddress, { agent: false });
  await until(() =>
    newcomer.send("GET /readyz").then(
      () => false,
      () => true,
    ),
  );
  kept.socket.write(head("PUT /v1/kv/k", "content-length: 0"));
  expect(await kept.closed()).toMatch(/connection: close.*"revision"/is);
  await stopped;
});

describe("preconditions", () => {
  // N is the key's revision.
  test.each<[Headers, number, number, number]>([
    // On a GET, on a write, and on a write of a missing key:
    [{ "if-match": '"N"' }, 200, 200, 412],
    [{ "if-match": "N" }, 200, 200, 412],
    [{ "if-match": '"x,y", "1N" , "N"' }, 200, 200, 412],
    [{ "if-match": '"1N", "2N"' }, 412, 412, 412],
    [{ "if-match": 'W/"N"' }, 412, 412, 412],
    [{ "if-unmodified-since": new Date(0).toUTCString(), "if-match": "N" }, 200, 200, 412],
    [{ "if-match": '"N-gzip"' }, 200, 200, 412],
    [{ "if-none-match": '"N-br"' }, 304, 412, 200],
    [{ "if-match": '"0"' }, 412, 412, 412],
    [{ "if-match": "*" }, 200, 200, 412],
    [{ "if-none-match": "*" }, 304, 412, 200],
    [{ "if-none-match": '"*"' }, 200, 412, 200],
    [{ "if-match": '"*"' }, 412, 412, 412],
    [{ "if-none-match": '"1N", W/"N"' }, 304, 412, 200],
    [{ "if-none-match": '"1N", "x"' }, 200, 200, 200],
    [{ "if-match": "*", "if-none-match": '"1N"' }, 200, 200, 412],
    [{ "if-match": '"N"', "if-none-match": '"N"' }, 304, 412, 412],
    [{ "if-match": "*", "if-none-match": "*" }, 304, 412, 412],
  ])("%j: read %i, write %i, missing key %i", async (given, read, written, missing) => {
    for (const method of ["PUT", "DELETE"]) {
      const { revision } = await client.put("cond", "old");
      const headers = JSON.parse(JSON.stringify(given).replaceAll("N", String(revision)));
      expect((await api.send("GET /v1/kv/cond", undefined, headers)).status).toBe(read);
      const answer = await api.send(`${method} /v1/kv/cond`, undefined, headers);
      expect(answer.status).toBe(written);
      expect((await client.get("cond")) === "old").toBe(written === 412);
      expect(answer.headers.etag === `"${revision}"`).toBe(written === 412);
      await client.delete("cond");
      expect((await api.send(`${method} /v1/kv/cond`, undefined, headers)).status).toBe(missing);
    }
  });

  test.each(["/v1/kv", "/v1/kv?prefix=none", "/v1/watch", "/v1/openapi.json", "/readyz"])(
    "are evaluated for %s, which has no ETag",
    async (path) => {
      const statuses = ["if-match", "if-none-match"].flatMap((name) =>
        ["*", '"1"'].map(
          async (tag) => (await api.send(`HEAD ${path}`, "", { [name]: tag })).status,
        ),
      );
      expect(await Promise.all(statuses)).toEqual([200, 412, 304, 200]);
    },
  );

  test.each([
    ['[{"key":"none","revision":0.0e3}]', 200],
    ['[{"key":"none","revision":1.5e1}]', 200],
    ['[{"key":"none","revision":1e-400}]', 400],
    ['[{"key":"none","revision":1.00000000000000000001}]', 400],
    ['[{"key":"none","revision":9007199254740993}]', 400],
    ['[{"key":"none","revision":1,"revision":0}]', 400],
    ['[{"key":"none","exists":true}],"if":[]', 400],
    ['[],"then":[{"type":"get","key":"none","key":"none"}]', 400],
  ])("in JSON are not rounded or dropped: %s", async (conditions, status) => {
    const type = { "content-type": "application/json" };
    expect((await api.send("POST /v1/txn", `{"if":${conditions}}`, type)).status).toBe(status);
  });

  test("survive a proxy that compresses, since a response with an ETag names its coding", async () => {
    for (const method of ["PUT", "GET"]) {
      expect((await api.send(`${method} /v1/kv/coded`)).headers["content-encoding"]).toBe(
        "identity",
      );
    }
  });

  test("let one of many concurrent writers win", async () => {
    const headers = { "if-match": String((await api.send("PUT /v1/kv/race")).headers.etag) };
    const writes = Array.from({ length: 20 }, () => api.send("PUT /v1/kv/race", "w", headers));
    expect((await Promise.all(writes)).filter(({ status }) => status === 200)).toHaveLength(1);
  });

  test("give a retry with an Idempotency-Key its first answer", async () => {
    const { session } = (await api.send("POST /v1/sessions")).json;
    const create = (sequence: number) =>
      api.send("PUT /v1/kv/once", "v", {
        "if-none-match": "*",
        "idempotency-key": `${session}:${sequence}`,
      });
    const first = await create(1);
    expect((await create(256)).status).toBe(412);
    expect(await create(1)).toMatchObject({ status: 200, json: first.json });
    expect((await create(257)).status).toBe(412);
    expect((await create(1)).brief).toBe("409 ALREADY_ANSWERED");
    expect((await api.send(`DELETE /v1/sessions/${session}`)).status).toBe(204);
    expect((await create(258)).brief).toBe("409 SESSION_EXPIRED");
    expect((await create(1)).json.error).toMatchObject({
      reason: "SESSION_EXPIRED",
      outcome: "unknown",
    });
  });

  test("refuse an Idempotency-Key that was used for another request", async () => {
    const headers = {
      "idempotency-key": `${(await api.send("POST /v1/sessions")).json.session}:1`,
    };
    await api.send("PUT /v1/kv/reused", "v", headers);
    const operations = [{ type: "delete", key: "reused" }];
    for (const answer of [
      await api.send("PUT /v1/kv/reused", "w", headers),
      await api.send("PUT /v1/kv/reused?keyspace=other", "v", headers),
      ...(await Promise.all(
        Array.from({ length: 8 }, (_, at) => api.send(`PUT /v1/kv/reused${at}`, "v", headers)),
      )),
      await api.send("DELETE /v1/kv/reused", undefined, headers),
      await api.send("PUT /v1/kv/reused", "w", { ...headers, "if-match": "*" }),
      await api.send("POST /v1/batch", { operations }, headers),
    ]) {
      expect([answer.brief, answer.json.error?.outcome]).toEqual([
        "422 FIELD_INVALID",
        "not-applied",
      ]);
      expect(answer.json.error.message).toMatch(/^Idempotency-Key: .* may have been applied/);
    }
    expect(await client.get("reused")).toBe("v");
  });
});

describe("a listing", () => {
  test("is paged in both directions, and ends without a cursor", async () => {
    const keys = Array.from({ length: 300 }, (_, at) => `list/${1000 + at}`);
    await client.putMany(keys.map((key) => ({ key, value: "v".repeat(1000) })));
    for (const reverse of [false, true]) {
      const pages: string[][] = [];
      for (let cursor: string | undefined = ""; cursor !== undefined;) {
        const query: string = `prefix=list/&limit=150&reverse=${reverse}&cursor=${cursor}`;
        const { json } = await api.send(`GET /v1/kv?${query}`);
        pages.push(json.entries.map(({ key }: { key: string }) => key));
        cursor = json.cursor;
      }
      const all = reverse ? keys.toReversed() : keys;
      expect(pages).toEqual([all.slice(0, 150), all.slice(150)]);
    }
    expect((await api.send("GET /v1/kv?start=list/1299&end=list0&keysOnly")).json).toEqual({
      entries: [{ key: "list/1299", revision: expect.any(Number) }],
    });
    expect((await api.send("GET /v1/kv?prefix=nothing")).json).toEqual({ entries: [] });
    expect(await api.send("HEAD /v1/kv?prefix=list/")).toMatchObject({ status: 200, text: "" });
  });

  test("of large values ends its page early", async () => {
    for (let at = 0; at < 6; at += 1) await client.put(`large/${at}`, "v".repeat(MiB));
    const first = (await api.send("GET /v1/kv?prefix=large/")).json;
    const second = (await api.send(`GET /v1/kv?prefix=large/&cursor=${first.cursor}`)).json;
    expect([first.entries.length, second.entries.length, second.cursor]).toEqual([4, 2, undefined]);
  });

  test("uses base64 for data that is not text", async () => {
    await api.send("PUT /v1/kv/bin/%FF", "\uFEFFtext\n");
    await api.send("PUT /v1/kv/bin/a", Buffer.alloc(3));
    expect((await api.send("GET /v1/kv?prefix=bin/")).json.entries).toMatchObject([
      { key: "bin/a", valueBase64: "AAAA" },
      { keyBase64: "YmluL/8=", value: "\uFEFFtext\n" },
    ]);
    const [entry] = (await api.send("GET /v1/kv?prefix=bin/a&base64=true")).json.entries;
    expect(entry.keyBase64).toBe(btoa("bin/a"));
  });
});

describe("JSON requests", () => {
  const put = (key: string, value: string) => ({ type: "put", key, value });

  test("apply a batch and a transaction", async () => {
    const operations = [put("t/a", "9"), { type: "put", keyBase64: "dC9i", valueBase64: "/w==" }];
    expect((await api.send("POST /v1/batch", { operations })).json.revisions[0]).toBeDefined();
    const txn = {
      if: [
        { key: "t/a", is: "less", value: "10", as: "json" },
        { key: "t/c", exists: false },
      ],
      then: [
        { ...put("t/c", ""), ttlMs: 60_000 },
        { type: "delete", key: "t/a" },
      ],
      otherwise: [
        { type: "get", key: "t/a" },
        { type: "get", key: "t/b" },
      ],
    };
    expect((await api.send("POST /v1/txn", txn)).json).toMatchObject({
      succeeded: true,
      results: [{ type: "put" }, { type: "delete", existed: true }],
    });
    expect((await api.send("POST /v1/txn", txn)).json).toMatchObject({
      succeeded: false,
      results: [{ found: false }, { found: true, valueBase64: "/w==" }],
    });
  });

  test.each<[object | string, string]>([
    ["{", "body"],
    [{ else: [] }, "body"],
    ['{"then": [{"type": "delete", "key": "a"}], "then": []}', "then"],
    ['{"then": [{"type": "delete", "key": "a"}], "th\\u0065n": []}', "then"],
    ['{"then": [{"type": "delete", "key": "a", "key": "b"}]}', "body"],
    ['{"then": [{"type": "delete", "k\\u0065y": "a", "key": "b"}]}', "body"],
    ['{"then": [{"type": "get", "key": "a"}, {"type": "delete", "key": "a", "key": "b"}]}', "body"],
    ['{"then": [{"type": "delete", "keyBase64": "YQ", "keyBase64": "Yg"}]}', "body"],
    [{ then: [{ type: "put", key: "k" }] }, "then[0]"],
    [{ then: [{ ...put("k", ""), ttl: 5 }] }, "then[0]"],
    [{ then: [{ ...put("k", ""), keyBase64: "aw==" }] }, "then[0]"],
    [{ then: [{ type: "put", key: "k", value: 1 }] }, "then[0].value"],
    [{ then: [put("k", "\uD800")] }, "then[0].value"],
    [{ then: [{ type: "get", keyBase64: "a w" }] }, "then[0].keyBase64"],
    [{ if: [{ key: "k" }] }, "if[0]"],
    [{ if: [{ key: "k", exists: true, revision: 1 }] }, "if[0]"],
  ])("name the field that is wrong in %j", async (body, field) => {
    const { json } = await api.send("POST /v1/txn", body, { "content-type": "application/json" });
    expect(json.error).toMatchObject({ reason: "FIELD_INVALID", metadata: { field } });
  });

  test("are bounded in bytes and in items", async () => {
    const send = async (operations: object[]) =>
      (await api.send("POST /v1/batch", { operations })).brief;
    const many = (length: number) =>
      Array.from({ length }, (_, at) => put(`{m}${at}`, ",".repeat(20)));
    expect(await send(many(10_000))).toBe("200");
    expect(await send(many(10_001))).toBe("413 BATCH_TOO_LARGE");
    expect(await send(Array.from({ length: 100_000 }, () => ({})))).toBe("413 BATCH_TOO_LARGE");
    expect(await send([put("k", "v".repeat(5 * MiB))])).toBe("413 REQUEST_TOO_LARGE");
  });
});

test("a quorum keyspace has siblings and contexts instead of ETags", async () => {
  const path = "/v1/kv/cart?keyspace=carts";
  const { context } = (await api.send(`GET ${path}&siblings`)).json;
  await api.send(`PUT ${path}&context=${context}&consistency=all`, "a");
  for (const _retry of [1, 2]) {
    await api.send(`PUT ${path}&context=${context}&requestId=${"ab".repeat(16)}`, "b");
  }
  const newest = await api.send(`GET ${path}&consistency=one`);
  expect([newest.headers["titan-siblings"], newest.headers.etag]).toEqual(["2", undefined]);
  const [both] = (await api.send("GET /v1/kv?keyspace=carts&siblings=true")).json.entries;
  expect(both.siblings.map(({ value }: { value: string }) => value).toSorted()).toEqual(["a", "b"]);
  expect((await api.send(`PUT ${path}&context=${both.context}`, "ab")).json.siblingCount).toBe(1);
  expect((await api.send(`PUT ${path}`, "", { "if-match": "*" })).brief).toBe(
    "409 NEEDS_CONSENSUS",
  );
  expect((await api.send(`GET ${path}`)).text).toBe("ab");
});

describe("a connection", () => {
  test("gets 100 Continue only if its body will be read", async () => {
    const expecting = (length: number) =>
      head("PUT /v1/kv/continue", "expect: 100-continue", `content-length: ${length}`);
    using refused = new RawConnection(node.apiAddress, expecting(2 * MiB));
    expect(await refused.closed()).toMatch(/^HTTP\/1.1 413/);
    for (const length of [1, MiB]) {
      using accepted = new RawConnection(node.apiAddress, expecting(length));
      await accepted.sees(/^HTTP\/1.1 100/);
      accepted.socket.write("v".repeat(length));
      await accepted.sees(/HTTP\/1.1 200/);
    }
  });

  test("serves pipelined requests in order", async () => {
    const put = (value: string) => head("PUT /v1/kv/piped", "content-length: 1") + value;
    const get = head("GET http://localhost/v1/kv/piped");
    using connection = new RawConnection(node.apiAddress, put("x") + get + put("y") + get);
    await connection.sees(/\r\n\r\nxHTTP.*\r\n\r\ny$/s);
  });

  test("that ends within a body stores nothing", async () => {
    using connection = new RawConnection(node.apiAddress);
    connection.socket.end(`${head("PUT /v1/kv/cut", "content-length: 9")}part`);
    expect(await connection.closed()).toMatch(/^HTTP\/1.1 400/);
    expect(await client.get("cut")).toBeUndefined();
  });

  test("gets no error for a write because of the data that follows it", async () => {
    const put = `${head("PUT /v1/kv/followed", "content-length: 1")}v\0\0\0`;
    using connection = new RawConnection(node.apiAddress, put);
    expect((await connection.closed()).match(/HTTP\/1.1 \d+/g)).toEqual(["HTTP/1.1 200"]);
  });
});

test("a cursor continues its own listing without the other parameters", async () => {
  await client.admin.createKeyspace("paged");
  for (const key of ["a", "b1", "b2", "b3", "c"])
    await api.send(`PUT /v1/kv/${key}?keyspace=paged`, "v");
  const { snapshot } = (await api.send("POST /v1/snapshots")).json;
  await api.send("PUT /v1/kv/b4?keyspace=paged", "v");
  const list = async (first: string, later = ""): Promise<string> => {
    const keys: string[] = [];
    for (let query = `keyspace=paged&${first}`; ;) {
      const { json } = await api.send(`GET /v1/kv?limit=1&${query}&${later}`);
      keys.push(...json.entries.map(({ key }: { key: string }) => key));
      if (json.cursor === undefined) return keys.join(" ");
      query = `cursor=${json.cursor}`;
    }
  };
  expect(await list("prefix=b")).toBe("b1 b2 b3 b4");
  expect(await list("start=b&end=b4")).toBe("b1 b2 b3");
  expect(await list("start=b&end=b4", "reverse")).toBe("b3 b2 b1");
  expect(await list(`prefix=b&snapshot=${snapshot}`)).toBe("b1 b2 b3");
  // The cursor that 0.2.0 gives after "b1".
  expect(await list("prefix=b&cursor=AQBiMQ")).toBe("b2 b3 b4");
  expect((await api.send("GET /v1/kv?cursor=AgkA")).status).toBe(400);
});
