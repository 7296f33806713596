/** gRPC-Web as other clients speak it, and as nobody should. */
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { TitanClient } from "@titan/client/fetch";
import { CALLS, GetRequest, GetResponse, KvServiceDefinition, SERVICES } from "@titan/proto";
import * as fc from "fast-check";
import { createChannel, createClient, Status } from "nice-grpc-web";
import { beforeAll, expect, test } from "vitest";
import { toFrames } from "../../src/frontends/grpc-web/frames.js";
import { TestCluster } from "../../src/testing/index.js";

const BINARY = "application/grpc-web+proto";
const TEXT = "application/grpc-web-text";
const GET = "/titan.v1.KvService/Get";
let url: string;
let client: TitanClient;

beforeAll(async () => {
  const limits = { maxValueBytes: 65_536, maxBatchBytes: 262_144, requestTimeout: 120_000 };
  const cluster = await TestCluster.start({ nodes: 1, apiAddr: "127.0.0.1:0", ...limits });
  url = `http://${cluster.node("n1").apiAddress}`;
  client = new TitanClient({ url, timeoutMs: 120_000 });
  await client.put("greeting", "hello");
  return () => client.close().then(() => cluster.shutdown());
});

/** The first frames of the answer, as far as the status or, for an endless stream, one message. */
async function post(path: string, body: Uint8Array | string, headers: object = {}) {
  const init = { method: "POST", body, headers: { "content-type": BINARY, ...headers } };
  const response = await fetch(`${url}${path}`, init);
  expect(response.status).toBe(200);
  const isText = response.headers.get("content-type")?.includes("text") === true;
  let received = Buffer.alloc(0);
  for await (const chunk of response.body!) {
    received = Buffer.concat([received, chunk as Uint8Array]);
    if (!response.headers.has("content-length")) return { status: Status.OK, message: "" };
  }
  const bytes = isText ? Buffer.from(received.toString(), "base64") : received;
  const trailerAt = bytes[0] === 0 ? 5 + bytes.readUInt32BE(1) : 0;
  expect([bytes[trailerAt], bytes.readUInt32BE(trailerAt + 1)]).toEqual([
    0x80,
    bytes.length - trailerAt - 5,
  ]);
  const [, status, message = ""] = /^grpc-status:(\d+)\r\n(?:grpc-message:(.*))?/.exec(
    bytes.subarray(trailerAt + 5).toString(),
  )!;
  const answer = bytes.subarray(5, trailerAt);
  return { status: Number(status), message: decodeURIComponent(message), answer };
}

const getGreeting = () =>
  toFrames(GetRequest.encode(GetRequest.create({ key: Buffer.from("greeting") })).finish());

test("buf curl puts, scans and reads an error's details", async () => {
  const bufPackage = createRequire(import.meta.url).resolve("@bufbuild/buf/package.json");
  const schema = join(import.meta.dirname, "../../../../proto");
  const curl = async (method: string, request: object): Promise<unknown> => {
    const flags = ["--protocol", "grpcweb", "--schema", schema, "-d", JSON.stringify(request)];
    const command = [join(dirname(bufPackage), "bin/buf"), "curl", ...flags];
    const target = `${url}/titan.v1.KvService/${method}`;
    return JSON.parse((await promisify(execFile)(process.execPath, [...command, target])).stdout);
  };
  const [key, value] = [btoa("from-buf"), btoa("hello, world")];
  await curl("Put", { key, value });
  expect(await client.get("from-buf")).toBe("hello, world");
  expect(await curl("Scan", { range: { prefix: key } })).toMatchObject({
    entries: [{ key, value }],
  });
  await expect(curl("Put", { key, keyspace: "missing" })).rejects.toMatchObject({
    stderr: expect.stringMatching(/"not_found"[^]*google\.rpc\.ErrorInfo/),
  });
});

test("nice-grpc-web calls and watches with the generated definition", async () => {
  const kv = createClient(KvServiceDefinition, createChannel(url));
  const key = Buffer.from("from-nice");
  for await (const { changes } of kv.watch({ range: { prefix: key } })) {
    if (changes.length > 0) break;
    await kv.put({ key, value: Buffer.from("v") });
  }
  expect(await kv.get({ key })).toMatchObject({ found: true });
  await expect(kv.get({})).rejects.toMatchObject({ code: Status.INVALID_ARGUMENT });
});

