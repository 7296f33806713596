import { AsyncLocalStorage } from "node:async_hooks";
import {
  type DeepPartial,
  PipelineAnswer,
  type PipelineRequest,
  type PipelineResponse,
} from "@titan/proto";
import { ServerError, Status } from "nice-grpc";
import { describe, expect, test, vi } from "vitest";
import { TitanClient } from "../src/index.js";
import { RpcFailure, systemClock } from "../src/model/ports.js";
import { StreamPipeline } from "../src/transport/stream-pipeline.js";
import { FakeNode } from "./fakes/fake-node.js";
import { afterTest, clientOf, FAST, failureOf, hang, startNode } from "./fakes/harness.js";
import { NodeLikeClock, settle } from "./fakes/timers.js";

/** A stream whose other end is played by the test. */
function rig() {
  const clock = new NodeLikeClock();
  const frames: (readonly number[])[] = [];
  const state = { isEndedByClient: false, isAborted: false };
  let push: (response: PipelineResponse | Error | undefined) => void = () => {};
  const responses: (PipelineResponse | Error | undefined)[] = [];
  async function* answers(): AsyncGenerator<PipelineResponse> {
    for (;;) {
      const next = responses.shift();
      if (next instanceof Error) throw next;
      if (next !== undefined) yield next;
      else {
        const given = await new Promise<PipelineResponse | Error | undefined>((resolve) => {
          push = resolve;
        });
        if (given === undefined) return;
        responses.push(given);
      }
    }
  }
  const open = (requests: AsyncIterable<DeepPartial<PipelineRequest>>, signal: AbortSignal) => {
    signal.addEventListener("abort", () => {
      state.isAborted = true;
      push(new Error("aborted"));
    });
    void (async () => {
      for await (const { calls = [] } of requests) frames.push(calls.map(({ id = 0 }) => id));
      state.isEndedByClient = true;
    })();
    return answers();
  };
  const pipeline = new StreamPipeline(open, { clock, onLeader: () => {} });
  const ask = (key: string, signal = new AbortController().signal) => {
    const value = { key: Buffer.from(key), keyspace: "", read: undefined };
    const answer = pipeline.call({ $case: "get", value }, signal, 1_000);
    answer.catch(() => undefined);
    return answer;
  };
  const answer = async (...ids: number[]): Promise<void> => {
    const all = ids.map((id) =>
      PipelineAnswer.fromPartial({ id, answer: { $case: "get", value: { revision: id } } }),
    );
    push({ answers: all, stopping: false, leaders: [] });
    await settle();
  };
  const say = async (response: PipelineResponse | Error | undefined): Promise<void> => {
    push(response);
    await settle();
  };
  return { pipeline, clock, frames, state, ask, answer, say };
}

describe("pipelined calls", () => {
  test("of one event loop iteration are sent together, and so are those that their responses trigger", async () => {
    const { frames, ask, answer } = rig();
    const follow = async (key: string): Promise<void> => {
      await ask(key);
      void ask(`${key}-next`);
    };
    const both = [follow("a"), follow("b")];
    void ask("c");
    await settle();
    expect(frames).toEqual([[1, 2, 3]]);
    await answer(2, 1);
    await Promise.all(both);
    await settle();
    expect(frames).toEqual([
      [1, 2, 3],
      [4, 5],
    ]);
  });

  test("are sent at once on an idle stream, and batched on a busy one", async () => {
    const { frames, ask } = rig();
    await settle();
    for (const key of ["a", "b", "c", "d"]) {
      void ask(key);
      await new Promise((resolve) => process.nextTick(resolve));
      await new Promise((resolve) => process.nextTick(resolve));
    }
    expect(frames).toEqual([[1]]);
    await settle();
    expect(frames).toEqual([[1], [2, 3, 4]]);
  });

  test("each get their own response, in whatever order the responses arrive", async () => {
    const { ask, answer } = rig();
    const calls = ["a", "b", "c"].map((key) => ask(key));
    await settle();
    await answer(3, 1);
    await answer(2);
    const revisions = await Promise.all(calls);
    expect(revisions).toMatchObject([{ revision: 1 }, { revision: 2 }, { revision: 3 }]);
  });

  test("that are aborted before sending are never sent, and a late response is ignored", async () => {
    const { frames, ask, answer } = rig();
    const early = new AbortController();
    const late = new AbortController();
    const calls = [ask("a", early.signal), ask("b", late.signal), ask("c")];
    early.abort(new Error("early"));
    await settle();
    late.abort(new Error("late"));
    await answer(2, 3);
    expect(frames).toEqual([[2, 3]]);
    await expect(calls[0]).rejects.toThrow("early");
    await expect(calls[1]).rejects.toThrow("late");
    expect(await calls[2]).toMatchObject({ revision: 3 });
  });

  test("that were cancelled before they started are not sent", async () => {
    const { frames, ask } = rig();
    await expect(ask("a", AbortSignal.abort(new Error("over")))).rejects.toThrow("over");
    await settle();
    expect(frames).toEqual([]);
  });

  test("fail with the status, reason and retry delay that the server sends", async () => {
    const { ask, say } = rig();
    const call = ask("a");
    await settle();
    const metadata = [{ name: "leader", value: "2" }];
    const value = {
      status: 14,
      message: "not here",
      reason: "NOT_LEADER",
      metadata,
      retryAfterMs: 50,
    };
    const failed = PipelineAnswer.fromPartial({ id: 1, answer: { $case: "failure", value } });
    await say({ answers: [failed], stopping: false, leaders: [] });
    await expect(call).rejects.toMatchObject({
      name: "RpcFailure",
      status: 14,
      message: "not here",
      retryAfterMs: 50,
      info: { reason: "NOT_LEADER", metadata: { leader: "2" } },
    });
  });
});

