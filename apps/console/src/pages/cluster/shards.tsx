import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Cluster, Shard } from "../../model/api.js";
import { formatCount, formatSize } from "../../model/quantities.js";
import { overview, shardRates } from "../../state/live.js";
import { isAdmin } from "../../state/session.js";
import { ActionDialog, action } from "../../ui/action-dialog.js";
import { DialogButton } from "../../ui/dialog.js";
import { Segmented, Select } from "../../ui/fields.js";
import { actionsColumn, Card, type Column, PageHeader, Table } from "../../ui/layout.js";
import { Badge, Loading, Meter } from "../../ui/status.js";
import { Moves } from "./moves.js";
import { lacksReplicas, ShardMap } from "./shard-map.js";
import { reasonOf, Splits } from "./splits.js";

const ORDERS = {
  Number: ({ shard }: Shard): number => shard,
  Busiest: ({ shard }: Shard): number => -(shardRates.value.get(shard) ?? 0),
  Largest: ({ liveBytes }: Shard): number => -liveBytes,
};
type Order = keyof typeof ORDERS;

export function ShardsPage(): VNode {
  const [order, setOrder] = useState<Order>("Number");
  const cluster = overview.value?.status.cluster;
  const sorter = (
    <Segmented
      label="Order"
      options={Object.keys(ORDERS) as Order[]}
      value={order}
      onChange={setOrder}
    />
  );
  return (
    <>
      <PageHeader
        title="Shards"
        note="Each shard is a Raft group that stores a part of the keys."
      />
      {cluster === undefined ? (
        <Loading />
      ) : (
        <>
          <ShardMap cluster={cluster} />
          <Moves cluster={cluster} />
          {cluster.autoSplit !== undefined && <Splits cluster={cluster} />}
          <Card title="All shards" note={sorter}>
            <Table
              label="Shards"
              columns={columnsOf(cluster)}
              idOf={ORDERS.Number}
              rows={cluster.shards.toSorted((a, b) => ORDERS[order](a) - ORDERS[order](b))}
            />
          </Card>
        </>
      )}
    </>
  );
}

function columnsOf(cluster: Cluster): Column<Shard>[] {
  const maxRate = Math.max(1, ...shardRates.value.values());
  const meter = (rate?: number) =>
    rate === undefined ? undefined : <Meter fraction={rate / maxRate}>{formatCount(rate)}</Meter>;
  return [
    {
      title: "Shard",
      cell: ({ shard, origin }) => (
        <strong title={origin && `Split from ${origin.parent}. ${reasonOf(origin)}.`}>
          {shard}
        </strong>
      ),
    },
    { title: "Status", cell: (shard) => statusOf(shard, cluster) },
    { title: "Leader", cell: ({ leader }) => leader },
    { title: "Log entries/s", cell: ({ shard }) => meter(shardRates.value.get(shard)) },
    { title: "Keys", kind: "number", cell: ({ keys }) => formatCount(keys) },
    { title: "Size", kind: "number", cell: ({ liveBytes }) => formatSize(liveBytes) },
    {
      title: "Largest lag",
      kind: "number",
      cell: ({ replicas }) => formatCount(Math.max(0, ...replicas.map(({ lag }) => lag))),
    },
    { title: "Term", kind: "number", cell: ({ term }) => term },
    actionsColumn(
      (shard) =>
        isAdmin.value &&
        shard.leader !== undefined &&
        successorsOf(shard).length > 0 && (
          <DialogButton class="quiet" opens={<Transfer shard={shard} />}>
            Transfer leader
          </DialogButton>
        ),
    ),
  ];
}

function statusOf(shard: Shard, { divergent, replicationFactor }: Cluster): VNode {
  if (shard.leader === undefined) return <Badge tone="problem">No leader</Badge>;
  if (divergent.some((one) => one.shard === shard.shard))
    return <Badge tone="problem">Divergent</Badge>;
  if (lacksReplicas(shard, replicationFactor))
    return <Badge tone="warning">Under-replicated</Badge>;
  if (shard.splitPhase === "splitting") return <Badge tone="info">Splitting</Badge>;
  if (shard.splitPhase === "trimming") return <Badge tone="info">Trimming</Badge>;
  return shard.move ? <Badge tone="info">Moving</Badge> : <Badge tone="ok">Healthy</Badge>;
}

function successorsOf({ replicas, leader }: Shard): string[] {
  return replicas
    .filter(({ voter, reachable, nodeId }) => voter && reachable && nodeId !== leader)
    .map(({ nodeId }) => nodeId);
}

function Transfer({ shard }: { shard: Shard }): VNode {
  const successors = successorsOf(shard);
  const [nodeId, setNodeId] = useState(successors[0] ?? "");
  return (
    <ActionDialog
      title={`Transfer the leadership of shard ${shard.shard}`}
      verb="Transfer"
      plan={() =>
        action(
          "transferLeader",
          { shard: shard.shard, nodeId },
          `${nodeId} now leads shard ${shard.shard}`,
        )
      }
    >
      <p>
        The current leader is {shard.leader}. Unless it is paused, the balancer may move the
        leadership again.
      </p>
      <Select label="New leader" options={successors} value={nodeId} onChange={setNodeId} />
    </ActionDialog>
  );
}
