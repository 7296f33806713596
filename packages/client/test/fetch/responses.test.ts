/** What the fetch client makes of each response that a node, a proxy or the network can give. */

import { ManualClock } from "@titan/platform/testing";
import { GetResponse, PutResponse } from "@titan/proto";
import * as fc from "fast-check";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { toFrame } from "../../src/fetch/frames.js";
import { type ClientOptions, isClientError, TitanClient } from "../../src/fetch/index.js";

const url = "https://kv.example.com/titan/";
const GRPC_WEB = { "content-type": "application/grpc-web+proto", "titan-cluster-id": "c0" };
const trailer = (text: string) => toFrame(Buffer.from(text)).fill(0x80, 0, 1);
const OK = trailer("grpc-status:0\r\n");
const STORED = toFrame(PutResponse.encode(PutResponse.create({ revision: 7 })).finish());
const EMPTY = toFrame(Buffer.of());
const FOUND = toFrame(
  GetResponse.encode(GetResponse.create({ found: true, value: Buffer.from("v") })).finish(),
);

const frames = (...parts: Uint8Array[]) =>
  new Response(Buffer.concat(parts), { headers: GRPC_WEB });
const page = (status: number, headers = {}) =>
  new Response("<h1>Oops</h1>", { status, headers: { "content-type": "text/html", ...headers } });

/** A google.rpc.Status with an ErrorInfo, as a node sends it. */
function refusal(status: number, reason: string): Response {
  const field = (number: number, ...parts: (string | Buffer)[]): Buffer => {
    const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
    return Buffer.concat([Buffer.of(number * 8 + 2, bytes.length), bytes]);
  };
  const outcome = field(3, field(1, "outcome"), field(2, "not-applied"));
  const info = field(2, field(1, reason), field(2, "titan.v1"), outcome);
  const details = field(3, field(1, "type.googleapis.com/google.rpc.ErrorInfo"), info);
  const lines = [`grpc-status:${status}`, "grpc-message:caf%C3%A9"];
  return frames(
    trailer([...lines, `grpc-status-details-bin:${details.toString("base64")}`].join("\r\n")),
  );
}

/** A client that gets these responses in turn, gives writes no ID, and retries without a pause. */
function answered(
  responses: (Response | Error)[],
  options: Partial<ClientOptions<"string", "string">> = {},
) {
  const sent: { readonly url: string; readonly headers: Headers }[] = [];
  const fetch = (to: string, init: RequestInit): Promise<Response> => {
    sent.push({ url: to, headers: new Headers(init.headers) });
    const next = responses.shift() ?? new Error("no further response");
    return next instanceof Error ? Promise.reject(next) : Promise.resolve(next);
  };
  const clock = { monotonicMs: () => 0, schedule: () => () => undefined };
  const retry = { maxAttempts: responses.length };
  const client = new TitanClient(
    { url, fetch, retry, exactlyOnce: false, ...options },
    { clock, random: { nextInt: () => 0 } },
  );
  return { client, sent, methods: () => sent.map((one) => one.url.split("/").at(-1)) };
}

test("a call sends one HTTP request under the base URL's path, with the deadline, token and headers", async () => {
  const { client, sent } = answered([frames(STORED, OK)], {
    token: "t",
    headers: { "X-Gate": "g" },
  });
  expect(await client.put("k", "v")).toEqual({ revision: 7 });
  expect(sent.map((one) => [one.url, Object.fromEntries(one.headers)])).toEqual([
    [
      "https://kv.example.com/titan/titan.v1.KvService/Put",
      {
        "content-type": "application/grpc-web+proto",
        authorization: "Bearer t",
        "grpc-timeout": "5000m",
        "titan-request-id": expect.stringMatching(/^[\w-]{22}$/),
        "x-gate": "g",
        "x-grpc-web": "1",
      },
    ],
  ]);
});

