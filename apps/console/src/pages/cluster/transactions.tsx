/** Commits, conflicts and blocked transactions. Hidden until the cluster has had any. */
import type { VNode } from "preact";
import type { Cluster, Sample } from "../../model/api.js";
import { counted, formatCount, formatDuration, formatShort } from "../../model/quantities.js";
import { Chart, type Series } from "../../ui/chart.js";
import { Card, type Column, Table } from "../../ui/layout.js";
import { Badge } from "../../ui/status.js";

type Report = NonNullable<Cluster["nodes"][number]["transactions"]>;
type Blocked = Report["blocked"][number] & { readonly hasMajority: boolean };

const RATES: readonly Series[] = [
  { label: "Commits", color: "#5b78f6", read: (sample) => sample.commitsPerSecond },
  { label: "Conflicts", color: "#d9822b", read: (sample) => sample.conflictsPerSecond },
];
const COLUMNS: readonly Column<Blocked>[] = [
  { title: "Shard", cell: ({ shard }) => <strong>{shard}</strong> },
  {
    title: "Waiting for",
    cell: ({ decidingShard, hasMajority }) => (
      <span>
        Shard {decidingShard} {!hasMajority && <Badge tone="problem">No majority</Badge>}
      </span>
    ),
  },
  { title: "Transactions", kind: "number", cell: ({ count }) => formatCount(count) },
  { title: "Oldest", kind: "number", cell: ({ oldestMs }) => formatDuration(oldestMs) },
];

export function Transactions({
  cluster,
  samples,
}: {
  cluster: Cluster;
  samples: readonly Sample[];
}): VNode | null {
  const reports = cluster.nodes.flatMap(({ transactions }) => transactions ?? []);
  const sum = (field: Exclude<keyof Report, "blocked">): number =>
    reports.reduce((total, report) => total + report[field], 0);
  if (sum("committed") + sum("conflicts") + sum("failed") + sum("prepared") === 0) return null;
  const blocked = reports
    .flatMap((report) => report.blocked)
    .map((one) => ({ ...one, hasMajority: hasMajority(cluster, one.decidingShard) }))
    .sort((a, b) => a.shard - b.shard);
  return (
    <div class="columns">
      <Card title="Transactions" note="Per second, all nodes">
        <Chart series={RATES} samples={samples} format={formatShort} />
      </Card>
      <Card
        title="Blocked transactions"
        note={`${counted(sum("waitingCalls"), "call")} waiting for a lock`}
      >
        {blocked.length > 0 ? (
          <Table label="Blocked transactions" columns={COLUMNS} rows={blocked} />
        ) : (
          <p class="card-text muted">No leader reports a lock older than five seconds.</p>
        )}
      </Card>
    </div>
  );
}

function hasMajority({ shards }: Cluster, shard: number): boolean {
  const voters = shards[shard]?.replicas.filter(({ voter }) => voter) ?? [];
  return 2 * voters.filter(({ reachable }) => reachable).length > voters.length;
}
