/** The growth of the shard count, and the splits so far with their reasons. */
import type { VNode } from "preact";
import type { Cluster, Shard } from "../../model/api.js";
import { Card, type Column, Table } from "../../ui/layout.js";
import { Badge } from "../../ui/status.js";

const REASONS: Readonly<Record<string, string>> = {
  requested: "Requested by an operator",
  size: "Most shards held too much data",
  keys: "Most shards held too many keys",
  nodes: "Too few shards for the nodes",
  load: "A leader was saturated",
};
const MAX_ROWS = 16;

const COLUMNS: readonly Column<Shard>[] = [
  { title: "New shard", cell: ({ shard }) => <strong>{shard}</strong> },
  { title: "Split from", cell: ({ origin }) => origin?.parent },
  { title: "Reason", cell: ({ origin }) => origin && reasonOf(origin) },
];

export function reasonOf({ reason }: { readonly reason: string }): string {
  return REASONS[reason] ?? reason;
}

export function Splits({ cluster: { shards, growth, autoSplit } }: { cluster: Cluster }): VNode {
  const children = shards.filter(({ origin }) => origin !== undefined);
  const note = <Badge tone="info">{autoSplit ? "Automatic" : "Manual"}</Badge>;
  return (
    <Card title="Splits" note={note}>
      <p class="card-text muted">
        {growth
          ? `Growing from ${shards.length} to ${growth.target} shards. ${reasonOf(growth)}.`
          : "The number of shards is not changing."}
        {children.length > MAX_ROWS && ` These are the latest of ${children.length} splits.`}
      </p>
      {children.length > 0 && (
        <Table label="Splits" columns={COLUMNS} rows={children.slice(-MAX_ROWS).reverse()} />
      )}
    </Card>
  );
}