describe.each<[string, () => Response | Error]>([
  ["502", () => page(502)],
  ["503", () => page(503)],
  ["504", () => page(504)],
  ["Cloudflare's 524", () => page(524)],
  ["429", () => page(429)],
  ["a failed fetch", () => new TypeError("Failed to fetch")],
  ["an empty body", () => frames()],
  ["half a frame", () => frames(STORED.subarray(0, 6))],
  ["an answer without a status", () => frames(STORED)],
  ["a status without an answer", () => frames(OK)],
  ["HTML of the right type", () => frames(Buffer.from("<html></html>"))],
  ["a gateway's bare status", () => new Response(null, { headers: { "grpc-status": "14" } })],
])("after %s", (_what, failure) => {
  test("a write has an unknown outcome and is not sent again", async () => {
    const { client, sent } = answered([failure(), frames(STORED, OK)]);
    const error = {
      code: "CLIENT_UNAVAILABLE",
      outcome: "unknown",
      endpoint: "kv.example.com:443",
    };
    await expect(client.put("k", "v")).rejects.toMatchObject(error);
    expect(sent.length).toBe(1);
  });

  test("a read is tried again", async () => {
    expect(await answered([failure(), frames(FOUND, OK)]).client.get("k")).toBe("v");
  });
});

test.each([
  [200, "CLIENT_UNIMPLEMENTED", /200 with text\/html.*--api-addr/],
  [301, "CLIENT_UNIMPLEMENTED", /redirect/],
  [401, "CLIENT_PERMISSION_DENIED", /401/],
  [403, "CLIENT_PERMISSION_DENIED", /403/],
  [404, "CLIENT_UNIMPLEMENTED", /404.*--api-addr/],
  [413, "CLIENT_INVALID_ARGUMENT", /raise its limit/],
])(
  "an HTTP error page with status %i fails a call with %s without a retry",
  async (status, code, message) => {
    const { client } = answered([page(status), frames(FOUND, OK)]);
    await expect(client.get("k")).rejects.toMatchObject({
      code,
      message: expect.stringMatching(message),
    });
  },
);

test.each([
  ["30", 30_000],
  ["Sun, 06 Nov 1994 08:49:37 GMT", 7_000],
  ["Sunday, 06-Nov-94 08:49:37 GMT", 7_000],
  ["Sun Nov  6 08:49:37 1994", 7_000],
  ["Sun, 06 Nov 1994 08:00:00 GMT", 0],
  ["-1", undefined],
  ["1.5", undefined],
])("a proxy's Retry-After of %s is passed on as %s", async (after, retryAfterMs) => {
  const date = "Sun, 06 Nov 1994 08:49:30 GMT";
  const { client } = answered([page(503, { "retry-after": after, date })]);
  await expect(client.get("k")).rejects.toMatchObject({ retryAfterMs });
});

test("an idle cross-origin browser client first probes without a preflight, and ignores a failure", async ({
  onTestFinished,
}) => {
  onTestFinished(() => void vi.unstubAllGlobals());
  const fetch = vi
    .fn()
    .mockRejectedValueOnce(new TypeError("Failed to fetch"))
    .mockResolvedValueOnce(frames(FOUND, OK));
  vi.stubGlobal("isSecureContext", true)
    .stubGlobal("origin", "https://app.example.com")
    .stubGlobal("fetch", fetch);
  expect(await answered([page(500)], { fetch: undefined }).client.get("k")).toBe("v");
  expect(fetch.mock.calls[0]?.[1]).not.toHaveProperty("headers");
});

test.each([
  ["not-applied", () => refusal(8, "DISK_FULL")],
  ["unknown", () => page(403)],
  ["applied", () => frames(STORED, OK)],
])(
  "a slow, refused write is %s if its parallel attempt has that outcome",
  async (outcome, second) => {
    const puts: ((response: Response) => void)[] = [];
    const fetch = async (to: string): Promise<Response> => {
      if (to.endsWith("/Put")) return new Promise((resolve) => void puts.push(resolve));
      return frames(EMPTY, OK);
    };
    const clock = new ManualClock();
    const put = new TitanClient({ url, fetch }, { clock }).put("k", "v");
    const ended = put.then(
      () => ({ outcome: "applied" }),
      (error: unknown) => error,
    );
    await vi.waitUntil(() => puts.length === 1, 120_000);
    clock.advance(1_000);
    await vi.waitUntil(() => puts.length === 2, 120_000);
    puts[0]!(refusal(8, "DISK_FULL"));
    await new Promise(setImmediate);
    puts[1]!(second());
    expect(await ended).toMatchObject({ outcome });
  },
);

