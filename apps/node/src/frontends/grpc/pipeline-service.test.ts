import type { PipelineCall, PipelineRequest, PipelineResponse } from "@titan/proto";
import { Status } from "nice-grpc";
import { describe, expect, test } from "vitest";
import { CLIENT, unrestrictedCalls } from "../../../test/support/calls.js";
import { Admission } from "../../calls/rpc/admission.js";
import { KvCalls } from "../../calls/rpc/kv-calls.js";
import { invalidField, KvError, starting } from "../../model/kv/kv-error.js";
import { MemoryBudget, Reservation, takeMemory } from "../../model/memory-budget.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { SnapshotCalls } from "../../recovery/snapshots/snapshot-service.js";
import type { Router } from "../../routing/router.js";
import { createPipelineService } from "./pipeline-service.js";

type Frames = AsyncIterator<PipelineResponse>;

const LIMITS = { concurrentRequests: 100_000, concurrentScans: 1, requestBytes: 2 ** 40 };

function rig(
  get: (key: string, scope: RequestScope) => Promise<Uint8Array> = async () => new Uint8Array(0),
  budget?: MemoryBudget,
) {
  const answers = budget && { budget, valueBytes: 1_000_000, responseBytes: 1_000_000 };
  const admission = new Admission({ ...LIMITS, ...(answers && { answers }) });
  const state = { begun: 0, isOpen: true, leader: undefined as number | undefined };
  const kvCalls = {
    get: {
      ...new KvCalls(() => expect.unreachable()).get,
      serve: async ({ key }: { key: Uint8Array }, scope: RequestScope) => {
        state.begun += 1;
        return { found: true, shard: 4, value: await get(Buffer.from(key).toString(), scope) };
      },
    },
  } as unknown as KvCalls;
  const router = {
    leaderElsewhere: () => state.leader,
    positionOf: (shard: number) => shard + 1,
  } as unknown as Router;
  const snapshotCalls = {} as SnapshotCalls;
  const current = () => (state.isOpen ? { kvCalls, snapshotCalls, router } : undefined);
  const calls = unrestrictedCalls(admission);
  const deps = { current, calls, requestTimeoutMs: 1_000, refusal: starting };
  const service = createPipelineService(deps);
  const client = new AbortController();
  const requests: unknown[] = [];
  let isEnded = false;
  let wake = (): void => undefined;
  async function* sent(): AsyncGenerator<PipelineRequest> {
    for (;;) {
      const next = requests.shift();
      if (next !== undefined) yield next as PipelineRequest;
      else if (isEnded) return;
      else {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    }
  }
  const context = { ...CLIENT, method: "pipeline", signal: client.signal } as const;
  const responses = service.pipeline(sent(), context);
  const frames = responses[Symbol.asyncIterator]() as Frames;
  const send = (...asked: Partial<PipelineCall>[]): void => {
    requests.push({ calls: asked });
    wake();
  };
  const end = (): void => {
    isEnded = true;
    wake();
  };
  return { frames, send, end, state, admission, client, requests };
}

function ask(id: number, key = "k"): PipelineCall {
  const value = { key: Buffer.from(key), keyspace: "", read: undefined };
  return { id, timeoutMs: 0, call: { $case: "get", value } };
}

async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn += 1) {
    await new Promise((resolve) => setImmediate(resolve));
  }
}

async function idsOf(frames: Frames): Promise<number[]> {
  const { value } = await frames.next();
  return (value as PipelineResponse).answers.map(({ id }) => id);
}

