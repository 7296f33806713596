/**
 * With leader leases, a follower promises not to vote for up to its election timeout, and after a
 * restart Raft waits that long. That is too short if the node comes back with a smaller timeout or
 * without leases, so the file `lease-promise` keeps the length of the promises of the last run.
 */

import { readSmallFile, replaceFile } from "@titan/platform";
import type { StorePorts } from "../store-ports.js";
import { sleep } from "../waiting.js";

const FILE = "lease-promise";

/** @param promiseMs the longest promise that this run may give; 0 without leases */
export async function outwaitFormerPromises(
  { fileSystem, clock }: Pick<StorePorts, "fileSystem" | "clock">,
  dataDir: string,
  promiseMs: number,
): Promise<void> {
  const bytes = await readSmallFile(fileSystem, fileSystem.join(dataDir, FILE));
  const formerMs = Number(bytes?.toString() ?? 0);
  if (formerMs === promiseMs) return;
  if (formerMs > promiseMs) {
    await sleep(clock, formerMs);
  }
  await replaceFile(fileSystem, dataDir, FILE, Buffer.from(`${promiseMs}\n`));
}
