/** Metrics of what backups have reported. They have no series until the first report. */

import type { Cluster } from "../cluster/admin/cluster.js";
import { type BackupAges, backupAges } from "../model/map/backups.js";
import type { Sampler } from "./sampler.js";

type Feed = BackupAges["feeds"][number];

export function declareBackups(add: Sampler<Cluster>): void {
  const ages = ({ map, clusterClock }: Cluster) => backupAges(map.current, clusterClock.nowMs());
  const each = (name: string, help: string, read: (feed: Feed) => number | undefined) =>
    add.by("target", name, help, (cluster) =>
      (ages(cluster)?.feeds ?? []).map((feed) => [feed.target, read(feed)]),
    );
  add.one("titan_backup_age_seconds", "The age of the last backup of all keys.", (cluster) =>
    toSeconds(ages(cluster)?.ageMs),
  );
  each("titan_backup_lag_seconds", "How far a continuous backup is behind.", ({ lagMs }) =>
    toSeconds(lagMs),
  );
  each("titan_backup_gaps", "Periods that a continuous backup cannot restore.", ({ gaps }) => gaps);
  each("titan_backup_last_gap_age_seconds", "The time since its last gap.", ({ lastGapAgeMs }) =>
    toSeconds(lastGapAgeMs),
  );
}

function toSeconds(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : ms / 1000;
}
