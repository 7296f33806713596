/**
 * Reports the replication lag of a standby, which is a cluster that replays another's backup. Its
 * *moment* is the time up to which it has applied the other cluster's changes.
 */

import type { Registry } from "@prometheus-io/client";
import type { WatchedParts } from "./probes.js";
import { Sampler } from "./sampler.js";

/** @returns a function that samples the lag. It returns a promise only on a standby. */
export function standbyMetrics(
  registry: Registry,
): (parts: WatchedParts) => Promise<void> | undefined {
  const lag = new Sampler<number>(registry);
  lag.one(
    "titan_standby_lag_seconds",
    "On a standby, the age of the last moment of the primary that it has applied.",
    (lagMs) => lagMs / 1000,
  );
  /** The time from which the lag is measured: the last known moment, or else the first scrape. */
  let sinceMs: number | undefined;
  return ({ cluster, standbyMoment }) => {
    if (cluster?.map.current.standby === undefined || standbyMoment === undefined) {
      lag.sample(undefined);
      return undefined;
    }
    return standbyMoment().then((momentMs) => {
      const nowMs = cluster.clusterClock.nowMs();
      sinceMs = momentMs ?? sinceMs ?? nowMs;
      lag.sample(Math.max(0, nowMs - sinceMs));
    });
  };
}
