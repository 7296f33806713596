import { setImmediate } from "node:timers/promises";
import { WatchManyRequest, type WatchManyResponse, WatchResponse } from "@titan/proto";
import { expect, onTestFinished, test, vi } from "vitest";
import { Admission } from "../../calls/rpc/admission.js";
import { type Caller, Calls } from "../../calls/rpc/calls.js";
import { RpcErrors } from "../../calls/rpc/rpc-error.js";
import { KvError } from "../../model/kv/kv-error.js";
import { MemoryBudget } from "../../model/memory-budget.js";
import type { Watch, WatchEvent, WatchRequest } from "../../routing/watch/watch.js";
import { createWatchService } from "./watch-service.js";

class FakeWatch implements Watch {
  onNews = (): void => undefined;
  isOver = false;
  isStopped = false;
  readonly #events: WatchEvent[] = [];

  constructor(readonly request: WatchRequest) {}

  push(...events: WatchEvent[]): void {
    this.#events.push(...events);
    this.onNews();
  }

  poll(): WatchEvent | undefined {
    return this.#events.shift();
  }

  stop(): void {
    this.isStopped = true;
  }
}

function put(revision: number, bytes = 100): WatchEvent {
  const change = { kind: "put", key: Uint8Array.of(1), value: new Uint8Array(bytes), revision };
  return { type: "changes", shard: 0, changes: [change as never], progress: revision };
}

async function settle(): Promise<void> {
  for (let turn = 0; turn < 12; turn += 1) await setImmediate();
}

function startServer({ concurrentWatches = 100, budgetBytes = 2 ** 30 } = {}) {
  const checks: (() => void)[] = [];
  const schedule = (_ms: number, check: () => void) => {
    checks.push(check);
    return () => undefined;
  };
  const budget = new MemoryBudget(budgetBytes, { monotonicMs: () => 0, schedule });
  const admission = new Admission({
    concurrentRequests: 1,
    concurrentScans: 1,
    requestBytes: 1,
    concurrentWatches,
    answers: { budget, valueBytes: 1, responseBytes: 1 },
  });
  const errors = new RpcErrors({ logger: console, nextIncident: () => "" });
  const supervised = new Set<(error: unknown) => void>();
  const authorize = vi.fn<Caller["authorize"]>();
  const supervise: Caller["supervise"] = (_method, _rules, _request, onDenied) => {
    supervised.add(onDenied);
    return () => supervised.delete(onDenied);
  };
  const caller = { address: "client", authorize, supervise } as never;
  const calls = new Calls(admission, errors, () => caller);
  const watches: FakeWatch[] = [];
  const router = {
    keyspace: () => ({ number: 0 }),
    checkShards: () => undefined,
    polledWatch: (request: WatchRequest) => watches[watches.push(new FakeWatch(request)) - 1],
  };
  const shards = () => ({ router, clusterClock: { nowMs: () => 0 } }) as never;
  const deps = { admission, calls, errors, monitor: undefined };
  const { watchMany } = createWatchService(shards, deps, 1024 * 1024);
  const connect = () => new Client(watchMany as never);
  return { admission, authorize, budget, checks, connect, supervised, watches };
}

class Client {
  readonly responses: WatchManyResponse[] = [];
  readonly abort = new AbortController();
  readonly ended: Promise<unknown>;
  readonly #requests: ReadableStreamDefaultController<WatchManyRequest>[] = [];