test("requests disable HTTP caching", async () => {
  const fetch = vi.fn(async (_to: string, _init: RequestInit) => frames(FOUND, OK));
  await answered([page(500)], { fetch }).client.get("k");
  expect(fetch.mock.calls[0]?.[1]).toMatchObject({ cache: "no-store", next: { internal: true } });
});

test.each([
  ["403", () => page(403)],
  ["400", () => page(400)],
  ["a bare gRPC status", () => frames(trailer("grpc-status:5\r\n"))],
])("a write has an ID although a gateway withholds the time with %s", async (_, refuse) => {
  const { client, sent, methods } = answered([refuse(), frames(STORED, OK)], { exactlyOnce: true });
  expect(await client.put("k", "v")).toEqual({ revision: 7 });
  expect(methods()).toEqual(["GetClusterMap", "Put"]);
  expect(sent[1]?.headers.has("titan-request-id")).toBe(false);
});

test("a write is not sent if a node refuses to tell the time", async () => {
  const { client } = answered([refusal(13, "INTERNAL"), frames(STORED, OK)], { exactlyOnce: true });
  await expect(client.put("k", "v")).rejects.toMatchObject({
    code: "CLIENT_INTERNAL",
    outcome: "not-applied",
    message: expect.stringContaining("no session for the write"),
  });
});

test.each([
  { exactlyOnce: undefined, outcome: "not-applied", puts: 0 },
  { exactlyOnce: false, outcome: "unknown", puts: 1 },
])("an answer without the cluster's ID is refused: %o", async ({ exactlyOnce, outcome, puts }) => {
  let sent = 0;
  const fetch = async (to: string): Promise<Response> => {
    if (to.endsWith("/Put")) sent += 1;
    const response = frames(EMPTY, OK);
    response.headers.delete("titan-cluster-id");
    return response;
  };
  await using client = new TitanClient({ url, fetch, exactlyOnce, retry: { maxAttempts: 2 } });
  const message = expect.stringContaining("lacks Titan-Cluster-Id") as string;
  const refused = { code: "CLIENT_UNAVAILABLE", message };
  await expect(client.put("k", "v")).rejects.toMatchObject({ ...refused, outcome });
  await expect(client.put("k", "v")).rejects.toMatchObject({ ...refused, outcome: "not-applied" });
  await expect(client.get("k")).rejects.toMatchObject(refused);
  expect(sent).toBe(puts);
});

test("a write that a different cluster has accepted fails with an unknown outcome", async () => {
  const responses = [frames(FOUND, OK), frames(STORED, OK)];
  responses.forEach(({ headers }, at) => headers.set("titan-cluster-id", `c${at}`));
  const { client } = answered(responses);
  await client.get("k");
  await expect(client.put("k", "v")).rejects.toMatchObject({
    reason: "WRONG_CLUSTER",
    outcome: "unknown",
  });
});

test.each([
  ["c0", "applied"],
  ["another", "unknown"],
])("a write that the promoted standby of %s has accepted is %s", async (primary, outcome) => {
  const responses = [frames(FOUND, OK), frames(STORED, OK)];
  responses.forEach(({ headers }, at) => headers.set("titan-cluster-id", `c${at}`));
  responses[1]!.headers.set("titan-promoted-from", primary);
  const { client } = answered(responses);
  await client.get("k");
  const put = client.put("k", "v").then(() => ({ outcome: "applied" }));
  expect(await put.catch((error: unknown) => error)).toMatchObject({ outcome });
});

test("during an outage, later writes wait for a probe and so are known not to be applied", async () => {
  const responses = [page(503), page(503), page(503), frames(EMPTY, OK), frames(STORED, OK)];
  const { client, methods } = answered(responses, { retry: { maxAttempts: 2 } });
  await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "unknown" });
  await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "not-applied", attempts: 2 });
  expect(await client.put("k", "v")).toEqual({ revision: 7 });
  expect(methods()).toEqual(["Put", "GetClusterMap", "GetClusterMap", "GetClusterMap", "Put"]);
});

