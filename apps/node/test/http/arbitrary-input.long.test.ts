import * as fc from "fast-check";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { ROUTES } from "../../src/frontends/http/rest-api.js";
import type { RunningNode } from "../../src/wiring/running-node.js";
import { TlsRig } from "../tls/rig.js";
import { ApiClient, escaped, head, RawConnection } from "./api-client.js";

const seed = Number(process.env["TITAN_SEED"] ?? 1);
const runs = { seed, numRuns: Number(process.env["TITAN_RUNS"] ?? 300) };
const rig = new TlsRig();
let node: RunningNode;
let api: ApiClient;

beforeAll(async () => {
  node = await rig.node({ apiAddr: "127.0.0.1:0", shards: 2, requestTimeout: "60s" });
  api = new ApiClient(node.apiAddress);
  await rig.client({ endpoints: [node.address] }).admin.createKeyspace("q", { quorum: {} });
});
afterEach(async () => {
  expect(rig.log.filter((line) => line.includes("unexpected error"))).toEqual([]);
  expect((await api.send("PUT /v1/kv/alive", "yes")).status).toBe(200);
});
afterAll(() => rig.close());

const bytes = fc.uint8Array({ maxLength: 40 }).map((array) => Buffer.from(array));

test("every key and value round-trips, however the key is encoded in the request", async () => {
  const pathLike = fc.string({ unit: fc.constantFrom("/", ".", "_", "*", ":", "a"), minLength: 1 });
  const keys = fc.oneof(
    bytes.filter(({ length }) => length > 0),
    pathLike.map((text) => Buffer.from(text)),
  );
  const property = fc.property(keys, bytes, async (key, value) => {
    const plain = /^[/._*:a]+$/.test(key.toString()) ? key.toString() : escaped(key);
    expect((await api.send(`PUT /v1/kv/${plain}`, value)).status).toBe(200);
    const got = await api.send(`GET /v1/kv/${key.toString("base64url")}?keyEncoding=base64`);
    expect(got.body).toEqual(value);
    const [entry] = (await api.send(`GET /v1/kv?prefix=${escaped(key)}&limit=1`)).json.entries;
    const decoded = (name: string) =>
      name in entry ? Buffer.from(entry[name]) : Buffer.from(entry[`${name}Base64`], "base64");
    expect([decoded("key"), decoded("value")]).toEqual([key, value]);
  });
  await fc.assert(property, runs);
});

test("arbitrary bytes on a connection get an error or a close", async () => {
  const valid = fc.constantFrom(
    `${head("PUT /v1/kv/k?ttl=1s", "content-length: 3", 'if-match: "1"')}abc`,
    `${head("PUT /v1/kv/k", "transfer-encoding: chunked", "expect: 100-continue")}1\r\na\r\n0\r\n\r\n`,
    `${head("POST /v1/txn", "content-type: application/json", "content-length: 9")}{"if":[]}`,
    head("GET /v1/kv?limit=1", "connection: upgrade", "upgrade: h2c"),
    head("CONNECT localhost:1"),
    "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
  );
  const damaged = fc
    .tuple(valid, fc.nat(120), fc.nat(4), bytes)
    .map(([text, at, cut, inserted]) =>
      Buffer.concat([
        Buffer.from(text.slice(0, at)),
        inserted.subarray(0, cut),
        Buffer.from(text.slice(at + cut)),
      ]),
    );
  const pieces = fc.array(fc.oneof(bytes, valid, damaged, damaged), { maxLength: 4 });
  const property = fc.property(pieces, async (all) => {
    using connection = new RawConnection(node.apiAddress);
    for (const piece of all) connection.socket.write(piece);
    connection.socket.end();
    const received = await connection.closed();
    expect(received).toMatch(/^(HTTP\/1.1 [124]|$)/);
    expect(received).not.toContain("HTTP/1.1 5");
  });
  await fc.assert(property, runs);
});

const WORDS = ["", "q", "true", "0", "1", "256", "1s", "1ms", "99999999d", "9007199254740991ms"];
WORDS.push("stale", "all", "hex", "base64", "0:1", "99:1", "*", '"1"', "00:1", "ab".repeat(16));
WORDS.push("00000000-0-00000000-1_z.zzzzzzzzzz", `00:${"9".repeat(15)}`);
const word = fc.constantFrom(...WORDS);
const field = fc.oneof(word, fc.jsonValue({ maxDepth: 1 }), fc.maxSafeNat());
const step = fc.record(
  { type: fc.constantFrom("put", "delete", "get"), key: word, value: word, ttlMs: field },
  { requiredKeys: ["type", "key"] },
);
const condition = fc.record(
  { key: word, value: word, revision: field, exists: fc.boolean(), as: fc.constant("json") },
  { requiredKeys: ["key"] },
);
const steps = fc.array(step, { maxLength: 2 });
const body = fc.oneof(
  bytes,
  fc.json(),
  fc.record({ operations: steps }),
  fc.record({ if: fc.array(condition, { maxLength: 1 }), then: steps }),
);

test.each(ROUTES)(
  "$method $path answers arbitrary parameters without an internal error",
  async (route) => {
    const some = (names: string[], value: fc.Arbitrary<string>) =>
      fc.dictionary(fc.constantFrom("other", ...names), value, { maxKeys: 3 });
    const inUrl = fc.oneof(
      { weight: 4, arbitrary: word.map(encodeURIComponent) },
      bytes.map(escaped),
    );
    const query = some(Object.keys(route.query), inUrl);
    const headers = some(Object.keys(route.headers ?? {}), fc.oneof(word, fc.string()));
    const property = fc.property(
      inUrl,
      query,
      headers,
      body,
      async (rest, pairs, sent, content) => {
        const search = Object.entries(pairs).map((pair) => pair.join("="));
        const line = `${route.method} ${route.path.replace(/\{.*/, rest)}?${search.join("&")}`;
        const all = { ...sent, "content-type": "application/json" };
        const response = await api.open(line, route.body && content, all);
        response.destroy();
        const { statusCode = 0, headers: got } = response;
        // A time limit of 1 ms may run out.
        if (pairs["timeout"] === undefined) expect(statusCode).toBeLessThan(500);
        expect(got["titan-reason"] !== undefined).toBe(statusCode >= 400);
      },
    );
    await fc.assert(property, { seed, numRuns: Math.ceil(runs.numRuns / 2) });
  },
);