  constructor(serve: (requests: unknown, context: object) => AsyncIterable<WatchManyResponse>) {
    const requests = new ReadableStream({ start: (one) => void this.#requests.push(one) });
    const read = async (): Promise<void> => {
      const context = { method: "watchMany", signal: this.abort.signal };
      for await (const response of serve(requests, context)) this.responses.push(response);
    };
    this.ended = read().catch((error: unknown) => error);
    onTestFinished(() => this.abort.abort());
  }

  get ends() {
    return this.responses.flatMap(({ ends }) => ends.map((one) => [one.id, one.failure?.reason]));
  }

  send(request: Parameters<typeof WatchManyRequest.create>[0]): Promise<void> {
    this.#requests[0]?.enqueue(WatchManyRequest.create(request));
    return settle();
  }

  endRequests(): void {
    this.#requests[0]?.close();
  }

  revisionsOf(watch: number): (number | undefined)[] {
    return this.responses.flatMap(({ frames, deliveries }) =>
      deliveries
        .filter(({ id }) => id === watch)
        .flatMap(({ frame }) => WatchResponse.decode(frames[frame] as Uint8Array).changes)
        .map(({ entry }) => entry?.revision),
    );
  }
}

const denial = () => new KvError({ code: "PERMISSION_DENIED", message: "no" });

test("a change is encoded once for all streams, and sent once on each", async () => {
  const { connect, watches } = startServer();
  const [one, other] = [connect(), connect()];
  await one.send({ starts: [{ id: 1 }, { id: 2 }, { id: 3, request: { keysOnly: true } }] });
  await other.send({ starts: [{ id: 1 }] });
  const event = put(7, 500_000);
  for (const watch of watches) watch.push(event);
  await settle();
  const [shared, keysOnly] = one.responses;
  expect(shared?.deliveries).toEqual([1, 2].map((id) => ({ id, frame: 0 })));
  expect(other.responses[0]?.frames[0] === shared?.frames[0]).toBe(true);
  const { changes } = WatchResponse.decode(keysOnly?.frames[0] as Uint8Array);
  expect(changes.map(({ entry }) => [entry?.revision, entry?.value.length])).toEqual([[7, 0]]);
});

test("a watch without flow-control credit is skipped, and continues in order once it has some", async () => {
  const { connect, watches } = startServer();
  const client = connect();
  await client.send({ starts: [{ id: 1, creditBytes: 150 }, { id: 2 }] });
  for (const watch of watches) watch.push(put(1), put(2), put(3), put(4));
  await settle();
  expect(client.revisionsOf(1)).toEqual([1, 2]);
  expect(client.revisionsOf(2)).toEqual([1, 2, 3, 4]);
  await client.send({ credits: [{ id: 1, bytes: 1_000 }, { id: 9 }] });
  expect(client.revisionsOf(1)).toEqual([1, 2, 3, 4]);
});

test("a watch with a backlog does not starve the other watches", async () => {
  const { connect, watches } = startServer();
  const client = connect();
  await client.send({ starts: [{ id: 1 }, { id: 2 }] });
  watches[0]?.push(...[1, 2, 3].map((revision) => put(revision, 200_000)));
  watches[1]?.push(put(4));
  await settle();
  const order = client.responses.flatMap(({ deliveries }) => deliveries.map(({ id }) => id));
  expect(order).toEqual([1, 2, 1, 1]);
});

test("a watch without flow-control credit releases its memory only when other calls need it", async () => {
  const { budget, checks, connect, watches } = startServer({ budgetBytes: 100_000 });
  const client = connect();
  await client.send({ starts: [{ id: 1, creditBytes: 1 }, { id: 2 }] });
  watches[0]?.push(put(1), put(2, 60_000));
  await settle();
  checks.shift()?.();
  expect(budget.heldBytes).toBe(60_000);
  const onRoom = vi.fn<() => void>();
  budget.enqueue("client", onRoom);
  checks.shift()?.();
  await settle();
  expect([client.ends, budget.heldBytes]).toEqual([[[1, undefined]], 0]);
  expect(onRoom).toHaveBeenCalledOnce();
  expect(watches.map(({ isStopped }) => isStopped)).toEqual([true, false]);
});

test("watches on one stream are admitted and fail independently, and cancelling one frees its slot", async () => {
  const { authorize, connect } = startServer({ concurrentWatches: 1 });
  const client = connect();
  await settle();
  authorize.mockRejectedValueOnce(denial());
  await client.send({ starts: [{ id: 1 }] });
  await client.send({ starts: [{ id: 2, request: { progressIntervalMs: 2 ** 40 } }] });
  await client.send({ starts: [{ id: 3 }, { id: 4 }] });
  await client.send({ cancels: [{ id: 3 }, { id: 9 }], starts: [{ id: 3 }] });
  expect(client.ends).toEqual([
    [1, "PERMISSION_DENIED"],
    [2, "FIELD_INVALID"],
    [4, "OVERLOADED"],
  ]);
});

test("a frame waits for its access check, and a revocation also ends a watch without credit", async () => {
  const { authorize, connect, supervised, watches } = startServer();
  const client = connect();
  await client.send({ starts: [{ id: 1 }, { id: 2, creditBytes: 1 }] });
  let deny = (_error: Error): void => undefined;
  authorize.mockReturnValueOnce(new Promise((_resolve, reject) => (deny = reject)));
  for (const watch of watches) watch.push(put(1), put(2));
  await settle();
  deny(denial());
  await settle();
  for (const onDenied of supervised) onDenied(denial());
  await client.send({ credits: [{ id: 2, bytes: 1_000 }] });
  expect([client.revisionsOf(1), client.revisionsOf(2)]).toEqual([[], [1]]);
  expect(client.ends).toEqual([1, 2].map((id) => [id, "PERMISSION_DENIED"]));
});

test("a watch that is cancelled during its access check never begins", async () => {
  const { authorize, connect, supervised, watches } = startServer();
  const client = connect();
  await settle();
  let allow = (): void => undefined;
  authorize.mockReturnValueOnce(new Promise((resolve) => (allow = resolve)));
  await client.send({ starts: [{ id: 1 }] });
  await client.send({ cancels: [{ id: 1 }] });
  allow();
  await settle();
  expect([watches.length, supervised.size]).toEqual([0, 0]);
});

test("after the client's last request, the stream ends with its last watch", async () => {
  const { connect, watches } = startServer();
  const client = connect();
  await client.send({ starts: [{ id: 1 }] });
  client.endRequests();
  await settle();
  watches[0]?.push(put(1), { type: "compacted", oldest: new Map([[0, 9]]) });
  expect(await client.ended).toBeUndefined();
  expect([client.revisionsOf(1), client.ends]).toEqual([[1], [[1, undefined]]]);
});

test.each([
  ["the client goes away", { name: "AbortError" }],
  ["the node stops", { failure: { reason: "NOT_SERVING" } }],
  ["an id is used twice", { failure: { reason: "FIELD_INVALID" } }],
])("all watches and their memory are released when %s", async (why, error) => {
  const { admission, budget, connect, supervised, watches } = startServer();
  const client = connect();
  await client.send({ starts: [{ id: 1, creditBytes: 1 }, { id: 2 }] });
  watches[0]?.push(put(1), put(2));
  await settle();
  if (why === "the client goes away") client.abort.abort();
  else if (why === "an id is used twice") await client.send({ starts: [{ id: 2 }] });
  else admission.stop(new KvError({ code: "NOT_SERVING", message: "stopping" }));
  expect(await client.ended).toMatchObject(error);
  expect(watches.map(({ isStopped }) => isStopped)).toEqual([true, true]);
  expect([budget.heldBytes, supervised.size]).toEqual([0, 0]);
});