test("a node's refusal keeps its reason and outcome, and a temporary one is retried", async () => {
  const { client } = answered([refusal(14, "NO_LEADER"), refusal(8, "DISK_FULL")]);
  await expect(client.put("k", "v")).rejects.toMatchObject({
    reason: "DISK_FULL",
    outcome: "not-applied",
    attempts: 2,
    message: "kv.example.com:443: café",
  });
});

describe.each([
  ["a browser", ["isSecureContext"]],
  ["Deno", ["Deno"]],
  ["an edge runtime on Deno", ["Deno", "EdgeRuntime"]],
  ["Bun", ["Bun"]],
])("in %s, which may have resent a write", (_runtime, globals) => {
  beforeEach(() => {
    for (const name of globals) vi.stubGlobal(name, {});
    return () => void vi.unstubAllGlobals();
  });

  test("writes have an ID, and a temporary refusal makes their outcome unknown", async () => {
    const responses = [frames(EMPTY, OK), refusal(14, "NO_LEADER"), refusal(3, "KEY_TOO_LARGE")];
    const { client, methods } = answered(responses, {
      retry: { maxAttempts: 1 },
      exactlyOnce: undefined,
    });
    await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "unknown" });
    await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "not-applied" });
    expect(methods()).toEqual(["GetClusterMap", "Put", "Put"]);
  });

  test.each(["SESSION_EXPIRED", "WRONG_CLUSTER"])(
    "a write that is refused with %s is unknown, and gets no other ID",
    async (reason) => {
      const responses = [frames(EMPTY, OK), refusal(9, reason), frames(STORED, OK)];
      const { client, methods } = answered(responses, { exactlyOnce: true });
      await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "unknown" });
      expect(methods()).toEqual(["GetClusterMap", "Put"]);
    },
  );

  test("a refused write without an ID is still retried, and its outcome is unknown", async () => {
    const responses = [refusal(14, "QUORUM_UNAVAILABLE"), refusal(3, "KEY_TOO_LARGE")];
    const { client } = answered(responses, { exactlyOnce: false });
    await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "unknown", attempts: 2 });
  });

  test.each([
    [14, "NO_LEADER", "unknown"],
    [8, "DISK_FULL", "unknown"],
    [6, "KEYSPACE_EXISTS", "unknown"],
    [3, "FIELD_INVALID", "not-applied"],
  ])("an administrative call refused with %i %s is %s", async (status, reason, outcome) => {
    const { client } = answered([frames(EMPTY, OK), refusal(status, reason)], {
      retry: { maxAttempts: 1 },
    });
    await expect(client.admin.createKeyspace("a")).rejects.toMatchObject({ reason, outcome });
  });
});

test("a rejected token is refreshed from the token function, and a rejected static token is not resent", async () => {
  const tokens = ["old", "new"];
  const responses = () => [refusal(16, "UNAUTHENTICATED"), frames(STORED, OK)];
  const { client, sent } = answered(responses(), { token: async () => tokens.shift()! });
  await client.put("k", "v");
  expect(sent.map(({ headers }) => headers.get("authorization"))).toEqual([
    "Bearer old",
    "Bearer new",
  ]);
  await expect(answered(responses(), { token: "old" }).client.put("k", "v")).rejects.toMatchObject({
    code: "CLIENT_PERMISSION_DENIED",
    attempts: 1,
  });
});

test("a response larger than maxMessageBytes is refused before it is read", async () => {
  const { client } = answered([frames(Buffer.of(0, 255, 255, 255, 255))]);
  await expect(client.get("k")).rejects.toMatchObject({ code: "CLIENT_RESOURCE_EXHAUSTED" });
});

test("an abort or close() ends a call, even if fetch ignores the abort signal", async () => {
  const client = new TitanClient({ url, timeoutMs: 300_000, fetch: () => new Promise(() => {}) });
  const stop = new AbortController();
  const calls = Promise.allSettled([client.get("k", { signal: stop.signal }), client.get("k")]);
  stop.abort();
  await client.close();
  expect(await calls).toMatchObject([
    { reason: { code: "CLIENT_ABORTED" } },
    { reason: { code: "CLIENT_CLOSED" } },
  ]);
});

