/** An abort withdraws a request that has not left, even if a cleanup follows it. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { ChurnSet } from "@titan/platform";
import { expect, test } from "vitest";
import { Cleanup } from "../src/call/cleanup.js";
import { TitanClient } from "../src/fetch/index.js";
import { CallScope } from "../src/model/call-scope.js";
import type { PipelinedCall } from "../src/model/request-size.js";
import { StreamPipeline } from "../src/transport/stream-pipeline.js";
import { NodeLikeClock } from "./fakes/timers.js";

test("a pipeline withdraws a queued request, and keeps a sent one", async () => {
  const clock = new NodeLikeClock();
  const sent: unknown[] = [];
  const pipeline = new StreamPipeline(
    async function* (requests) {
      for await (const { calls = [] } of requests) sent.push(...calls.map(({ id }) => id));
      yield* [];
    },
    { clock, onLeader() {} },
  );
  const call = { $case: "get", value: { keyspace: "", key: new Uint8Array(1) } } as PipelinedCall;
  const signals: AbortSignal[] = [];
  for (const waits of [false, true]) {
    const stop = new AbortController();
    const scope = new CallScope(clock, 1_000, stop.signal, new ChurnSet());
    const cleanup = new Cleanup(
      { clock, holdings: new Set(), usedAtMs: () => 0 },
      async () => false,
    );
    const result = cleanup.send(scope, (signal) => {
      signals.push(signal);
      return pipeline.call(call, signal, 1_000);
    });
    if (waits) await yieldToEventLoop();
    stop.abort();
    await expect(result).rejects.toThrow("aborted");
  }
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
  expect(sent).toEqual([2]);
});

test("a leased put that is aborted while it waits for a token is never sent", async () => {
  const stop = new AbortController();
  const urls: string[] = [];
  await using client = new TitanClient({
    url: "https://titan.invalid",
    exactlyOnce: false,
    async token() {
      await yieldToEventLoop();
      stop.abort();
      return "token";
    },
    async fetch(url) {
      urls.push(url);
      throw new Error("unreachable");
    },
  });
  const put = client.lease().put("key", "value", { signal: stop.signal });
  await expect(put).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  await yieldToEventLoop();
  expect(urls).toEqual([]);
});
