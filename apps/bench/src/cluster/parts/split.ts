/** Splitting one large shard under a light load: how long calls wait, and the disk space afterwards. */
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "@titan/testkit";
import { usedBytes } from "../../embedded/disk.js";
import { fixed, table } from "../../figures.js";
import {
  BATCH_PUTS,
  batchOf,
  type Call,
  keyOf,
  observe,
  repeat,
  untilAnswered,
  VALUE,
} from "../../load.js";
import { Titan } from "../servers/titan.js";
import type { Part, Stage } from "../stage.js";

const INDEXES = ["memory", "disk"] as const;
const CALLERS = 8;
/** Callers pause, so that their overwrites add little to the disk use. */
const THINK_MS = 20;
/** Indexes are saved, and old files removed, a few seconds after the last write. */
const QUIET = { everyMs: 1_000, looks: 15, timeoutMs: 600_000 };
const MB = 1_000_000;

export const split: Part = async (stage) => {
  const keys = stage.settings.records;
  for (let round = 0; round < stage.settings.rounds; round += 1) {
    for (const index of INDEXES) {
      await sampleSplit(stage, index, keys);
      await stage.close();
    }
  }
  const rows = INDEXES.map((index) => {
    const of = (field: string): number => stage.median(index, field);
    const figures = [of("pauseMs"), of("trimmingMs"), stage.sum(index, "failures")];
    const sizes = ["before", "peak", "after"].map((field) => of(field) / MB);
    const ratio = fixed(of("after") / of("before"), 2);
    return [index, fixed(keys), ...[...figures, ...sizes].map((one) => fixed(one)), ratio];
  });
  const calls = ["Longest call, ms", "While trimming, ms", "Failed calls"];
  const sizes = ["MB before", "MB at most", "MB after", "After ÷ before"];
  return table(["Index", "Keys", ...calls, ...sizes], rows);
};

async function sampleSplit(stage: Stage, index: string, count: number): Promise<void> {
  const titan = await Titan.start(stage, ["--shards", "1", "--index", index]);
  await titan.leaders();
  const client = await titan.connect();
  const loadBatch = (batch: number) => untilAnswered(() => client.batch(batchOf(batch, count)));
  await repeat(loadBatch, 4, count / BATCH_PUTS);
  let longestMs = 0;
  const call: Call = async (sequence) => {
    await sleep(THINK_MS);
    const key = keyOf(sequence % count, count);
    const startedAt = performance.now();
    await (sequence % 2 === 0 ? client.put(key, VALUE) : client.get(key));
    longestMs = Math.max(longestMs, performance.now() - startedAt);
  };
  const during = async (event: () => Promise<unknown>) => {
    longestMs = 0;
    const { failures } = await observe(call, CALLERS, event);
    return { failures, longestMs };
  };
  const grow = async (): Promise<void> => {
    await client.alter.growShards(2);
    const hasChild = async () => (await titan.leaders()).length === 2;
    await waitUntil(hasChild, { what: "the split", timeoutMs: QUIET.timeoutMs });
    await sleep(2_000);
  };
  await during(() => sleep(2_000));
  const { bytes: before } = await untilQuiet(titan);
  await stage.sample(index, async () => {
    const splitting = await during(grow);
    let disk = { bytes: 0, peak: 0 };
    const trimming = await during(async () => (disk = await untilQuiet(titan)));
    return {
      pauseMs: splitting.longestMs,
      trimmingMs: trimming.longestMs,
      failures: splitting.failures + trimming.failures,
      before,
      peak: disk.peak,
      after: disk.bytes,
    };
  });
}

/**
 * Waits until the disk use has stayed within 1 % for longer than a split delays its cleanup.
 * Returns the final and the peak bytes per node.
 */
async function untilQuiet({ directory, nodes }: Titan): Promise<{ bytes: number; peak: number }> {
  const looks: number[] = [];
  for (let waitedMs = 0; waitedMs < QUIET.timeoutMs; waitedMs += QUIET.everyMs) {
    const bytes = (await usedBytes(directory)) / nodes.length;
    looks.push(bytes);
    const recent = looks.slice(-QUIET.looks);
    const isQuiet = recent.every((one) => Math.abs(one - bytes) < bytes / 100);
    if (recent.length === QUIET.looks && isQuiet) return { bytes, peak: Math.max(...looks) };
    await sleep(QUIET.everyMs);
  }
  throw new Error("the disk use did not settle");
}
