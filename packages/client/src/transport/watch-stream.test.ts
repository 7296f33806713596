import { setImmediate } from "node:timers/promises";
import {
  type WatchManyRequest,
  WatchManyResponse,
  WatchRequest,
  WatchResponse,
} from "@titan/proto";
import { expect, test } from "vitest";
import { RpcFailure } from "../model/ports.js";
import { STATUS } from "./failure-mapping.js";
import { WatchStream } from "./watch-stream.js";

function frameOf(revision: number, bytes = 1): Uint8Array {
  const entry = { key: Uint8Array.of(1), value: new Uint8Array(bytes), revision };
  return WatchResponse.encode(WatchResponse.create({ changes: [{ entry }] })).finish();
}

function failureOf(status: number, message = ""): RpcFailure {
  return new RpcFailure({ status, message, info: undefined, retryAfterMs: undefined });
}

function connect() {
  const requests: WatchManyRequest[] = [];
  const signals: AbortSignal[] = [];
  const time = { nowMs: 0 };
  let server!: ReadableStreamDefaultController<WatchManyResponse>;
  const responses = new ReadableStream<WatchManyResponse>({ start: (one) => void (server = one) });
  const stream = new WatchStream({
    clock: { monotonicMs: () => time.nowMs },
    open(sent, signal) {
      signals.push(signal);
      void (async () => {
        for await (const request of sent) requests.push(request);
      })();
      return responses;
    },
    fail: (failure) => Promise.reject(failure),
  });
  const watch = (signal = new AbortController().signal, prefix = new Uint8Array()) => {
    const frames = stream.watch(WatchRequest.create({ range: { prefix } }), signal);
    const iterator: AsyncIterator<WatchResponse, undefined> = frames[Symbol.asyncIterator]();
    return { next: async () => (await iterator.next()).value?.changes[0]?.entry };
  };
  const respond = (response: Parameters<typeof WatchManyResponse.create>[0]): Promise<void> => {
    server.enqueue(WatchManyResponse.create(response));
    return setImmediate();
  };
  return { requests, respond, server, signals, stream, time, watch };
}

test("watches share a stream and a frame, but each gets its own copy of the bytes", async () => {
  const { requests, respond, signals, watch } = connect();
  const [first, second, third] = [watch().next(), watch().next(), watch()];
  await respond({ frames: [frameOf(5)], deliveries: [{ id: 1 }, { id: 2 }, { id: 3 }] });
  (await first)?.value.fill(7);
  expect([(await second)?.value[0], (await third.next())?.value[0]]).toEqual([0, 0]);
  expect([signals.length, requests.map(({ starts }) => starts.length)]).toEqual([1, [3]]);
});

test("flow control credit is granted as events are read, so an unread watch blocks no other", async () => {
  const { requests, respond, watch } = connect();
  const [, reading] = [watch(), watch()];
  const frame = frameOf(5, 200_000);
  await respond({ frames: [frame], deliveries: [{ id: 1 }, { id: 2 }] });
  expect((await reading.next())?.revision).toBe(5);
  await setImmediate();
  expect(requests.flatMap(({ credits }) => credits)).toEqual([{ id: 2, bytes: frame.length }]);
});

test("a watch receives its pending frames before it ends, and the other watches keep running", async () => {
  const { respond, server, watch } = connect();
  const [failed, ended, running] = [watch(), watch(), watch()];
  const deliveries = [{ id: 1 }, { id: 2 }, { id: 3 }];
  const ends = [{ id: 1, failure: { status: STATUS.PERMISSION_DENIED } }, { id: 2 }];
  await respond({ frames: [frameOf(5)], deliveries, ends });
  server.error(failureOf(STATUS.UNAVAILABLE));
  await setImmediate();
  for (const one of [failed, ended, running]) expect((await one.next())?.revision).toBe(5);
  await expect(failed.next()).rejects.toMatchObject({ status: STATUS.PERMISSION_DENIED });
  expect(await ended.next()).toBeUndefined();
  await expect(running.next()).rejects.toMatchObject({ status: STATUS.UNAVAILABLE });
});

test("an abort cancels its watch, even before it is sent, and cancelling the last watch ends the stream", async () => {
  const { requests, signals, stream, watch } = connect();
  const ends = [1, 2, 3].map(() => new AbortController());
  const waits = Promise.allSettled(ends.map(({ signal }) => watch(signal).next()));
  const streamEnded = [];
  for (const end of ends) {
    end.abort();
    await setImmediate();
    streamEnded.push(signals[0]?.aborted);
  }
  expect(requests).toMatchObject([
    { starts: [{ id: 2 }, { id: 3 }], cancels: [] },
    { cancels: [{ id: 2 }] },
  ]);
  expect([...streamEnded, stream.takesWatches]).toEqual([false, false, true, false]);
  expect((await waits).map(({ status }) => status)).toEqual(Array(3).fill("rejected"));
});

test("after too large a frame, watches continue in streams of their own", async () => {
  const { server, stream, watch } = connect();
  const next = watch().next();
  server.error(failureOf(8, "Received message larger than max (9 vs 8)"));
  expect([await next, stream.isUnusable]).toEqual([undefined, true]);
});

test("a stream stays below the size at which a proxy would cut it off", async () => {
  const { respond, stream, watch } = connect();
  const first = watch();
  let count = 0;
  for (; stream.takesWatches; count += 1) watch(undefined, new Uint8Array(60_000));
  expect(count).toBe(7);
  const deliveries = Array.from({ length: 20 }, () => ({ id: 1 }));
  await respond({ frames: [frameOf(5)], deliveries });
  for (let more = 0; more < 9; more += 1) watch(undefined, new Uint8Array(60_000));
  for (const _ of deliveries) expect((await first.next())?.revision).toBe(5);
  expect(await first.next()).toBeUndefined();
});

test("a watch stream that only receives still sends an empty request periodically", async () => {
  const { requests, respond, time, watch } = connect();
  watch();
  await setImmediate();
  await respond({});
  time.nowMs = 15_000;
  await respond({});
  await respond({});
  expect(requests.map(({ starts }) => starts.length)).toEqual([1, 0]);
});
