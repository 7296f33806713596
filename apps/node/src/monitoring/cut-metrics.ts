/**
 * Metrics of *cuts*: the consistent points across all shards from which snapshots and continuous
 * backups read. Taking a cut briefly pauses writes, which the metrics call a *hold*.
 */

import type { Registry } from "@prometheus-io/client";
import type { CutStats } from "../recovery/cuts/cut-stats.js";
import { metricsIn } from "./event-metrics.js";
import type { WatchedParts } from "./probes.js";
import type { Sampler } from "./sampler.js";

export function cutMetrics<Parts extends WatchedParts>(
  sampler: Sampler<Parts>,
  registry: Registry,
) {
  sampler.by(
    "result",
    "titan_cuts_total",
    "Cuts coordinated by this node: taken, reused because nothing had changed, abandoned during the hold, or refused before it.",
    ({ cuts }) => Object.entries(cuts?.outcomes ?? {}),
  );
  sampler.one("titan_cut_views", "Views of cuts that this node's replicas keep.", ({ cluster }) =>
    cluster?.replicas.replicas().reduce((sum, { cuts }) => sum + cuts.views, 0),
  );
  const freeze = metricsIn(registry).histogram(
    "titan_cut_hold_duration_seconds",
    "Time from the first mark of a cut to its last release. No write is held for longer.",
  );
  return {
    follow: (stats: CutStats): void => {
      stats.onFreeze = (frozenMs) => freeze.observe(frozenMs / 1000);
    },
  };
}
