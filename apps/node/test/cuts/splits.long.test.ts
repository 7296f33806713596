import { expect, test } from "vitest";
import type { Cut } from "../../src/recovery/cuts/cuts.js";
import { isViewLost } from "../../src/shard/cut/cut-types.js";
import type { CutView } from "../../src/shard/cut/cut-view.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { RoutingRig } from "../splits/routing-rig.js";
import { textOf } from "./cut-world.js";

const LIMITS = { timeoutMs: 60_000 };
const NOTHING = new Uint8Array(0);
const ALL = { keyspace: 1, from: NOTHING, to: NOTHING, afterFrom: false, reverse: false };
const PAGE = { maxKeys: 100, maxBytes: 65_536, keysOnly: false };

interface Opened {
  readonly cut: Cut;
  readonly views: readonly CutView[];
}

test("snapshots taken during splits contain each key once, only whole transactions, and writes in order", async () => {
  const rig = await RoutingRig.start({ nodes: 3, shards: 1 });
  const { cuts } = partsOf(rig.cluster.node("n2")).front.recovery;
  const together = [0, 3, 5, 7].map((eighth) => rig.keyIn(eighth, "together"));
  const inOrder = [7, 0, 4, 2].map((eighth) => rig.keyIn(eighth, "order"));
  await rig.write([...together, ...inOrder], "0");
  const end = new AbortController();
  const repeat = async (work: (round: number) => Promise<unknown>): Promise<void> => {
    for (let round = 1; !end.signal.aborted; round += 1) await work(round);
  };
  const open = async (): Promise<Opened> => {
    const cut = await cuts.take(LIMITS);
    try {
      return { cut, views: await Promise.all(cut.shards.map((one) => cuts.claim(one, LIMITS))) };
    } catch (error) {
      // A replica that got a new shard as a Raft snapshot has no view of the marks before it.
      if (isViewLost(error)) return open();
      throw error;
    }
  };
  const check = async ({ cut, views }: Opened): Promise<number> => {
    const values = new Map<string, number>();
    for (const view of views) {
      for (const { key, value } of (await view.scan(ALL, PAGE, LIMITS)).entries) {
        expect(cut.layout.shardOf(key)).toBe(view.shard);
        values.set(textOf(key), Number(textOf(value)));
      }
      view.release();
    }
    expect(values.size).toBe(together.length + inOrder.length);
    expect(new Set(together.map((key) => values.get(textOf(key)))).size).toBe(1);
    const rounds = inOrder.map((key) => values.get(textOf(key))!);
    expect(rounds).toEqual(rounds.toSorted((a, b) => b - a));
    return views.length;
  };
  const takeAndCheck = async (): Promise<number> => check(await open());
  const first = await open();
  const load = Promise.all([
    repeat((round) => rig.write(together, `${round}`)),
    repeat(async (round) => {
      for (const key of inOrder) await rig.write([key], `${round}`);
    }),
    repeat(takeAndCheck),
  ]);
  const splitting = rig
    .split(0, 1)
    .then(() =>
      rig.cluster.until("a cut has all shards", async () => (await takeAndCheck()) === 3),
    );
  await Promise.race([splitting, load]).finally(() => end.abort());
  await load;
  expect(await check(first)).toBe(1);
}, 240_000);
