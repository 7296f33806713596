import { TokenRanges } from "@titan/ring";
import { merge } from "@titan/versions";
import { describe, expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import {
  HOLDERS,
  keyOf,
  type Message,
  manyKeys,
  PASS_MS,
  Rig,
  ROUND_MS,
  recordOf,
  TOMBSTONE,
  VALUE,
} from "./rig.js";

const KEY = keyOf("key");
const GONE = ["-", "-", "-", "-"];
const MOVE = { add: 4, remove: 3 };
const LOST = new KvError({ code: "PEER_UNREACHABLE", message: "lost" });
const NEWER = merge(TOMBSTONE, recordOf("new", "b"));

async function costOfPass(rig: Rig): Promise<{ bytes: number; records: number }> {
  const [bytes, records] = [rig.total("bytesSent"), rig.total("recordsSent")];
  await rig.run(PASS_MS);
  return { bytes: rig.total("bytesSent") - bytes, records: rig.total("recordsSent") - records };
}

describe("anti-entropy", () => {
  test.each([
    [500, "k"],
    [5_000, "k"],
    [2_000, "{tag}"],
  ])("traffic is proportional to the difference among %i keys named %s", async (count, prefix) => {
    // Three shards, so that their boundaries cut leaves.
    const rig = new Rig(3);
    const keys = manyKeys(count, prefix);
    await rig.store(HOLDERS, keys, VALUE);
    await rig.run(PASS_MS / 2);
    const idle = await costOfPass(rig);
    expect(idle.records).toBe(0);
    expect(idle.bytes).toBeLessThan(700);
    for (const changed of [keys.slice(0, 1), keys.slice(1, 21)]) {
      await rig.store([1, 2], changed, NEWER);
      const { bytes, records } = await costOfPass(rig);
      for (const key of changed) expect(rig.values(key)).toEqual(["new", "new", "new", "-"]);
      // Two pairs of nodes differ, and each is compared in both directions.
      expect(records).toBeLessThanOrEqual(4 * changed.length);
      expect(bytes - idle.bytes).toBeLessThan(4 * 4_000 * changed.length);
    }
    expect((await costOfPass(rig)).bytes).toBeLessThan(700);
  });

  test("keeps concurrent values and refills an empty replica", async () => {
    const rig = new Rig(3);
    await rig.store([1], [KEY, ...manyKeys(700)], VALUE);
    await rig.store([2], [KEY], recordOf("other", "b"));
    await rig.run(3 * PASS_MS);
    expect(rig.counts()).toEqual([701, 701, 701, 0]);
    expect(rig.values(KEY)).toEqual(["old,other", "old,other", "old,other", "-"]);
  });

  test("rebuilds its trees page by page while writes continue", async () => {
    const rig = new Rig();
    const keys = manyKeys(2_000);
    await rig.store(HOLDERS, keys, VALUE);
    const { disk } = rig.node(1);
    for (let page = 0; page < 6; page++) {
      disk.reads = 0;
      await rig.run(9);
      expect(disk.reads).toBeLessThanOrEqual(256);
      expect(rig.node(1).repair.stats.isIndexed).toBe(false);
      await rig.store(HOLDERS, keys.slice(page * 10, page * 10 + 10), TOMBSTONE);
    }
    await rig.run(100);
    expect(rig.node(1).repair.stats).toMatchObject({ isIndexed: true, tombstones: 60 });
    rig.crash(2);
    await rig.run(PASS_MS / 2);
    expect((await costOfPass(rig)).bytes).toBeLessThan(400);
  });

  test.each(["restart", "scrub"])(
    "a %s finds damage in a record that is never read",
    async (by) => {
      const rig = new Rig();
      const keys = manyKeys(500);
      const key = keys.find((one) => one[0] === 0 && (one[1] ?? 0) >= 16) as Buffer;
      await rig.store(HOLDERS, keys, VALUE);
      await rig.run(PASS_MS / 2);
      rig.node(2).disk.damage(key);
      if (by === "restart") rig.crash(2);
      await rig.run((by === "restart" ? 2 : 18) * PASS_MS);
      expect(rig.node(2).quorum.stats.damagedRecords).toBe(1);
      expect(rig.values(key)).toEqual(["old", "old", "old", "-"]);
    },
  );

  test("transfers a record that is larger than a peer call", async () => {
    const rig = new Rig();
    rig.away.add(3);
    const parts = ["a", "b", "c", "d", "e"].map((actor) => recordOf(Buffer.alloc(13 << 20), actor));
    await rig.store(
      [1],
      [KEY],
      parts.reduce((a, b) => merge(a, b)),
    );
    await rig.run(1.5 * PASS_MS);
    expect(rig.node(2).quorum.store.get(KEY)?.siblings.length).toBe(5);
  });
});

/** The holders have a tombstone, and node 4 has the old value until it is told to flush. */
async function deleted(
  copy: "hint" | "former holder",
): Promise<{ rig: Rig; hold: (message: Message) => void }> {
  const rig = new Rig();
  let isFlushing = false;
  const hold = ({ from, method, body }: Message): void => {
    isFlushing ||= body.includes('"flush"');
    if (from === 4 && method !== "quorumMap" && !isFlushing) throw LOST;
  };
  rig.onMessage = hold;
  await rig.store(HOLDERS, [KEY], TOMBSTONE);
  if (copy === "hint")
    await rig.node(1).quorum.peers.replicate(4, rig.map.epoch, KEY, VALUE, { hintFor: 2 });
  else await rig.store([4], [KEY], VALUE);
  return { rig, hold };
}

/** Delivers every message again, to nodes that have just restarted. */
async function replay(rig: Rig): Promise<void> {
  rig.onMessage = () => undefined;
  for (const node of [1, 2, 3, 4]) rig.crash(node);
  const stores = rig.messages.filter(
    ({ method, body }) => method === "quorumStore" || body.includes('"merge"'),
  );
  expect(stores.length).toBeGreaterThan(0);
  await Promise.all([
    Promise.allSettled(stores.map((one) => rig.deliver(one))),
    rig.run(2 * PASS_MS),
  ]);
}

describe.each(["hint", "former holder"] as const)(
  "tombstone collection, with an old value in a %s",
  (copy) => {
    test("rejects delayed messages afterwards", async () => {
      const { rig } = await deleted(copy);
      await rig.run(ROUND_MS + 1_000);
      expect(rig.values(KEY)).toEqual(GONE);
      await replay(rig);
      expect(rig.values(KEY)).toEqual(GONE);
    });

    test("waits for a node that is absent for weeks", async () => {
      const { rig } = await deleted(copy);
      rig.away.add(4);
      const { epoch } = rig.map;
      await rig.run(2 * ROUND_MS);
      const weeksMs = 21 * 86_400_000;
      rig.clock.stall(weeksMs);
      await rig.run(2 * ROUND_MS);
      expect(rig.values(KEY).slice(0, 3)).toEqual(["", "", ""]);
      expect(rig.node(1).repair.stall?.nodes).toEqual([4]);
      expect(rig.node(1).repair.stall?.ms).toBeGreaterThan(weeksMs);
      expect(rig.map.epoch).toBe(epoch);
      rig.away.clear();
      await rig.run(2 * ROUND_MS);
      expect(rig.values(KEY)).toEqual(GONE);
      expect(rig.node(1).repair.stall).toBeUndefined();
    });

    test("rejects a node that returns after it was forced to leave", async () => {
      const { rig } = await deleted(copy);
      rig.away.add(4);
      rig.change({ type: "set-node-state", node: 4, state: "left" });
      await rig.run(2 * ROUND_MS);
      rig.away.clear();
      await rig.run(ROUND_MS);
      expect(rig.values(KEY).slice(0, 3)).toEqual(["-", "-", "-"]);
    });

    test.each([1, 2, 4])("survives a crash of node %i at each message", async (victim) => {
      for (let step = 0; ; step++) {
        const { rig, hold } = await deleted(copy);
        await rig.run(1);
        rig.clock.stall(ROUND_MS);
        let seen = 0;
        rig.onMessage = (message) => {
          hold(message);
          if (!message.body.includes('"hashes"') && seen++ === step) rig.crash(victim);
        };
        await rig.run(1_000);
        if (seen <= step) return expect(step).toBeGreaterThan(20);
        rig.onMessage = () => undefined;
        await rig.run(ROUND_MS);
        expect(rig.values(KEY), `step ${step}`).toEqual(GONE);
        await replay(rig);
        expect(rig.values(KEY), `step ${step}`).not.toContain("old");
      }
    });

    test("keeps a tombstone if one replica loses it during the collection round", async () => {
      const { rig, hold } = await deleted(copy);
      rig.onMessage = (message) => {
        hold(message);
        if (!message.body.includes('"flush"')) return;
        rig.node(2).disk.damage(KEY);
        rig.onMessage = () => undefined;
      };
      await rig.run(3 * ROUND_MS);
      expect(rig.values(KEY)).toEqual(GONE);
    });
  },
);

describe("cleanup", () => {
  test("keeps a tombstone until every replica has it", async () => {
    const rig = new Rig();
    await rig.store([1, 2], [KEY], TOMBSTONE);
    await rig.store([3], [KEY], VALUE);
    rig.onMessage = ({ body }) => body.includes('"merge"') && Promise.reject(LOST);
    await rig.run(2 * ROUND_MS);
    expect(rig.values(KEY)).toEqual(["", "", "old", "-"]);
  });

  test("keeps a write that arrives just before the removal", async () => {
    const rig = new Rig();
    await rig.store(HOLDERS, [KEY], TOMBSTONE);
    rig.onMessage = ({ to, body }) =>
      to === 2 && body.includes('"collect"') && rig.store([2], [KEY], NEWER);
    await rig.run(2 * ROUND_MS);
    expect(rig.values(KEY)).toEqual(["new", "new", "new", "-"]);
  });

  test("collects many tombstones in one round, and then leaves the map alone", async () => {
    const rig = new Rig(3);
    await rig.store(HOLDERS, manyKeys(1_500), TOMBSTONE);
    await rig.store(HOLDERS, [KEY], VALUE);
    const { epoch } = rig.map;
    await rig.run(4 * ROUND_MS);
    expect(rig.counts()).toEqual([1, 1, 1, 0]);
    expect(rig.map.epoch).toBe(epoch + 2);
  });

  test("expires single siblings without reviving what they replaced", async () => {
    const rig = new Rig();
    const shared = keyOf("shared");
    const expiring = recordOf("brief", "b", ROUND_MS / 2);
    await rig.store([3], [KEY], VALUE);
    await rig.store([1, 2], [KEY], merge(TOMBSTONE, expiring));
    await rig.store(HOLDERS, [shared], merge(VALUE, expiring));
    rig.away.add(3);
    await rig.run(3 * ROUND_MS);
    expect(rig.values(KEY)).toEqual(["", "", "old", "-"]);
    expect(rig.values(shared)).toEqual(["old", "old", "old,brief", "-"]);
    rig.away.clear();
    await rig.run(2 * ROUND_MS);
    expect(rig.values(KEY)).toEqual(GONE);
    expect(rig.values(shared)).toEqual(["old", "old", "old", "-"]);
  });

  test("expires nothing while the time is unconfirmed", async () => {
    const rig = new Rig();
    Object.assign(rig.node(2).time, { isGuess: true, nowMs: () => 1e9 });
    await rig.store(HOLDERS, [KEY], recordOf("v", "a", 1e8));
    await rig.run(2 * ROUND_MS);
    expect(rig.values(KEY)).toEqual(["v", "v", "v", "-"]);
  });

  test("removes a dropped keyspace, also on a node that missed the drop", async () => {
    const rig = new Rig(3);
    await rig.store(HOLDERS, manyKeys(600), VALUE);
    rig.away.add(3);
    rig.change({ type: "drop-keyspace", name: "carts" });
    rig.change({ type: "finish-drop-keyspace", keyspace: 2 });
    rig.createKeyspace("carts");
    await rig.store([1], [keyOf("k1", 3)], VALUE);
    rig.node(2).map.offer(rig.map);
    await rig.run(3 * PASS_MS);
    expect(rig.counts()).toEqual([1, 1, 600, 0]);
    rig.away.clear();
    rig.crash(3);
    await rig.run(3 * PASS_MS);
    // A peer's map may belong to a forked history, so the removal waits for the node's own log.
    const { map } = rig.node(3);
    expect(map.current.epoch).toBe(rig.map.epoch);
    expect(rig.counts()).toEqual([1, 1, 601, 0]);
    map.isForked = true;
    map.offer(rig.map);
    await rig.run(3 * PASS_MS);
    expect(rig.counts()).toEqual([1, 1, 601, 0]);
    map.isForked = false;
    await rig.run(3 * PASS_MS);
    expect(rig.counts()).toEqual([1, 1, 1, 0]);
  });
});

describe("replica moves", () => {
  /** Each holder has a record that the others lack, and anti-entropy does not work. */
  async function diverged(): Promise<Rig> {
    const rig = new Rig();
    rig.onMessage = ({ body }) => body.includes('"hashes"') && Promise.reject(LOST);
    for (const node of HOLDERS) await rig.store([node], [keyOf(`only ${node}`)], VALUE);
    return rig;
  }

  test("the new replica receives the records of all old replicas, each once", async () => {
    const rig = await diverged();
    await rig.store(HOLDERS, manyKeys(600), VALUE);
    rig.change({ type: "begin-move", shard: 0, move: MOVE });
    expect((await rig.transfers()).copies.get(0)).toBeUndefined();
    expect(rig.counts()[3]).toBe(603);
    expect(rig.total("recordsSent")).toBe(603);
  });

  test("a move that only removes a replica copies to the remaining ones", async () => {
    const rig = await diverged();
    rig.change({ type: "begin-move", shard: 0, move: { add: undefined, remove: 3 } });
    expect((await rig.transfers()).copies.get(0)).toBeUndefined();
    expect(rig.counts()).toEqual([3, 3, 1, 0]);
  });

  test("a majority of the old replicas must take part in the copy", async () => {
    const rig = await diverged();
    rig.away.add(2).add(3);
    rig.change({ type: "begin-move", shard: 0, move: MOVE });
    expect((await rig.transfers()).copies.get(0)).toBe("too few replicas are responding");
  });

  test.each([
    [false, 3],
    [true, 2],
  ])(
    "a node that is forced to leave still copies its records if it is running (crashed: %s)",
    async (isBroken, copied) => {
      const rig = await diverged();
      rig.node(3).isCrashed = isBroken;
      rig.change({ type: "force-leave", node: 3 });
      rig.change({ type: "begin-move", shard: 0, move: MOVE });
      expect((await rig.transfers()).copies.get(0)).toBeUndefined();
      expect(rig.counts()[3]).toBe(copied);
    },
  );

  test("a shard's copy completes while that of another fails", async () => {
    const rig = new Rig(2);
    rig.onMessage = ({ body }) => body.includes('"hashes"') && Promise.reject(LOST);
    const ranges = TokenRanges.even(2);
    const names = Array.from({ length: 20 }, (_, at) => `k${at}`);
    const ofFirst = names.filter((name) => ranges.rangeOf(Buffer.from(name)) === 0);
    await rig.store(
      HOLDERS,
      ofFirst.map((name) => keyOf(name)),
      VALUE,
    );
    rig.node(4).isFull = true;
    for (const shard of [0, 1]) rig.change({ type: "begin-move", shard, move: MOVE });
    const { copies, failing } = await rig.transfers();
    expect([...copies]).toEqual([
      [0, expect.stringContaining("full")],
      [1, undefined],
    ]);
    expect(failing).toEqual(new Set([0]));
  });

  test("a full disk blocks the move, and is reported as the cause", async () => {
    const rig = await diverged();
    rig.node(4).isFull = true;
    rig.change({ type: "begin-move", shard: 0, move: MOVE });
    expect((await rig.transfers()).copies.get(0)).toMatch(/has yet to copy its quorum data: full/);
    rig.node(4).isFull = false;
    expect((await rig.transfers()).copies.get(0)).toBeUndefined();
  });

  test.each([1, 3, 4])(
    "a departure survives a crash of node %i at each message",
    async (victim) => {
      for (let step = 0; ; step++) {
        const rig = await diverged();
        const { onMessage } = rig;
        let seen = 0;
        rig.onMessage = (message) => onMessage(message) || (seen++ === step && rig.crash(victim));
        rig.change({ type: "set-node-state", node: 3, state: "draining" });
        rig.change({ type: "begin-move", shard: 0, move: MOVE });
        expect(
          (await rig.transfers()).copies.get(0) && (await rig.transfers()).copies.get(0),
        ).toBeUndefined();
        expect(rig.counts()[3]).toBe(3);
        rig.change({ type: "finish-move", shard: 0, move: MOVE, replicas: [1, 2, 4] });
        const pending = async () => (await rig.transfers()).departures.get(3);
        expect((await pending()) && (await pending())).toBeUndefined();
        expect(rig.values(keyOf("only 3"))).toEqual(["old", "old", "-", "old"]);
        if (seen <= step) return expect(step).toBeGreaterThan(10);
      }
    },
  );

  test("a replaced node hands over its writes when it reaches a majority", async () => {
    const rig = await diverged();
    rig.away.add(3);
    rig.change({ type: "set-node-state", node: 3, state: "draining" });
    rig.change({ type: "begin-move", shard: 0, move: MOVE });
    expect((await rig.transfers()).copies.get(0)).toBeUndefined();
    rig.change({ type: "finish-move", shard: 0, move: MOVE, replicas: [1, 2, 4] });
    expect((await rig.transfers()).departures.get(3)).toMatch(/titan leave \S+ --force/);
    rig.away.add(2).add(4).delete(3);
    expect((await rig.transfers()).departures.get(3)).toContain("too few replicas");
    expect(rig.node(3).repair.stats.misplacedRecords).toBe(1);
    rig.away.delete(4);
    expect([...(await rig.transfers()).departures]).toEqual([[3, undefined]]);
    expect(rig.values(keyOf("only 3"))).toEqual(["old", "-", "-", "old"]);
  });

  test("a node that becomes a replica again while handing over its records keeps them", async () => {
    const rig = new Rig();
    await rig.store([1, 2, 3, 4], [KEY], VALUE);
    rig.onMessage = ({ from, to }) => {
      if (from === 4 && to === 3)
        rig.node(4).map.offer(rig.change({ type: "begin-move", shard: 0, move: MOVE }));
    };
    await rig.run(1_000);
    expect(rig.values(KEY)).toEqual(["old", "old", "old", "old"]);
  });
});

test("hints and misplaced records are kept if only a peer's map shows their keyspace as dropped", async () => {
  const rig = new Rig();
  const { map, quorum } = rig.node(4);
  map.offer(rig.map);
  await rig.node(1).quorum.peers.replicate(4, rig.map.epoch, KEY, VALUE, { hintFor: 2 });
  await rig.store([4], [KEY], VALUE);
  await map.adopt(rig.change({ type: "drop-keyspace", name: "carts" }));
  await rig.run(3 * PASS_MS);
  expect([quorum.hints.count, rig.counts()[3]]).toEqual([1, 1]);
  map.offer(rig.map);
  await rig.run(3 * PASS_MS);
  expect([quorum.hints.count, rig.counts()[3]]).toEqual([0, 0]);
});
