/**
 * A process that ends the work under a lock if `titan lock` cannot, because it was killed or is
 * suspended. Its arguments are the mark of the work and the lock's time to live. Its input is the
 * command's process ID, and then heartbeats. `titan lock` kills it when the work has ended.
 */

import { systemClock } from "./system/clock.js";
import { endProcesses, GRACE_MS } from "./system/end-processes.js";
import { ProcessTree } from "./system/process-tree.js";

const [mark = "", ttl] = process.argv.slice(2);
const ttlMs = Number(ttl);
let tree: ProcessTree | undefined;
let heartbeats = 0;
let isEnding = false;

function endWork(): void {
  if (isEnding) return;
  isEnding = true;
  const work = tree ?? new ProcessTree(mark);
  // A lock whose holder dies has about two thirds of its time to live left.
  const graceMs = Math.min(GRACE_MS, ttlMs / 2);
  void endProcesses((signal) => work.kill(signal), systemClock, graceMs).then(() => process.exit());
}

const silence = setTimeout(() => {
  // If this process was the one that paused, heartbeats are waiting in its input.
  const before = heartbeats;
  setImmediate(() => heartbeats === before && endWork());
}, ttlMs);

process.stdin.on("close", endWork).on("error", endWork);
process.stdin.on("data", (chunk: Buffer) => {
  tree ??= new ProcessTree(mark, Number.parseInt(chunk.toString(), 10));
  heartbeats += 1;
  silence.refresh();
});
