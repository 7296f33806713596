/** The process whose instructions are counted. Its argument is a {@link Job}. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { openCollection } from "@titan/collections";
import { importFrom } from "../checkout.js";
import { counted } from "./callgrind.js";
import { CALLS, type CallRow, type Database, fill } from "./rows.js";
import { inCluster } from "./simulated-cluster.js";

export interface Job extends CallRow {
  readonly checkout: string;
  readonly directory: string;
  readonly warmUpCalls: number;
}

/** The time that passes in each call on a store. */
const CALL_MS = 0.01;
const WARM_UP_PARTS = 4;

const job = JSON.parse(process.argv[2] ?? "") as Job;
let sequence = 0;

async function makeCalls(db: Database, open: typeof openCollection): Promise<void> {
  const data = await fill(db, open);
  const call = CALLS[job.call];
  const repeat = async (count: number): Promise<void> => {
    for (const end = sequence + count; sequence < end; sequence += 1) await call(data, sequence);
  };
  // V8 would discard optimized code just as counting begins if `repeat` had started only once, or
  // if the child process that switches counting on were the first.
  execFileSync("callgrind_control", ["--version"], { stdio: "pipe" });
  while (sequence < job.warmUpCalls) await repeat(job.calls / WARM_UP_PARTS);
  await counted(() => repeat(job.calls));
}

/**
 * A store paces its checks and yields by the clock. Under valgrind, real time would make them many
 * times as frequent, and different in each run.
 */
function useVirtualTime(): void {
  const startMs = Date.now();
  performance.now = () => sequence * CALL_MS;
  Date.now = () => startMs + Math.floor(sequence * CALL_MS);
}

async function inStore(): Promise<void> {
  useVirtualTime();
  const { Bitcask } = await importFrom(job.checkout, "packages/bitcask/dist/index.js");
  const collections = await importFrom(job.checkout, "packages/collections/dist/index.js");
  const db = await Bitcask.open(join(job.directory, "store"), { values: "json", sync: "never" });
  await makeCalls(db as unknown as Database, collections.openCollection);
  await db.close();
}

await (job.place === "store" ? inStore() : inCluster(job.directory, makeCalls));
process.exit(0);
