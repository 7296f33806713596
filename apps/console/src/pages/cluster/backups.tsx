/** The age of the last backup, and the lag and gaps of continuous ones. */
import type { VNode } from "preact";
import type { Cluster } from "../../model/api.js";
import { formatCount, formatDuration } from "../../model/quantities.js";
import { Card, type Column, Table } from "../../ui/layout.js";
import { Badge } from "../../ui/status.js";

type Feed = NonNullable<Cluster["backups"]>["continuous"][number];

const COLUMNS: readonly Column<Feed>[] = [
  { title: "Continuous backup", cell: ({ target }) => <strong>{target}</strong> },
  {
    title: "Follower",
    cell: ({ silent }) => (
      <Badge tone={silent ? "warning" : "ok"}>{silent ? "Silent" : "Running"}</Badge>
    ),
  },
  { title: "Lag", cell: ({ lagMs }) => formatDuration(lagMs) },
  { title: "Gaps", cell: ({ gaps }) => formatCount(gaps) },
  {
    title: "Last gap",
    cell: ({ lastGapAgeMs }) => lastGapAgeMs !== undefined && `${formatDuration(lastGapAgeMs)} ago`,
  },
];

export function Backups({ cluster: { backups } }: { cluster: Cluster }): VNode {
  const { ageMs, continuous = [] } = backups ?? {};
  return (
    <Card title="Backups">
      <p class="card-text muted">
        {ageMs === undefined
          ? "No backup of all keys has been reported."
          : `The last backup of all keys is ${formatDuration(ageMs)} old.`}
      </p>
      {continuous.length > 0 && (
        <Table label="Continuous backups" columns={COLUMNS} rows={continuous} />
      )}
    </Card>
  );
}
