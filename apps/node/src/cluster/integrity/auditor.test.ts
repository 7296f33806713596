import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { KvError } from "../../model/kv/kv-error.js";
import { toRevision } from "../../model/kv/requests.js";
import type { MapCommand } from "../../model/map/map-command.js";
import type { RequestScope } from "../../model/request-scope.js";
import { encodeResult } from "../../shard/commands/command-codec.js";
import { Auditor } from "./auditor.js";

const LEADER = 1;
const DAMAGED = 2;

/** What an audit does about the damaged replica of a shard. @param replicas the others are whole, if they answer */
async function changesFor(
  replicas: readonly number[],
  reachable: readonly number[],
  /** Each of these is thrown by one call before any is answered. */
  failures: KvError[] = [],
): Promise<readonly MapCommand[]> {
  const changes: MapCommand[] = [];
  const replica = {
    shard: 0,
    isLeader: true,
    damage: undefined,
    propose: async () => encodeResult({ type: "checksum", revision: toRevision(7) }),
    status: () => ({ voters: replicas, learners: [] }),
    checksum: async () => ({ sha256: "same" }),
  };
  const answerOf = (node: number) => (node === DAMAGED ? { isDamaged: true } : { sha256: "same" });
  const auditor = new Auditor(
    {
      self: LEADER,
      clock: new ManualClock(),
      map: {
        current: {
          isBalancerPaused: false,
          nodes: [1, 2, 3, 4].map((number) => ({ number, state: "active" })),
          shards: [{ shard: 0, replicas }],
        },
      },
      meta: { change: async (command: MapCommand) => void changes.push(command) },
      replicas: { replica: () => replica, replicas: () => [replica] },
      calls: {
        isReachable: (node: number) => reachable.includes(node),
        call: async (node: number, _method: string, _body: unknown, scope: RequestScope) => {
          expect(scope.timeoutMs).toBe(10_000);
          const failure = node === DAMAGED ? failures.shift() : undefined;
          if (failure !== undefined) throw failure;
          if (reachable.includes(node)) return answerOf(node);
          throw new KvError({ code: "PEER_UNREACHABLE", message: "it does not answer" });
        },
      },
      logger: { error: () => undefined },
    } as unknown as ConstructorParameters<typeof Auditor>[0],
    { everyMs: 0 },
  );
  await auditor.audit(0);
  return changes;
}

const move = (add: number | undefined) => ({
  type: "begin-move",
  shard: 0,
  move: { add, remove: DAMAGED },
});

test("a damaged replica is removed after a spare node has replaced it", async () => {
  expect(await changesFor([1, 2], [1, 2, 4])).toEqual([move(4)]);
  expect(await changesFor([1, 2, 3], [1, 2, 4])).toEqual([move(4)]);
});

test("a damaged replica is removed first if there is no spare node", async () => {
  expect(await changesFor([1, 2, 3], [1, 2, 3])).toEqual([move(undefined)]);
});

test("a damaged replica stays while too few of the others answer", async () => {
  expect(await changesFor([1, 2, 3], [1, 2])).toEqual([]);
});

test("a peer whose answer is lost, or that lags, is asked again within seconds", async () => {
  const failures = (["TIMED_OUT", "TOO_STALE"] as const).map(
    (code) => new KvError({ code, message: "" }),
  );
  expect(await changesFor([1, 2, 3], [1, 2, 3], failures)).toEqual([move(undefined)]);
});

test("nodes that start together audit at different times", () => {
  const firstAuditsMs = [1, 2, 3, 4, 5].map((self) => {
    const clock = new ManualClock();
    const deps = { self, clock } as unknown as ConstructorParameters<typeof Auditor>[0];
    new Auditor(deps, { everyMs: 60_000 }).start();
    return clock.nextInMs;
  });
  expect(firstAuditsMs).toEqual([60_000, 97_080, 74_160, 111_240, 88_320]);
});

/** The pause after a regular audit of three replicas, which each work for `busyMs`. */
async function pauseAfterAudit(busyMs: number, ofPeers = "same"): Promise<number | undefined> {
  const clock = new ManualClock();
  const replica = {
    shard: 0,
    isLeader: true,
    propose: async () => encodeResult({ type: "checksum", revision: toRevision(7) }),
    status: () => ({ voters: [1, 2, 3], learners: [] }),
    checksum: async () => ({ sha256: "same", busyMs }),
  };
  const deps = {
    self: LEADER,
    clock,
    map: { current: { nodes: [], shards: [] } },
    replicas: { replica: () => replica, replicas: () => [replica] },
    calls: { call: async () => ({ sha256: ofPeers, busyMs }) },
    logger: { error: () => undefined },
    markDivergent: async () => undefined,
  } as unknown as ConstructorParameters<typeof Auditor>[0];
  new Auditor(deps, { everyMs: 60_000 }).start();
  clock.advance(60_000);
  await new Promise((resolve) => setImmediate(resolve));
  return clock.nextInMs;
}

test("the pause after an audit grows with its cost, and is never below the interval", async () => {
  expect(await pauseAfterAudit(10)).toBe(60_000);
  expect(await pauseAfterAudit(6_000)).toBe(1_800_000);
});

test("an audit that has found a difference is followed up after the interval", async () => {
  expect(await pauseAfterAudit(6_000, "other")).toBe(60_000);
});