describe("the pipeline stream", () => {
  test("of a stopping server ends after the responses, and unsent calls are not applied", async () => {
    const { pipeline, frames, state, ask, answer, say } = rig();
    const sent = ask("a");
    await settle();
    await say({ answers: [], stopping: true, leaders: [] });
    expect(pipeline.isServerStopping).toBe(true);
    expect(pipeline.isOver).toBe(true);
    expect(state.isEndedByClient).toBe(true);
    await answer(1);
    expect(await sent).toMatchObject({ revision: 1 });
    expect(frames).toEqual([[1]]);
    await say(undefined);
    expect(state.isAborted).toBe(false);
  });

  test("that breaks gives an unknown outcome only to the calls that were sent", async () => {
    const { ask, say } = rig();
    const sent = ask("a");
    await settle();
    const unsent = ask("b");
    const failure = new RpcFailure({
      status: 14,
      message: "cut",
      info: undefined,
      retryAfterMs: undefined,
    });
    const said = say(failure);
    await expect(sent).rejects.toBe(failure);
    await said;
    await expect(unsent).rejects.toMatchObject({ name: "RpcFailure" });
  });

  test("that is refused reports its calls as not applied only if just one frame was sent", async () => {
    const refusal = () =>
      new RpcFailure({
        status: 3,
        message: "too large",
        retryAfterMs: undefined,
        info: { reason: "REQUEST_TOO_LARGE", metadata: { outcome: "not-applied" } },
      });
    const one = rig();
    const only = one.ask("a");
    await settle();
    await one.say(refusal());
    await expect(only).rejects.toMatchObject({ status: 3, info: { reason: "REQUEST_TOO_LARGE" } });

    const two = rig();
    const served = two.ask("a");
    await settle();
    const refused = two.ask("b");
    await settle();
    expect(two.frames).toEqual([[1], [2]]);
    await two.say(refusal());
    for (const call of [served, refused]) {
      await expect(call).rejects.toMatchObject({ status: 14, info: undefined, neverSent: false });
    }
  });

  test("is closed after an idle period", async () => {
    const { pipeline, clock, state, ask, answer, say } = rig();
    void ask("a");
    await settle();
    await answer(1);
    await clock.advanceAsync(99);
    void ask("b");
    await clock.advanceAsync(1_000);
    expect(state.isEndedByClient).toBe(false);
    await answer(2);
    await clock.advanceAsync(100);
    expect(state.isEndedByClient).toBe(true);
    expect(pipeline.isOver).toBe(true);
    await say(undefined);
    expect([state.isAborted, clock.timerCount]).toEqual([false, 0]);
  });

  test("is cancelled only if the server does not close its side", async () => {
    const { clock, state, ask, answer } = rig();
    void ask("a");
    await settle();
    await answer(1);
    await clock.advanceAsync(100);
    expect([state.isEndedByClient, state.isAborted]).toEqual([true, false]);
    await clock.advanceAsync(1_000);
    expect([state.isAborted, clock.timerCount]).toEqual([true, 0]);
  });

  test("is retired before a proxy's size limit, and ends after the responses", async () => {
    const { pipeline, state, frames, answer, say } = rig();
    const value = { key: Buffer.from("k"), value: Buffer.alloc(60_000), keyspace: "" };
    const asked: Promise<unknown>[] = [];
    while (!pipeline.isOver) {
      const call = { $case: "put" as const, value: { ...value, ttlMs: 0, writeId: undefined } };
      asked.push(pipeline.call(call, new AbortController().signal, 1_000).catch(() => undefined));
    }
    await settle();
    expect(frames.flat()).toHaveLength(asked.length);
    expect(asked.length * 60_000).toBeLessThan(1024 * 1024);
    expect(state.isEndedByClient).toBe(true);
    await answer(...frames.flat());
    await Promise.all(asked);
    await say(undefined);
    expect(state.isAborted).toBe(false);
  });
});

