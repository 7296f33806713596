import type { VNode } from "preact";
import type { Cluster, Sample } from "../../model/api.js";
import {
  counted,
  formatCount,
  formatDuration,
  formatLatency,
  formatShort,
  formatSize,
} from "../../model/quantities.js";
import { overview } from "../../state/live.js";
import { isAdmin } from "../../state/session.js";
import { Chart, type Series } from "../../ui/chart.js";
import { Card, Fact, PageHeader } from "../../ui/layout.js";
import { Loading, Notice } from "../../ui/status.js";
import { Backups } from "./backups.js";
import { Health } from "./health.js";
import { Moves } from "./moves.js";
import { Nodes } from "./nodes.js";
import { lacksReplicas, ShardMap } from "./shard-map.js";
import { SlowCalls } from "./slow-calls.js";
import { Transactions } from "./transactions.js";

const READS = "#5b78f6";
const WRITES = "#d9822b";
const latency =
  (field: keyof Sample) =>
  (sample: Sample): number | null =>
    sample[field] || null;

const THROUGHPUT: readonly Series[] = [
  { label: "Reads", color: READS, read: (sample) => sample.readsPerSecond },
  { label: "Writes", color: WRITES, read: (sample) => sample.writesPerSecond },
];
const LATENCY: readonly Series[] = [
  { label: "Read p50", color: READS, read: latency("readP50Ms") },
  { label: "Read p99", color: READS, read: latency("readP99Ms"), isDashed: true },
  { label: "Write p50", color: WRITES, read: latency("writeP50Ms") },
  { label: "Write p99", color: WRITES, read: latency("writeP99Ms"), isDashed: true },
];

export function OverviewPage(): VNode {
  if (overview.value === undefined)
    return (
      <>
        <PageHeader title="Overview" />
        <Loading />
      </>
    );
  const { status, findings, causes, samples, slowCalls, nodes } = overview.value;
  const { cluster, nodeId } = status;
  return (
    <>
      <PageHeader
        title="Overview"
        note={
          cluster
            ? `Cluster ${cluster.clusterId.slice(0, 8)}, as seen by ${nodeId}`
            : `${nodeId} has not joined a cluster yet.`
        }
      />
      {cluster?.standby && <Standby standby={cluster.standby} />}
      <Health findings={findings} causes={causes} />
      {cluster && <Totals cluster={cluster} />}
      <div class="columns">
        <Card title="Throughput" note="Calls per second, all nodes">
          <Chart series={THROUGHPUT} samples={samples} format={formatShort} />
        </Card>
        <Card title="Latency" note="Slowest node">
          <Chart series={LATENCY} samples={samples} format={formatLatency} />
        </Card>
      </div>
      {cluster && (
        <>
          <Transactions cluster={cluster} samples={samples} />
          <Nodes cluster={cluster} reports={nodes} />
          <ShardMap cluster={cluster} />
          <Moves cluster={cluster} />
          <Backups cluster={cluster} />
        </>
      )}
      {isAdmin.value && slowCalls.length > 0 && (
        <Card title="Latest slow calls" note={<a href="#/slow-calls">Show all</a>}>
          <SlowCalls calls={slowCalls.slice(0, 5)} />
        </Card>
      )}
    </>
  );
}

function Standby({ standby }: { standby: NonNullable<Cluster["standby"]> }): VNode {
  const { moment, lagMs = 0 } = standby;
  return (
    <Notice tone="info" title="This cluster is a standby, and refuses writes.">
      {moment === undefined
        ? "It has no complete copy of its primary yet."
        : `It has its primary's data as of ${moment}. Its lag, including any quorum keyspaces, is ${formatDuration(lagMs)}.`}
    </Notice>
  );
}

function Totals({ cluster: { nodes, shards, replicationFactor } }: { cluster: Cluster }): VNode {
  const down = nodes.filter(({ reachable }) => !reachable).map(({ nodeId }) => nodeId);
  const led = shards.filter(({ leader }) => leader !== undefined).length;
  const incomplete = shards.filter((shard) => lacksReplicas(shard, replicationFactor)).length;
  const sum = (field: "keys" | "liveBytes"): number =>
    shards.reduce((total, shard) => total + shard[field], 0);
  return (
    <dl class="totals">
      <Fact title="Nodes up" note={down.length > 0 ? `Down: ${down.join(", ")}` : "All respond"}>
        <b class={down.length > 0 ? "problem" : ""}>{nodes.length - down.length}</b> of{" "}
        {nodes.length}
      </Fact>
      <Fact
        title="Shards with a leader"
        note={
          incomplete > 0
            ? `${incomplete} under-replicated`
            : `${counted(replicationFactor, "replica")} each`
        }
      >
        <b class={led < shards.length ? "problem" : ""}>{led}</b> of {shards.length}
      </Fact>
      <Fact title="Keys" note="In Raft keyspaces">
        <b>{formatCount(sum("keys"))}</b>
      </Fact>
      <Fact title="Live data" note="Before replication">
        <b>{formatSize(sum("liveBytes"))}</b>
      </Fact>
    </dl>
  );
}
