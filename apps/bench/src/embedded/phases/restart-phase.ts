/** What closing and recovering cost Titan. */
import { open as openFile, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { assertCount, type PhaseRun } from "./phase.js";

/** Closes after one durable put, and opens again. */
export const runClose: PhaseRun = async ({ job, keySpace, open }) => {
  // Otherwise the system would still be writing out the loaded store during the measurement.
  for (const name of await readdir(job.directory)) {
    const file = await openFile(join(job.directory, name), "r+");
    await file.sync();
    await file.close();
  }
  const key = keySpace.key(0);
  const engine = await open({ isDurable: true });
  await engine.put(key, Buffer.alloc(job.valueBytes));
  const startedAt = performance.now();
  await engine.close();
  const closedAt = performance.now();
  const again = await open();
  assertCount(again.getSync?.(key)?.length ?? 0, job.valueBytes, "bytes read");
  const reopenMs = performance.now() - closedAt;
  await again.close();
  return { closeMs: closedAt - startedAt, reopenMs };
};

/** The longest wait of a timer while the index is rebuilt, without the files that closing wrote. */
export const runRecovery: PhaseRun = async ({ job, open }) => {
  const dataFiles = (await readdir(job.directory)).filter((name) => name.endsWith(".data")).sort();
  const newestHint = dataFiles.slice(-1).map((name) => name.replace(".data", ".hint"));
  for (const name of ["keydir.image", ...newestHint]) {
    await rm(join(job.directory, name), { force: true });
  }
  let stallMs = 0;
  let tickedAt = performance.now();
  const tick = (): void => {
    const now = performance.now();
    stallMs = Math.max(stallMs, now - tickedAt);
    tickedAt = now;
  };
  const timer = setInterval(tick, 1);
  const engine = await open({ hasIndexImage: false }).finally(() => clearInterval(timer));
  tick();
  await engine.close();
  return { stallMs };
};
