/** A backend with a shared store, which needs a real directory and real sockets. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BARRIER_PREFIX, realTimeParts, TIMEOUT_MS } from "./real-time.mjs";

export function startSharedBackend({ recorded }) {
  const folder = mkdtempSync(join(tmpdir(), "titan-differential-"));
  const defaults = { sync: "never", timeoutMs: TIMEOUT_MS, lockTimeoutMs: TIMEOUT_MS };
  return {
    ...realTimeParts([BARRIER_PREFIX]),
    library: recorded.shared,
    connect: (options) =>
      recorded.shared.openShared(join(folder, "db"), { ...defaults, ...options }),
    /** An embedded store with the real ports, beside the shared one. */
    openEmbedded: (options) => recorded.store.Bitcask.open(join(folder, "embedded"), options),
    close: async () => rmSync(folder, { recursive: true }),
  };
}
