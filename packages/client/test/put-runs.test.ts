/** On a connection that is up, the puts of `putMany` share their first try. */
import { Status } from "nice-grpc";
import { expect, test, vi } from "vitest";
import { zeroes } from "./fakes/fake-transport.js";
import { clientOf, failureOf, hang, startNode } from "./fakes/harness.js";
import { NodeLikeClock } from "./fakes/timers.js";
import { titanError } from "./fakes/titan-error.js";

const entries = Array.from({ length: 50 }, (_, at) => ({ key: `k${at}`, value: `v${at}` }));

async function connected(options = {}, ports = {}) {
  const node = await startNode();
  const client = clientOf([node.endpoint], options, ports);
  await client.get("k");
  return { node, client };
}

test("putMany's puts share one timer, and stay in order with other calls", async () => {
  const clock = new NodeLikeClock();
  const { client } = await connected({}, { clock });
  const earlier = client.put("k0", "earlier");
  const timers = vi.spyOn(clock, "schedule");
  const run = client.putMany(entries);
  expect(timers.mock.calls.length).toBeLessThan(5);
  await Promise.all([earlier, run, client.put("k1", "later")]);
  expect(await client.getMany(["k0", "k1"], { consistent: false })).toEqual(["v0", "later"]);
});

test("each put of a putMany takes one maxConcurrentCalls slot, and releases it", async () => {
  const { client } = await connected({ maxConcurrentCalls: 50, maxQueuedCalls: 0 });
  const run = client.putMany(entries);
  expect(await failureOf(client.get("k"))).toMatchObject({ code: "CLIENT_OVERLOADED" });
  await run;
  await client.putMany(entries);
});

test.each([
  { outcome: "not-applied", retryUnknown: false, puts: 51, error: undefined },
  { outcome: "unknown", retryUnknown: true, puts: 51, error: undefined },
  { outcome: "unknown", retryUnknown: false, puts: 50, error: { outcome: "unknown", attempts: 1 } },
])(
  "putMany retries only the failed put, if that is safe ($outcome, retryUnknown: $retryUnknown)",
  async ({ outcome, retryUnknown, ...expected }) => {
    const { node, client } = await connected({ exactlyOnce: false });
    node.misbehave = (method) => {
      if (method === "put" && node.count("put") === 10)
        throw titanError(Status.UNAVAILABLE, "NO_LEADER", { outcome });
    };
    const error = await client
      .putMany(entries, { retryUnknown })
      .catch((failure: unknown) => failure);
    expect({ error, puts: node.count("put") }).toMatchObject(expected);
  },
);

test("a put of a run whose answer is lost is repeated with its ID", async () => {
  const { node, client } = await connected();
  let answers = 0;
  node.misbehaveAfter = (method) => {
    if (method === "put" && (answers += 1) === 10)
      throw titanError(Status.UNAVAILABLE, "NO_LEADER", { outcome: "unknown" });
  };
  await client.putMany(entries);
  expect(node.count("put")).toBe(51);
  const stored = await Promise.all(entries.map(({ key }) => client.getEntry(key)));
  const revisions = stored.map((entry) => entry?.revision ?? 0);
  expect(revisions).toEqual(revisions.toSorted((a, b) => a - b));
});

test("the puts of a run fail if the cluster is too old for their session", async () => {
  const { node, client } = await connected();
  node.misbehave = (method) => {
    if (method === "put")
      throw titanError(Status.FAILED_PRECONDITION, "SESSION_EXPIRED", { outcome: "not-applied" });
  };
  expect(await failureOf(client.putMany(entries))).toMatchObject({ code: "CLIENT_UNIMPLEMENTED" });
  expect([await client.count({ consistent: false }), node.count("openSession")]).toEqual([0, 0]);
});

test("the puts of a run leave a node that is silent", async () => {
  const clock = new NodeLikeClock();
  const [node, other] = [await startNode(), await startNode()];
  const client = clientOf([node.endpoint, other.endpoint], {}, { clock, random: zeroes });
  await client.get("k");
  await client.status(other.endpoint);
  const arrived = hang(node);
  const run = client.putMany(entries);
  await arrived;
  await vi.waitUntil(() => node.count("put") === 50, 60_000);
  clock.advance(1_000);
  const hasRepeated = (): boolean => {
    clock.advance(1);
    return other.count("put") === 50;
  };
  await vi.waitUntil(hasRepeated, { interval: 1, timeout: 60_000 });
  await run;
  expect(await clientOf([other.endpoint]).count({ consistent: false })).toBe(50);
});

test.each(["CLIENT_ABORTED", "CLIENT_CLOSED", "CLIENT_TIMEOUT"])(
  "%s ends the puts in flight with an unknown outcome",
  async (code) => {
    const clock = new NodeLikeClock();
    const { node, client } = await connected({}, { clock });
    const stop = new AbortController();
    const arrived = hang(node);
    const failure = failureOf(client.putMany(entries, { signal: stop.signal, timeoutMs: 100 }));
    await arrived;
    if (code === "CLIENT_ABORTED") stop.abort();
    else if (code === "CLIENT_CLOSED") await client.close();
    else clock.advance(101);
    expect(await failure).toMatchObject({ code, outcome: "unknown" });
  },
);

test("putMany sends nothing after its signal is aborted", async () => {
  const { node, client } = await connected();
  const failure = await failureOf(client.putMany(entries, { signal: AbortSignal.abort() }));
  expect(failure).toMatchObject({ code: "CLIENT_ABORTED", outcome: "not-applied" });
  await client.get("k");
  expect(node.count("put")).toBe(0);
});
