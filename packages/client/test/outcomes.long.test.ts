/**
 * Histories of writes whose answers are lost in every way: what the client says of each has to be true of what the nodes
 * hold in the end.
 */
import { ServerError, Status } from "nice-grpc";
import { describe, expect, test } from "vitest";
import { ClientError } from "../src/index.js";
import { type FakeNode } from "./fakes/fake-node.js";
import { seeded } from "./fakes/fake-transport.js";
import { clientOf, failureOf, startNode } from "./fakes/harness.js";
import { titanError } from "./fakes/titan-error.js";

const SEED = Number(process.env["TITAN_SEED"] ?? 1);
const ROUNDS = process.env["TITAN_THOROUGH"] === "1" ? 100 : 3;
const CALLS = 80;
/** Of calls whose answer never comes. */
const TIMEOUT_MS = 500;
const random = seeded(SEED);

/** Without a reason they are of gRPC's libraries, or of proxies that dislike what they are to pass on. */
const BARE: readonly Status[] = [
  Status.CANCELLED,
  Status.UNKNOWN,
  Status.INVALID_ARGUMENT,
  Status.DEADLINE_EXCEEDED,
  Status.NOT_FOUND,
  Status.ALREADY_EXISTS,
  Status.PERMISSION_DENIED,
  Status.RESOURCE_EXHAUSTED,
  Status.FAILED_PRECONDITION,
  Status.ABORTED,
  Status.OUT_OF_RANGE,
  Status.UNIMPLEMENTED,
  Status.INTERNAL,
  Status.UNAVAILABLE,
  Status.DATA_LOSS,
  Status.UNAUTHENTICATED,
];

/** What happens to a call, before it is done or behind it. */
function misfortune(node: FakeNode): Promise<void> | void {
  const drawn = random.nextInt(40);
  const status = BARE[drawn];
  if (status !== undefined) throw new ServerError(status, "somebody objects");
  if (drawn === BARE.length) return new Promise(() => {});
  if (drawn === BARE.length + 1) node.kill();
}

function refusal(): void {
  if (random.nextInt(10) > 0) return;
  throw titanError(Status.UNAVAILABLE, "NO_LEADER", { outcome: "not-applied", retryMs: 1 });
}

describe(`with TITAN_SEED=${SEED}`, () => {
  test.each([
    { pipelining: true, exactlyOnce: false },
    { pipelining: false, exactlyOnce: false },
  ])("a write's reported outcome is correct, %o", async (options) => {
    const nodes: FakeNode[] = [];
    const reported: { readonly key: string; readonly outcome: string }[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const node = await startNode();
      nodes.push(node);
      node.misbehave = () => {
        refusal();
        return misfortune(node);
      };
      node.misbehaveAfter = () => misfortune(node);
      const client = clientOf([node.endpoint], { ...options, timeoutMs: TIMEOUT_MS });
      const calls = Array.from({ length: CALLS }, async (_, n) => {
        const key = `${round}/${n}`;
        const outcome = await client.put(key, "v").then(
          () => "applied",
          (error: unknown) => (error instanceof ClientError ? error.outcome : String(error)),
        );
        reported.push({ key, outcome });
      });
      await Promise.all(calls);
    }
    expect(reported).toHaveLength(ROUNDS * CALLS);
    for (const { key, outcome } of reported) {
      const stored = await Promise.all(nodes.map((node) => node.read(Buffer.from(key))));
      const isThere = stored.some((entry) => entry !== undefined);
      if (outcome === "applied") expect(isThere, key).toBe(true);
      else if (outcome === "not-applied") expect(isThere, key).toBe(false);
      else expect(outcome, key).toBe("unknown");
    }
  });

  test("with exactlyOnce, each increment is applied once, even if its responses are lost", async () => {
    const node = await startNode();
    const lose = (): void => {
      if (random.nextInt(3) > 0) return;
      throw new ServerError(
        random.nextInt(2) === 0 ? Status.UNAVAILABLE : Status.CANCELLED,
        "lost",
      );
    };
    const client = clientOf([node.endpoint], {
      exactlyOnce: true,
      timeoutMs: 60_000,
      retry: { baseDelayMs: 1, maxDelayMs: 5 },
    });
    await client.increment("n", 1);
    node.misbehave = lose;
    node.misbehaveAfter = lose;
    await Promise.all(Array.from({ length: 200 }, () => client.increment("n", 1)));
    expect(Buffer.from((await node.read(Buffer.from("n")))?.value ?? []).toString()).toBe("201");
  });
});

test("an applied write has an unknown outcome if its response is too large", async () => {
  const node = await startNode();
  node.batchPositions = 100_000;
  const client = clientOf([node.endpoint], { maxMessageBytes: 65_536 });
  const error = await failureOf(client.batch([{ type: "put", key: "k", value: "v" }]));
  expect(error).toMatchObject({ code: "CLIENT_RESOURCE_EXHAUSTED", outcome: "unknown" });
  expect(error.message).toContain("the response is too large");
  expect(await node.read(Buffer.from("k"))).toBeDefined();
});
