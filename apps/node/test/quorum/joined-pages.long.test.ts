import { expect, test } from "vitest";
import { PAGE_RECORDS } from "../../src/quorum/repair/local-records.js";
import { readQuorumPage } from "../../src/recovery/backup/quorum-entries.js";
import { keyOf, PASS_MS, Rig, recordOf, VALUE } from "../repair/rig.js";
import { QuorumNodes, SCOPE, text } from "../support/quorum-nodes.js";

const NOTHING = new Uint8Array(0);
const namesOf = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${10_000 + at}`);

async function startWith(names: readonly string[], valueBytes: number): Promise<QuorumNodes> {
  const world = await QuorumNodes.start();
  const record = recordOf(Buffer.alloc(valueBytes));
  for (const node of [1, 2, 3]) {
    const { store } = world.node(node).quorum;
    await Promise.all(names.map((name) => store.update(world.storeKey(name), () => record)));
  }
  return world;
}

/** The keys of a backup's first response, which node 4 reads from the replicas. */
async function readPin(world: QuorumNodes, pages: number): Promise<string[]> {
  const { map, calls } = world.node(4);
  const deps = {
    view: { map: map.current, nodeNumber: 4, peers: { isReachable: () => true } },
    router: { quorum: calls },
    clock: world.clock,
  };
  const pin = { shard: 0, shardCount: 1, pinnedAtMs: 0 };
  const request = {
    keyspaceId: world.keyspace.number,
    pin,
    prefix: NOTHING,
    after: NOTHING,
    pages,
  };
  const { entries } = await readQuorumPage(deps as never, request as never, SCOPE);
  return entries.map(({ key }) => text(key));
}

test("a backup of a quorum keyspace gets the keys of several pages at once", async () => {
  const names = namesOf(2_500);
  const world = await startWith(names, 1);
  expect(await readPin(world, 1)).toEqual(names.slice(0, 1_024));
  expect(await readPin(world, 2)).toEqual(names.slice(0, 2_048));
  expect(await readPin(world, 3)).toEqual(names);
});

test("it gets the bytes of at most four pages at once", async () => {
  const world = await startWith(namesOf(20), 256 * 1024);
  const counts = [];
  for (const pages of [1, 2, 8]) counts.push((await readPin(world, pages)).length);
  expect(counts).toEqual([4, 8, 16]);
});

test.each([
  { roundTripMs: 30, pages: 4 },
  { roundTripMs: 1, pages: 1 },
])("at $roundTripMs ms, repair sends $pages pages at once", async ({ roundTripMs, pages }) => {
  const rig = new Rig();
  rig.away.add(3);
  await rig.store(
    [1],
    namesOf(3_000).map((name) => keyOf(name)),
    VALUE,
  );
  rig.onMessage = () =>
    new Promise<void>((resolve) => void rig.clock.schedule(roundTripMs, resolve));
  await rig.run(2 * PASS_MS);
  const merges = rig.messages.flatMap(({ body }) => {
    const keys = /"type":"merge","keys":(\[.*?\])/.exec(body.toString("latin1"))?.[1];
    return keys === undefined ? [] : [(JSON.parse(keys) as string[]).length];
  });
  expect(merges.reduce((sum, count) => sum + count, 0)).toBe(3_000);
  // A batch ends with the branch of the hash tree that fills it.
  expect(Math.floor(Math.max(...merges) / PAGE_RECORDS)).toBe(pages);
});
