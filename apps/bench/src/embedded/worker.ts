/**
 * One store, one phase, one process: runs the job given as JSON on the command line, and sends the
 * result to the parent, or prints it when there is none.
 */
import { cacheDirectory } from "./disk.js";
import { importEngine } from "./engines/import-engine.js";
import type { Job, JobMessage, Metrics, Phase } from "./job.js";
import { KeySpace, Random } from "./key-space.js";
import { runMergeLatency } from "./phases/merge-latency.js";
import { mix } from "./phases/mix.js";
import { runClose, runOpen, runRecovery } from "./phases/opening.js";
import type { PhaseRun } from "./phases/phase.js";
import { readKeys, readMany, runReadFloor, runScan } from "./phases/reads.js";
import { transfers } from "./phases/transfers.js";
import { durablePut, runLoad, runRemove, runSpace } from "./phases/writes.js";

/** The phases that have no parameters. */
const PLAIN_PHASES = {
  load: runLoad,
  scan: runScan,
  remove: runRemove,
  open: runOpen,
  close: runClose,
  recovery: runRecovery,
  space: runSpace,
  "merge-latency": runMergeLatency,
  "read-floor": runReadFloor,
};

const CHEAPEST = {
  isDurable: false,
  callers: 1,
  valueCacheBytes: 0,
  hasIndexImage: true,
};

/**
 * Stands for a program's own heap. V8 starts no incremental collection in a heap under 8 MiB, which
 * would favour a store whose code happens to keep the worker just below that.
 */
const BALLAST = Array.from({ length: 500_000 }, () => 0);
Object.assign(globalThis, { BALLAST });

async function runJob(job: Job): Promise<Metrics> {
  const openEngine = await importEngine(job.store, job.checkout);
  const { directory } = job;
  await cacheDirectory(directory);
  return phaseRun(job.phase)({
    job,
    keySpace: new KeySpace(job.seed),
    random: new Random(job.seed + 1),
    open: async (settings) => openEngine({ ...CHEAPEST, directory, ...settings }),
  });
}

function report(message: JobMessage): void {
  if (process.send === undefined) console.log(JSON.stringify(message, undefined, 2));
  else process.send(message);
}

const [argument] = process.argv.slice(2);
if (argument === undefined) throw new Error("usage: worker <job as JSON>");
try {
  report({ metrics: await runJob(JSON.parse(argument) as Job) });
} catch (error) {
  process.exitCode = 1;
  report({ error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
}
process.disconnect?.();

function phaseRun(phase: Phase): PhaseRun {
  if (phase.kind === "durable-put") return durablePut(phase.callers);
  if (phase.kind === "transfer") return transfers(phase.callers, phase.contention);
  if (phase.kind === "read") return readKeys(phase);
  if (phase.kind === "get-many") return readMany(phase);
  if (phase.kind === "mix") return mix(phase.readShare);
  return PLAIN_PHASES[phase.kind];
}
