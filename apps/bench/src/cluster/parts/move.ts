/** Moving a shard of 100 MB from one node to another under load. */
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "@titan/testkit";
import { fixed, table } from "../../figures.js";
import { type Call, KEYS, observe, pick, repeat, VALUE } from "../../load.js";
import { Titan } from "../servers/titan.js";
import type { Part, Stage } from "../stage.js";

const SHARD_MB = 100;
const LARGE_VALUE = Buffer.alloc(64 * 1024, "b");
const CALLERS = 16;

export const move: Part = async (stage) => {
  for (let round = 0; round < stage.settings.rounds; round += 1) {
    await sampleMove(stage);
    await stage.close();
  }
  const rows = ["baseline", "moving"].map((label) => {
    const failures = stage.sum(label, "failures");
    const figures = ["p99Ms", "longestGapMs"].map((field) => fixed(stage.median(label, field), 1));
    const ratio = label === "baseline" ? "" : stage.ratio(label, "baseline", "p99Ms");
    return [label, fixed(stage.median(label, "ms") / 1_000, 1), fixed(failures), ...figures, ratio];
  });
  const head = ["", "Seconds", "Failed calls", "p99, ms", "Longest pause, ms", "p99 ÷ baseline"];
  return table(head, rows);
};

async function sampleMove(stage: Stage): Promise<void> {
  const titan = await Titan.start(stage, ["--shards", "1"]);
  const { kv, administration } = titan.first;
  await titan.leaders();
  const fill: Call = (at) => kv.put({ key: Buffer.from(`large-${at}`), value: LARGE_VALUE });
  await repeat(fill, 8, (SHARD_MB * 2 ** 20) / LARGE_VALUE.length);
  const call: Call = (sequence) => {
    const node = pick(titan.nodes, sequence % 2);
    const [key, limit] = [pick(KEYS, sequence % 500), { signal: AbortSignal.timeout(5_000) }];
    if (sequence % 4 < 2) return node.kv.put({ key, value: VALUE }, limit);
    return node.kv.get({ key }, limit);
  };
  const hasMoved = async (): Promise<boolean> => {
    const { nodes, shards } = await administration.getClusterMap({});
    const holders = pick(shards, 0).replicas.map(
      ({ nodeNumber }) => nodes.find(({ number }) => number === nodeNumber)?.nodeId,
    );
    return holders.length === 3 && !holders.includes(pick(titan.nodes, 2).id);
  };
  const replaceNode = async (): Promise<void> => {
    await titan.join();
    await administration.leave({ nodeId: pick(titan.nodes, 2).id });
    await waitUntil(hasMoved, { what: "the shard to have moved" });
  };
  await observe(call, CALLERS, () => sleep(2_000));
  await stage.sample("baseline", async () => {
    const { failures, p99Ms, longestGapMs } = await observe(call, CALLERS, () => sleep(5_000));
    return { failures, p99Ms, longestGapMs };
  });
  await stage.sample("moving", () => observe(call, CALLERS, replaceNode));
}
