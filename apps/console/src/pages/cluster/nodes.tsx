import type { VNode } from "preact";
import type { Cluster, ClusterNode, Overview } from "../../model/api.js";
import { formatCount, formatDuration, formatSize } from "../../model/quantities.js";
import { Card, type Column, Table } from "../../ui/layout.js";
import { Badge, Meter } from "../../ui/status.js";

type Row = ClusterNode & { readonly report: Overview["nodes"][number] | undefined };

/** A number that is shown only while the node is reachable. */
function whileUp(title: string, cell: Column<Row>["cell"]): Column<Row> {
  return { title, kind: "number", cell: (row) => (row.reachable ? cell(row) : undefined) };
}

const COLUMNS: readonly Column<Row>[] = [
  {
    title: "Node",
    cell: ({ nodeId, zone }) => (
      <>
        <strong>{nodeId}</strong> {zone && <Badge>{zone}</Badge>}
      </>
    ),
  },
  { title: "Status", cell: statusOf },
  { title: "Address", cell: ({ grpcAddr }) => <code>{grpcAddr}</code> },
  {
    title: "CPU",
    cell: ({ cpuPercent, reachable }) =>
      !reachable || cpuPercent === undefined ? undefined : (
        <Meter fraction={cpuPercent / 100}>{formatCount(cpuPercent)}%</Meter>
      ),
  },
  whileUp("Leaders", ({ leads }) => leads),
  whileUp("Replicas", ({ replicas }) => replicas),
  whileUp("Memory", ({ report }) => report?.activity && formatSize(report.activity.residentBytes)),
  {
    title: "Disk free",
    kind: "number",
    cell: ({ report }) => report?.store && formatSize(report.store.diskFreeBytes),
  },
  whileUp("Uptime", ({ report }) => report && formatDuration(report.uptimeMs)),
  { title: "Version", kind: "number", cell: ({ version, report }) => version || report?.version },
];

function statusOf({ reachable, state, troubles, lastSeenAgoMs, report }: Row): VNode {
  if (!reachable) {
    const ageMs = report?.ageMs ?? lastSeenAgoMs;
    return (
      <>
        <Badge tone="problem">Down</Badge>{" "}
        {ageMs !== undefined && <small>seen {formatDuration(ageMs)} ago</small>}
      </>
    );
  }
  if (troubles.length > 0) return <Badge tone="warning">Impaired</Badge>;
  return state === "draining" ? <Badge tone="info">Draining</Badge> : <Badge tone="ok">Up</Badge>;
}

export function Nodes({
  cluster,
  reports,
}: {
  cluster: Cluster;
  reports: Overview["nodes"];
}): VNode {
  const rows = cluster.nodes.map((node) => ({
    ...node,
    report: reports.find(({ nodeId }) => nodeId === node.nodeId),
  }));
  return (
    <Card title="Nodes" note={`Meta leader: ${cluster.metaLeader ?? "none"}`}>
      <Table label="Nodes" columns={COLUMNS} rows={rows} />
    </Card>
  );
}
