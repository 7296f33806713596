import { expect, test } from "vitest";
import { MemoryBudget, Reservation } from "../../src/model/memory-budget.js";
import type { RequestScope } from "../../src/model/request-scope.js";
import type { PeerHandler } from "../../src/peer/peer-calls.js";
import { ShardAccess, servePeers } from "../../src/routing/shard-access.js";
import { encodeCommand } from "../../src/shard/commands/command-codec.js";
import { fakePeers } from "../support/fake-peers.js";
import { bytes, withRoutedShard } from "../support/routed-shard.js";
import { finish, prepare, put } from "../support/transaction-commands.js";

const MIB = 1024 * 1024;
const LOCKED = { code: "TIMED_OUT", outcome: "not-applied", metadata: { locked: "true" } };
const SWAP = {
  key: bytes("k"),
  expected: { type: "absent", absent: true },
  newValue: bytes("v"),
  ttlMs: 0,
} as const;

test("a cas waits for an overdue lock until another call needs its memory", () =>
  withRoutedShard(async ({ world, router, call }) => {
    await world.run1(prepare([put("k", "1")], { patienceMs: 50 }));
    const budget = new MemoryBudget(2 * MIB, world.clock);
    const memory = new Reservation(budget, "client");
    memory.resize(MIB);
    let failure: unknown;
    router
      .compareAndSet(SWAP, { ...call, limits: { ...call.limits, memory } })
      .catch((error: unknown) => (failure = error));
    await world.run(300);
    expect(failure).toBeUndefined();
    void new Reservation(budget, "client").reserve(MIB, { timeoutMs: 60_000 });
    await world.run(150);
    expect(failure).toMatchObject(LOCKED);
  }));

test("a forwarded cas returns to its coordinator when the lock is overdue, and not before", () =>
  withRoutedShard(async ({ world }) => {
    const leader = await world.leader();
    const vote = await world.run1(prepare([put("k", "1")], { patienceMs: 250 }));
    const handlers = new Map<string, PeerHandler>();
    servePeers(fakePeers({ serve: handlers.set.bind(handlers) }), { replica: () => leader });
    const reservation = new Reservation(new MemoryBudget(8 * MIB, world.clock), "peer");
    const call = (_node: number, method: string, body: Uint8Array, scope: RequestScope) =>
      handlers.get(method)!(2, body, { ...scope, reservation });
    const access = new ShardAccess({ nodeNumber: 2, peers: fakePeers({ call }) } as never);
    const body = { type: "compare-and-set", keyspace: 1, ...SWAP } as const;
    let failure: unknown;
    access
      .propose(1, 0, encodeCommand({ body, atMs: 0, writeId: undefined }), { timeoutMs: 5_000 })
      .catch((error: unknown) => (failure = error));
    await world.run(220);
    expect(failure).toBeUndefined();
    await world.run(150);
    expect(failure).toMatchObject(LOCKED);
    await world.run1(finish(vote, "abort"));
    expect(await world.get(leader, "k")).toBeUndefined();
  }));