test("a grpc-web-text request may have separately padded chunks, and gets a text response", async () => {
  const frame = getGreeting();
  const pieces = [frame.subarray(0, 5), frame.subarray(5)].map((one) => one.toString("base64"));
  const { status, answer } = await post(GET, pieces.join(""), { "content-type": TEXT });
  expect(status).toBe(Status.OK);
  expect(Buffer.from(GetResponse.decode(answer!).value).toString()).toBe("hello");
});

test.each([
  ["no message", GET, Buffer.alloc(0), {}, /expected one message, not 0/],
  ["two messages", GET, Buffer.concat([getGreeting(), getGreeting()]), {}, /not 2/],
  ["half a frame", GET, getGreeting().subarray(0, 8), {}, /ends within/],
  ["compression", GET, Buffer.from([1, 0, 0, 0, 0]), {}, /compressed/],
  ["damaged base64", GET, "AAAA*AA=", { "content-type": TEXT }, /base64/],
  ["a wrong timeout", GET, getGreeting(), { "grpc-timeout": "soon" }, /grpc-timeout/],
  ["a flood", "/titan.v1.PipelineService/Pipeline", Buffer.alloc(50_000), {}, /at most 1024/],
  ["a call between nodes", "/titan.v1.ClusterService/Join", Buffer.alloc(5), {}, /no method/],
  ["a foreign page", GET, getGreeting(), { origin: "https://other.example" }, /origin/i],
])("a request with %s is refused with the cause", async (_what, path, body, headers, cause) => {
  const { status, message } = await post(path, body, headers);
  expect(status).not.toBe(Status.OK);
  expect(message).toMatch(cause);
});

test("requests in other protocols get an error that says what to send", async () => {
  const headers = { "content-type": "application/json" };
  const connect = await fetch(`${url}${GET}`, { method: "POST", headers, body: "{}" });
  expect([connect.status, await connect.text()]).toEqual([415, expect.stringMatching(/grpcweb/)]);
  expect((await fetch(`${url}${GET}`)).status).toBe(405);
});

test("a request beyond the node's limit is not applied", async () => {
  const value = "v".repeat(60_000);
  const puts = Array.from(
    { length: 200 },
    (_, at) => ({ type: "put", key: `{k}${at}`, value }) as const,
  );
  await expect(client.batch(puts)).rejects.toMatchObject({
    reason: "REQUEST_TOO_LARGE",
    outcome: "not-applied",
  });
});

test("arbitrary bytes cause no internal error, and the node keeps serving", async () => {
  // An administrative write that happens to be valid could close the node to this test.
  const paths = Object.values(SERVICES).flatMap(({ fullName, methods }) =>
    Object.entries<{ name: string }>(methods)
      .filter(([method]) => {
        const { isOnKeys, isUnary, kind } = CALLS[method as keyof typeof CALLS];
        return isOnKeys || !isUnary || kind === "read";
      })
      .map(([, { name }]) => `/${fullName}/${name}`),
  );
  const bytes = fc.uint8Array({ maxLength: 40 });
  const field = fc
    .tuple(fc.integer({ min: 1, max: 13 }), bytes)
    .map(([number, value]) => Buffer.from([number * 8 + 2, value.length, ...value]));
  const message = fc.oneof(bytes, fc.array(field, { maxLength: 3 }).map(concat));
  const frames = fc.array(message, { minLength: 1, maxLength: 2 });
  const bodies = fc.oneof(
    { weight: 1, arbitrary: bytes.map((raw) => Buffer.from(raw)) },
    { weight: 3, arbitrary: frames.map((all) => concat(all.map((one) => toFrames(one)))) },
  );
  const forms = fc.constantFrom("binary", "binary", "text", "bytes as text");
  const property = fc.property(fc.constantFrom(...paths), bodies, forms, async (...drawn) => {
    const [path, body, form] = drawn;
    const headers = { "content-type": form === "binary" ? BINARY : TEXT, "grpc-timeout": "1S" };
    const { status } = await post(path, form === "text" ? body.toString("base64") : body, headers);
    expect([Status.UNKNOWN, Status.INTERNAL]).not.toContain(status);
  });
  const numRuns = Number(process.env["TITAN_RUNS"] ?? 500);
  await fc.assert(property, { numRuns });
  await client.put("afterwards", "v");
  expect(await client.get("afterwards")).toBe("v");
});

function concat(parts: readonly Uint8Array[]): Buffer {
  return Buffer.concat(parts);
}
