import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { SlowCall } from "../../model/api.js";
import { formatDate, formatLatency, formatTime } from "../../model/quantities.js";
import { overview } from "../../state/live.js";
import { Segmented } from "../../ui/fields.js";
import { Card, type Column, PageHeader, Table } from "../../ui/layout.js";
import { Badge, Empty, Loading } from "../../ui/status.js";

const PHASES = [
  ["Routing", "routingMs"],
  ["Peer", "peerMs"],
  ["Raft", "raftMs"],
  ["Log write", "logWriteMs"],
  ["Store", "storeMs"],
  ["Wait", "waitMs"],
] as const;

const COLUMNS: readonly Column<SlowCall>[] = [
  {
    title: "Time",
    cell: ({ atMs }) => (Date.now() - atMs < 43_200_000 ? formatTime(atMs) : formatDate(atMs)),
  },
  {
    title: "Call",
    cell: ({ method, code, collection, traceId }) => (
      <>
        <strong>{method}</strong> {code !== "OK" && <Badge tone="problem">{code}</Badge>}
        {collection && <p class="muted small">Collection {collection}</p>}
        {traceId && <p class="muted small">Trace {traceId}</p>}
      </>
    ),
  },
  { title: "Node", cell: ({ nodeId }) => nodeId },
  { title: "Keyspace", cell: ({ keyspace }) => keyspace },
  { title: "Shard", cell: ({ shard }) => shard },
  { title: "Caller", cell: ({ user, client }) => user ?? client },
  {
    title: "Total",
    kind: "number",
    cell: ({ totalMs }) => <strong>{formatLatency(totalMs)}</strong>,
  },
  ...PHASES.map(
    ([title, field]): Column<SlowCall> => ({
      title,
      kind: "number",
      cell: (call) => (call[field] ? formatLatency(call[field]) : undefined),
    }),
  ),
];

export function SlowCalls({ calls }: { calls: readonly SlowCall[] }): VNode {
  if (calls.length > 0) return <Table label="Slow calls" columns={COLUMNS} rows={calls} />;
  return (
    <Empty icon="clock" title="No slow calls">
      Calls appear here when they exceed <code>--slow-call-threshold</code>.
    </Empty>
  );
}

export function SlowCallsPage(): VNode {
  const [order, setOrder] = useState("Newest");
  const calls = overview.value?.slowCalls;
  return (
    <>
      <PageHeader
        title="Slow calls"
        note="The latest calls above the threshold. Phases overlap and add up across shards, so they can exceed the total."
      />
      <Card
        title="Calls"
        note={
          <Segmented
            label="Order"
            options={["Newest", "Slowest"]}
            value={order}
            onChange={setOrder}
          />
        }
      >
        {calls ? (
          <SlowCalls
            calls={order === "Newest" ? calls : calls.toSorted((a, b) => b.totalMs - a.totalMs)}
          />
        ) : (
          <Loading />
        )}
      </Card>
    </>
  );
}
