/** Calls that begin together share a request. */
import { GetResponse, type PipelineAnswer, PipelineRequest, PipelineResponse } from "@titan/proto";
import { expect, onTestFinished, test } from "vitest";
import { toFrame } from "../../src/fetch/frames.js";
import { type ClientOptions, TitanClient } from "../../src/fetch/index.js";

type Answer = PipelineAnswer["answer"];

const OK = toFrame(Buffer.from("grpc-status:0\r\n")).fill(0x80, 0, 1);
const HEADERS = { "content-type": "application/grpc-web+proto", "titan-cluster-id": "c0" };
const KEYS = ["a", "b", "c", "d", "e"];
const LONG = { timeoutMs: 120_000 };

const found = (value: string) => GetResponse.create({ found: true, value: Buffer.from(value) });

/**
 * A server whose joint answers are a key's name, and whose single ones are "alone".
 * @param special other answers by key; a call whose answer is `undefined` is never answered
 */
function serve(special: Record<string, Answer> = {}, options: Partial<ClientOptions> = {}) {
  const state = { methods: [] as string[], gatewayStatus: 0, signals: [] as AbortSignal[] };
  const fetch = async (url: string, { body, signal }: RequestInit): Promise<Response> => {
    const method = url.split("/").at(-1) as string;
    if (method === "GetClusterMap")
      return new Response(Buffer.concat([toFrame(Buffer.of()), OK]), { headers: HEADERS });
    state.methods.push(method);
    if (method !== "Pipeline") {
      const message = toFrame(GetResponse.encode(found("alone")).finish());
      return new Response(Buffer.concat([message, OK]), { headers: HEADERS });
    }
    if (state.gatewayStatus > 0) return new Response("no", { status: state.gatewayStatus });
    state.signals.push(signal as AbortSignal);
    const { calls } = PipelineRequest.decode((body as Uint8Array).subarray(5));
    const answers = calls.flatMap(({ id, call }) => {
      const key = call?.$case === "get" ? Buffer.from(call.value.key).toString() : "";
      const answer: Answer = key in special ? special[key] : { $case: "get", value: found(key) };
      return answer === undefined ? [] : [{ id, answer }];
    });
    const stream = new ReadableStream<Uint8Array>({
      start(controller) {
        controller.enqueue(
          toFrame(PipelineResponse.encode(PipelineResponse.create({ answers })).finish()),
        );
        if (answers.length < calls.length) return;
        controller.enqueue(OK);
        controller.close();
      },
    });
    return new Response(stream, { headers: HEADERS });
  };
  const client = new TitanClient({
    ...options,
    url: "https://kv.example.com",
    fetch,
    values: "string",
    keys: "string",
  });
  onTestFinished(() => client.close());
  return { client, state };
}

const SEPARATELY = { ...LONG, consistent: false };

test("the separate reads of a getMany are one request, and a few calls go alone", async () => {
  const { client, state } = serve();
  expect(await client.getMany(KEYS, SEPARATELY)).toEqual(KEYS);
  expect(await client.getMany(["a", "b"], SEPARATELY)).toEqual(["alone", "alone"]);
  expect(state.methods).toEqual(["Pipeline", "Get", "Get"]);
});

test("each call has its own outcome, and a large answer is fetched alone", async () => {
  const failure = {
    status: 7,
    message: "no",
    reason: "PERMISSION_DENIED",
    metadata: [],
    retryAfterMs: 0,
  };
  const { client } = serve({
    b: { $case: "failure", value: failure },
    c: { $case: "tooLarge", value: true },
  });
  const outcomes = KEYS.map((key) => client.get(key, LONG).catch(({ code }) => code));
  expect(await Promise.all(outcomes)).toEqual(["a", "CLIENT_PERMISSION_DENIED", "alone", "d", "e"]);
});

test("a slow call delays no other, and the request ends when it gives up", async () => {
  const { client, state } = serve({ a: undefined });
  const stop = new AbortController();
  const [slow, ...others] = KEYS.map((key) => client.get(key, { ...LONG, signal: stop.signal }));
  expect(await Promise.all(others)).toEqual(KEYS.slice(1));
  expect(state.signals[0]?.aborted).toBe(false);
  stop.abort();
  await expect(slow).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  expect(state.signals[0]?.aborted).toBe(true);
});

test.each([403, 404, 413])(
  "after a gateway has refused it with %i, calls go alone",
  async (status) => {
    const { client, state } = serve({}, { retry: { maxAttempts: 1 } });
    state.gatewayStatus = status;
    for (let round = 0; round < 2; round += 1)
      expect(await client.getMany(KEYS, SEPARATELY)).toEqual(KEYS.map(() => "alone"));
    expect(state.methods.filter((method) => method === "Pipeline")).toHaveLength(1);
  },
);

test("a write without an ID is never joined, since it must not be sent twice", async () => {
  const { client, state } = serve({}, { exactlyOnce: false });
  await Promise.all(KEYS.map((key) => client.delete(key, LONG)));
  expect(state.methods).toEqual(KEYS.map(() => "Delete"));
});
