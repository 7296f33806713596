/** Support for waiting until the machine has the node's IP address, with `--peers` or `--join`. */

import { waitFor } from "@titan/platform";
import type { Routes } from "../../model/settings/addresses.js";
import type { RecordDeps } from "./address-record.js";
import { type MembershipDeps, stopped } from "./membership.js";

export interface ListenDeps extends RecordDeps, Pick<MembershipDeps, "clock" | "signal"> {
  readonly routes: Routes;
  /** Resolves a host name or a literal IP address. */
  readonly resolve: (host: string) => Promise<readonly string[]>;
}

const POLL_MS = 500;
const REPORT_MS = 10_000;

/**
 * @returns a function that pauses between two checks, and warns at most once in `REPORT_MS`. It
 * throws NodeError `NODE_STOPPED`.
 */
export function createPause(
  fields: object,
  message: string,
  { clock, logger, signal }: ListenDeps,
): () => Promise<void> {
  let reportedMs = -Infinity;
  return async () => {
    if (clock.monotonicMs() - reportedMs >= REPORT_MS) {
      reportedMs = clock.monotonicMs();
      logger.warn(fields, message);
    }
    await waitFor(clock, POLL_MS, signal);
    if (signal.aborted) throw stopped();
  };
}

/**
 * Returns routes that always report `ip` as the source address, even if the real route to the other
 * nodes uses another interface.
 */
export function routesFrom(ip: string, routes: Routes): Routes {
  return { ...routes, sourceOf: async () => ip };
}