describe("a client", () => {
  test("sends concurrent calls in one frame, or separately if pipelining is off", async () => {
    const node = await startNode();
    const all = Array.from({ length: 50 }, (_, n) => String(n));
    const client = clientOf([node.endpoint], {}, { clock: new NodeLikeClock() });
    await client.put("warm", "up");
    await Promise.all(all.map((key) => client.put(key, key)));
    expect(node.frames).toEqual([1, 50]);
    expect(await Promise.all(all.map((key) => client.get(key)))).toEqual(all);
    const alone = clientOf([node.endpoint], { pipelining: false });
    expect(await Promise.all(all.map((key) => alone.get(key)))).toEqual(all);
    expect(node.frames).toEqual([1, 50, 50]);
  });

  test("sends large values as separate calls", async () => {
    const node = await startNode();
    const client = clientOf([node.endpoint]);
    const large = "v".repeat(100_000);
    await client.put("large", large);
    expect(node.frames).toEqual([]);
    expect(await client.get("large")).toBe(large);
  });

  test("tells to upgrade a node that does not know a call, and applies nothing", async () => {
    const node = await FakeNode.start(0, false);
    afterTest(() => node.kill());
    await using client = new TitanClient({ endpoints: [node.endpoint], timeoutMs: 60_000 });
    const refusal = {
      code: "CLIENT_UNIMPLEMENTED",
      outcome: "not-applied",
      message: expect.stringMatching(/; upgrade the node$/),
    };
    await expect(client.put("a", "a")).rejects.toMatchObject(refusal);
    await expect(client.alter.stopSplits()).rejects.toMatchObject(refusal);
    expect(node.count("put")).toBe(0);
  });

  test("repeats a call outside the pipeline if its answer is too large", async () => {
    const node = await startNode();
    const client = clientOf([node.endpoint]);
    await client.put("a", "a");
    node.answersTooLarge = true;
    expect(await client.get("a")).toBe("a");
  });

  test("renews a refused token in the async context of the call that needs it", async () => {
    const context = new AsyncLocalStorage<string>();
    afterTest(() => context.disable());
    const node = await startNode();
    const callers: (string | undefined)[] = [];
    const token = () => `token-${callers.push(context.getStore())}`;
    const client = clientOf([node.endpoint], { token });
    await context.run("ada", () => client.get("k"));
    const before = callers.length;
    node.misbehave = () => {
      node.misbehave = () => {};
      throw new ServerError(Status.UNAUTHENTICATED, "the token has expired");
    };
    await context.run("grace", () => client.get("k"));
    // A new connection of the test's direct transport asks for a token too.
    expect(new Set(callers.slice(before))).toEqual(new Set(["grace"]));
  });

  test("switches from a stopping server to another, and no write has an unknown outcome", async () => {
    const first = await startNode();
    const second = await startNode();
    // Only the pauses between tries pass, so that no server is left for being slow.
    const schedule = (ms: number, run: () => void) =>
      systemClock.schedule(ms > FAST.maxDelayMs ? 600_000 : ms, run);
    const clock = { monotonicMs: () => 0, schedule };
    const client = clientOf([first.endpoint, second.endpoint], {}, { clock });
    for (const n of [1, 2]) await client.put("warm", String(n));
    const [stopping, other] = first.frames.length > 0 ? [first, second] : [second, first];
    let release = (): void => {};
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    stopping.misbehave = () => held;
    const slow = client.put("slow", "1");
    await vi.waitUntil(() => stopping.count("put") === 3, 120_000);
    stopping.stopping.abort();
    const later = Promise.all(["a", "b"].map((key) => client.put(key, key)));
    await later;
    expect(other.count("put")).toBe(2);
    release();
    await slow;
  });

  test("a slow pipelined call delays no other call, and ends at its deadline", async () => {
    const node = await startNode();
    const clock = new NodeLikeClock();
    const client = clientOf([node.endpoint], {}, { clock });
    const arrived = hang(node);
    const slow = failureOf(client.put("slow", "1", { timeoutMs: 300 }));
    await Promise.all([arrived, ...["a", "b", "c"].map((key) => client.get(key))]);
    clock.advance(300);
    expect(await slow).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "unknown" });
  });
});