test.each([
  ["is over a quota", () => refusal(8, "QUOTA_EXCEEDED")],
  ["has an expired session", () => refusal(9, "SESSION_EXPIRED")],
])("a put from a failed joint request has an unknown outcome if its copy %s", async (_, refuse) => {
  const keys = ["a", "b", "c", "d"];
  const { client, methods } = answered(
    [frames(EMPTY, OK), frames(STORED, OK), frames(trailer("grpc-status:8")), ...keys.map(refuse)],
    { exactlyOnce: true },
  );
  await client.put("first", "v");
  const errors = await Promise.all(keys.map((key) => client.put(key, "v").catch((error) => error)));
  expect(methods().slice(2)).toEqual(["Pipeline", "Put", "Put", "Put", "Put"]);
  expect(errors).toMatchObject(keys.map(() => ({ outcome: "unknown" })));
});

test("arbitrary response bytes in any chunking give a result, or an error that claims no definite outcome", async () => {
  const bytes = fc.uint8Array({ maxLength: 24 });
  const details = bytes.map((some) =>
    trailer(`grpc-status:3\r\ngrpc-status-details-bin:${Buffer.from(some).toString("base64")}`),
  );
  const part = fc.oneof(bytes, bytes.map(toFrame), details, fc.constantFrom(STORED, OK));
  const property = fc.property(fc.array(part, { maxLength: 3 }), fc.nat(8), async (parts, size) => {
    const whole = Buffer.concat(parts);
    const body = new ReadableStream({
      start(queue) {
        for (let at = 0; at < whole.length; at += size + 1)
          queue.enqueue(whole.subarray(at, at + size + 1));
        queue.close();
      },
    });
    const { client } = answered([new Response(body, { headers: GRPC_WEB })], {
      maxMessageBytes: 65_536,
    });
    const end: unknown = await client.put("k", "v").catch((error: unknown) => error);
    if (whole.equals(Buffer.concat([STORED, OK]))) expect(end).toEqual({ revision: 7 });
    else if (isClientError(end)) expect(end.outcome).toBe("unknown");
    else
      expect([whole.includes(Buffer.from(OK)), end]).toEqual([
        true,
        { revision: expect.any(Number) },
      ]);
  });
  const numRuns = Number(process.env["TITAN_RUNS"] ?? 200);
  await fc.assert(property, { numRuns });
});

test.each<[object | undefined, RegExp]>([
  [undefined, /url must be a string/],
  [{ url: "kv.example.com:7480" }, /must begin with http/],
  [{ url: "/titan" }, /must begin with http/],
  [{ url: "https://user:secret@kv.example.com" }, /^url cannot have credentials/],
  [{ endpoints: [url] }, /no option "endpoints"/],
  [{ url, tls: true }, /no option "tls"/],
  [{ url, token: "two words" }, /one word/],
  [{ url, headers: new Headers() }, /plain object/],
  [{ url, headers: { a: "line\nbreak" } }, /does not allow/],
  [{ url, timeoutMs: 0 }, /timeoutMs/],
])("the fetch client refuses the invalid options %o", (options, message) => {
  expect(() => new TitanClient(options as never)).toThrow(message);
});

test("transfer-related headers copied from another request are not sent", async () => {
  const transfer = ["Content-Length", "Transfer-Encoding", "Keep-Alive", "Expect", "Upgrade"];
  const names = [...transfer, "Cookie"];
  const headers = Object.fromEntries(names.map((name) => [name, "3"]));
  const { client, sent } = answered([frames(FOUND, OK)], { headers });
  await client.get("k");
  expect(names.filter((name) => sent[0]?.headers.has(name))).toEqual(["Cookie"]);
});

test.each([
  [{ code: "ERR_SSL_WRONG_VERSION_NUMBER" }, /does not speak TLS/],
  [{ code: "ERR_SSL_PACKET_LENGTH_TOO_LONG" }, /does not speak TLS/],
  [{ name: "HTTPParserError" }, /--api-addr/],
])(
  "connecting to a port that speaks another protocol gives an explanatory error: %o",
  async (fields, message) => {
    const cause = Object.assign(new Error("unexpected bytes"), fields);
    const { client } = answered([new TypeError("fetch failed", { cause })]);
    await expect(client.get("k")).rejects.toThrow(message);
  },
);
