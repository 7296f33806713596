import { setImmediate } from "node:timers/promises";
import { SeededRandom, VirtualClock } from "@titan/raft/testing";
import { expect, onTestFinished, test } from "vitest";
import { KvError } from "../../model/kv/kv-error.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { formatToken, layoutOf } from "../../model/map/shard-layout.js";
import { waitFor } from "../../model/waiting.js";
import type { ShardChange, ShardHistory } from "../../shard/shard-replica.js";
import type { ChangesCall } from "../peer-bodies.js";
import type { Tried } from "../shard-routes.js";
import { ShardTable } from "../shard-table.js";
import { HistoryFeeds } from "./history-feed.js";
import { HistoryReader } from "./history-reader.js";
import { ShardWatch } from "./watch.js";

const NOTHING = new Uint8Array(0);
const KEYS = Array.from({ length: 32 }, (_, at) => `k${at}`);

/** Shards that split, and one node whose map changes only when it is fetched. */
class World {
  map = {
    shards: [{ shard: 0, start: formatToken(0n) }],
    keyspaces: [],
    nodes: [],
  } as unknown as ClusterMap;
  readonly logs = [{ revision: 0, floor: 0, isDown: false, changes: [] as ShardChange[] }];
  readonly view = { map: this.map, fetchMap: async () => void (this.view.map = this.map) };
  readonly #polls = new Set<() => void>();
  readonly #clock = new VirtualClock();
  readonly #reader = new HistoryReader({
    view: this.view,
    clock: this.#clock,
    random: new SeededRandom(1, 1),
    routes: { any: (_shard: number, { nodes }: Tried) => (nodes.size === 0 ? 1 : undefined) },
    access: { changes: (_node: number, call: ChangesCall) => this.#changes(call) },
  } as never);
  readonly #feeds = new HistoryFeeds(this.#reader);

  put(key: string, value: string): void {
    const log = this.logs[layoutOf(this.map).shardOf(key)]!;
    const change = { kind: "put", keyspace: 1, key: Buffer.from(key), value: Buffer.from(value) };
    log.changes.push({ ...change, revision: ++log.revision } as unknown as ShardChange);
    for (const wake of this.#polls) wake();
  }

  split(parent: number): void {
    const { start, end } = layoutOf(this.map).rangeOf(parent);
    const revision = ++this.logs[parent]!.revision;
    const origin = { parent, revision };
    const child = { shard: this.logs.length, start: formatToken((start + end) / 2n), origin };
    this.logs[parent]!.revision += 1;
    this.logs.push({ revision, floor: revision, isDown: false, changes: [] });
    this.map = { ...this.map, shards: [...this.map.shards, child] } as ClusterMap;
    for (const wake of this.#polls) wake();
  }

  keyOn(shard: number): string {
    return KEYS.find((key) => layoutOf(this.map).shardOf(key) === shard) ?? "";
  }

  watch(from: Iterable<[number, number]> = [], key?: string) {
    const [start, end] =
      key === undefined ? [NOTHING, NOTHING] : [Buffer.from(key), Buffer.from(`${key}\0`)];
    const request = { keyspace: 1, prefix: NOTHING, start, end, progressIntervalMs: 60_000 };
    const deps = { reader: this.#reader, feeds: this.#feeds, clock: this.#clock };
    const watch = new ShardWatch(
      deps,
      { ...request, from: new Map(from) },
      new ShardTable(this.view),
    );
    const seen = {
      values: [] as string[],
      position: new Map<number, number>(),
      isCompacted: false,
    };
    const drain = (): void => {
      for (
        let event = watch.poll();
        event !== undefined;
        event = watch.isOver ? undefined : watch.poll()
      ) {
        if (event.type === "compacted") seen.isCompacted = true;
        else if (event.type === "progress")
          for (const one of event.progress) seen.position.set(...one);
        else {
          seen.values.push(...event.changes.map(({ value }) => value.toString()));
          seen.position.set(event.shard, event.progress);
        }
      }
    };
    watch.onNews = () => queueMicrotask(drain);
    onTestFinished(() => watch.stop());
    drain();
    return seen;
  }

  async pass(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= 10) {
      await setImmediate();
      this.#clock.advance(10);
    }
  }

  async #changes({ shard, from, waitMs }: ChangesCall): Promise<ShardHistory> {
    const log = this.logs[shard]!;
    const after = () => log.changes.filter(({ revision }) => from !== "now" && revision > from);
    if (waitMs > 0 && after().length === 0) {
      await waitFor(this.#clock, waitMs, undefined, (wake) => {
        this.#polls.add(wake);
        return () => this.#polls.delete(wake);
      });
    }
    if (log.isDown) throw new KvError({ code: "NOT_SERVING", message: "down" });
    if (from !== "now" && from < log.floor) return { type: "compacted", oldest: log.floor };
    const generation = layoutOf(this.map).generationOf(shard);
    return { type: "changes", changes: after(), progress: log.revision, generation };
  }
}

test("after an idle shard splits, a watch continues on the new shard at once, from the point of the split", async () => {
  const world = new World();
  const seen = world.watch();
  await world.pass(50);
  world.split(0);
  world.put(world.keyOn(1), "child");
  await world.pass(50);
  expect(seen.values).toEqual(["child"]);
  expect([...seen.position]).toEqual([
    [0, 2],
    [1, 2],
  ]);
});

test("a child shard's events and position appear only after its ancestors' events", async () => {
  const world = new World();
  const writeAll = (value: string) => KEYS.map((key) => world.put(key, `${key}:${value}`));
  writeAll("1");
  world.split(0);
  writeAll("2");
  world.split(1);
  writeAll("3");
  await world.view.fetchMap();
  world.logs[0]!.isDown = true;
  const key = world.keyOn(2);
  const [all, one] = [world.watch([[0, 0]]), world.watch([[0, 0]], key)];
  await world.pass(3_000);
  expect([all.values, one.values, [...all.position], [...one.position]]).toEqual([
    [],
    [],
    [[0, 0]],
    [[0, 0]],
  ]);

  world.logs[0]!.isDown = false;
  await world.pass(2_000);
  expect(one.values).toEqual([`${key}:1`, `${key}:2`, `${key}:3`]);
  expect(all.values.filter((value) => value.startsWith(`${key}:`))).toEqual(one.values);
  expect(all.values).toHaveLength(3 * KEYS.length);
});

test("a new watch on a node with an outdated cluster map reports no change from before the watch began", async () => {
  const world = new World();
  world.split(0);
  world.put(world.keyOn(1), "before");
  const seen = world.watch();
  await world.pass(50);
  expect([...seen.position.keys()]).toEqual([0, 1]);
  world.put(world.keyOn(1), "after");
  await world.pass(50);
  expect(seen.values).toEqual(["after"]);
});

test("a watch of a key that moved in a split reads the parent shard only up to the split", async () => {
  const world = new World();
  world.split(0);
  await world.view.fetchMap();
  const key = world.keyOn(1);
  world.logs[0]!.isDown = true;
  const begun = world.watch([], key);
  await world.pass(1_100);
  const position = [...begun.position];
  world.put(key, "v");
  Object.assign(world.logs[0]!, { isDown: false, floor: 2 });
  const [resumed, tooOld] = [world.watch(position, key), world.watch([[0, 0]], key)];
  await world.pass(50);
  expect(resumed).toMatchObject({ values: ["v"], isCompacted: false });
  expect(tooOld).toMatchObject({ values: [], isCompacted: true });
});
