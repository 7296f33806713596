import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { FakeCluster } from "../../../test/support/fake-cluster.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import { FetchReader } from "./scan-and-fetch.js";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as (options: { type: "minor" | "major" }) => void;

const NOTHING = new Uint8Array(0);
const ROWS = 1000;

/** A reader whose only shard has the same row again and again. */
function createReader(): FetchReader {
  const { map } = new FakeCluster({ nodes: 1, shards: 1 });
  const entry = { key: Buffer.from("i1"), value: NOTHING };
  const rows = {
    revision: 1,
    confirm: async () => 1,
    isUnchanged: () => true,
    open: () => ({ entry, step: () => 0, isSettled: () => true, close() {} }),
  };
  const deps = {
    table: { layout: layoutOf(map) },
    view: { map, nodeNumber: 1, replica: () => ({ rows }) },
    clock: { monotonicMs: () => 0 },
    stats: { consistentReads: 0 },
  };
  return new FetchReader(deps as never, 2 ** 20);
}

function oldBytes(): number {
  const spaces = getHeapSpaceStatistics();
  return spaces.find(({ space_name }) => space_name === "old_space")!.space_used_size;
}

test("the rows of a page do not outlast the young generation", async () => {
  const reader = createReader();
  const range = { prefix: Buffer.from("i"), start: NOTHING, end: NOTHING, reverse: false };
  const request = { ...range, keys: [], limit: ROWS, maxBytes: 0, fetchPrefix: undefined };
  const countRows = async (): Promise<number> => {
    const page = await reader.read(1, request, { timeoutMs: 1_000 });
    return typeof page === "string" ? 0 : page.rows.length;
  };
  const promoted: number[] = [];
  collect({ type: "major" });
  for (let round = 0; round < 9; round++) {
    const before = oldBytes();
    let rows = 0;
    for (let page = 0; page < 20; page++) rows += await countRows();
    collect({ type: "minor" });
    collect({ type: "minor" });
    promoted.push((oldBytes() - before) / rows);
    expect(rows).toBe(20 * ROWS);
  }
  // A row has 40 bytes. The median leaves out the rounds in which code is compiled.
  expect(promoted.sort((a, b) => a - b)[4]).toBeLessThan(20);
});
