/** One store, one phase, one process: runs the job that is given as JSON, and prints its figures. */

import { cacheDirectory } from "./disk.js";
import type { Engine } from "./engines/engine.js";
import { importEngine } from "./engines/import-engine.js";
import type { Job, Phase } from "./job.js";
import { KeySpace, Random } from "./key-space.js";
import { runMix } from "./phases/mix.js";
import { runOpen } from "./phases/opening.js";
import type { PhaseContext, PhaseRun } from "./phases/phase.js";
import { runRead, runScan } from "./phases/reads.js";
import { runTransfer } from "./phases/transfers.js";
import { runDurablePut, runLoad } from "./phases/writes.js";

const PHASES: { [Kind in Phase["kind"]]: PhaseRun<Kind> } = {
  load: runLoad,
  "durable-put": runDurablePut,
  transfer: runTransfer,
  read: runRead,
  mix: runMix,
  scan: runScan,
  open: runOpen,
};

const CHEAPEST = {
  isDurable: false,
  callers: 1,
  valueCacheBytes: 0,
};

/**
 * Simulates an application's own heap. V8 starts no incremental collection in a heap under 8 MiB,
 * which would favour a store whose code happens to keep the worker just below that.
 */
const BALLAST = Array.from({ length: 500_000 }, () => 0);
Object.assign(globalThis, { BALLAST });

const job = JSON.parse(process.argv[2] ?? "") as Job;
const openEngine = await importEngine(job.store, job.checkout);
await cacheDirectory(job.directory);
let engine: Engine | undefined;
const context: PhaseContext = {
  job,
  keySpace: new KeySpace(job.seed),
  random: new Random(job.seed + 1),
  async open(settings) {
    engine = await openEngine({ ...CHEAPEST, directory: job.directory, ...settings });
    return engine;
  },
};
const metrics = await (PHASES[job.phase.kind] as PhaseRun)(context, job.phase);
await engine?.close();
console.log(JSON.stringify(metrics));