describe("a pipeline", () => {
  test("batches the responses to batched requests, and ends after the last response", async () => {
    const { frames, send, end } = rig();
    send(ask(7), ask(8));
    expect(await idsOf(frames)).toEqual([7, 8]);
    send(ask(9));
    end();
    expect(await idsOf(frames)).toEqual([9]);
    expect((await frames.next()).done).toBe(true);
  });

  test("does not delay a call behind a slow one, and waits for the slow one before ending", async () => {
    let release = (): void => undefined;
    const slow = new Promise<void>((resolve) => {
      release = resolve;
    });
    const { frames, send, end } = rig(async (key) => {
      if (key === "slow") await slow;
      return new Uint8Array(0);
    });
    send(ask(1, "slow"), ask(2));
    end();
    expect(await idsOf(frames)).toEqual([2]);
    const last = idsOf(frames);
    release();
    expect(await last).toEqual([1]);
    expect((await frames.next()).done).toBe(true);
  });

  test("stops reading while a client leaves too many responses unread", async () => {
    const { frames, send, state } = rig();
    // Begins it; nobody takes the answers.
    const first = idsOf(frames);
    for (let id = 1; id <= 20_000; id += 100) {
      send(...Array.from({ length: 100 }, (_, at) => ask(id + at)));
    }
    let answered = (await first).length;
    await turns(200);
    expect(state.begun).toBeLessThanOrEqual(answered + 4096);
    while (answered < 20_000) answered += (await idsOf(frames)).length;
    expect(state.begun).toBe(20_000);
  });

  test("buffers at most 8 MiB of values, and makes the client request large ones separately", async () => {
    const { frames, send, state } = rig(async (key) => new Uint8Array(Number(key)));
    send(ask(1, String(200_000)));
    const { value } = await frames.next();
    expect((value as PipelineResponse).answers[0]?.answer).toEqual({
      $case: "tooLarge",
      value: true,
    });
    for (let id = 2; id < 1_002; id += 1) send(ask(id, String(100_000)));
    await turns(1_200);
    expect(state.begun).toBeLessThan(100);
    let answered = 0;
    while (answered < 1_000) answered += (await idsOf(frames)).length;
  });

  test("announces that the node is stopping, and refuses later calls", async () => {
    const { frames, send, end, admission } = rig();
    send(ask(1));
    await frames.next();
    const next = frames.next();
    admission.stop(new KvError({ code: "NOT_SERVING", message: "stopping" }));
    expect((await next).value).toMatchObject({ stopping: true, answers: [] });
    send(ask(2));
    end();
    const { value } = await frames.next();
    expect((value as PipelineResponse).answers[0]?.answer).toMatchObject({
      $case: "failure",
      value: { status: Status.UNAVAILABLE, reason: "NOT_SERVING", retryAfterMs: 1_000 },
    });
    expect((await frames.next()).done).toBe(true);
  });

  test("refuses empty calls individually, and all calls while the node is starting", async () => {
    const { frames, send, state } = rig();
    send({ id: 1, timeoutMs: 0, call: undefined });
    const refused = (await frames.next()).value as PipelineResponse;
    expect(refused.answers[0]?.answer).toMatchObject({ value: { reason: "FIELD_INVALID" } });
    state.isOpen = false;
    send(ask(2));
    const early = (await frames.next()).value as PipelineResponse;
    expect(early.answers[0]?.answer).toMatchObject({
      value: {
        reason: "NOT_SERVING",
        metadata: [{ name: "outcome", value: "not-applied" }],
      },
    });
  });

  test("reports the shard's leader after forwarding a call", async () => {
    const { frames, send, state } = rig();
    send(ask(1));
    expect(((await frames.next()).value as PipelineResponse).leaders).toEqual([]);
    state.leader = 3;
    send(ask(2), ask(3));
    const { leaders } = (await frames.next()).value as PipelineResponse;
    expect(leaders).toEqual([{ shard: 5, nodeNumber: 3 }]);
  });

  test("fails when its client does, and releases its resources", async () => {
    const { frames, client } = rig();
    const next = frames.next();
    client.abort();
    await expect(next).rejects.toMatchObject({ name: "AbortError" });
  });
});

test("calls that wait for memory read nothing once their client is gone", async () => {
  const budget = new MemoryBudget(1_000_000, { monotonicMs: () => 0, schedule: () => () => {} });
  const other = new Reservation(budget, "other");
  other.resize(2_000_000);
  const { frames, send, state, client } = rig(async (_key, { memory }) => {
    takeMemory(memory, 100_000);
    return new Uint8Array(100_000);
  }, budget);
  const next = frames.next();
  send(ask(1), ask(2), ask(3));
  await turns(2);
  expect(state.begun).toBe(3);
  client.abort();
  await expect(next).rejects.toMatchObject({ name: "AbortError" });
  other.release();
  await turns(2);
  expect([state.begun, budget.heldBytes]).toEqual([3, 0]);
});

test("a pipeline fails with a Titan status for a malformed message", async () => {
  const { frames, requests, end } = rig();
  requests.push(invalidField("request", "malformed message"));
  end();
  await expect(frames.next()).rejects.toMatchObject({ failure: { status: "INVALID_ARGUMENT" } });
});
