/** The balancer and the replicas that it is moving. */
import { formatBlockedWork, formatProgress } from "@titan/platform/status-sentences";
import type { VNode } from "preact";
import type { Cluster, Shard } from "../../model/api.js";
import { formatCount, formatSize } from "../../model/quantities.js";
import { isAdmin } from "../../state/session.js";
import { ActionDialog, action } from "../../ui/action-dialog.js";
import { DialogButton } from "../../ui/dialog.js";
import { Card, type Column, Table } from "../../ui/layout.js";
import { Badge } from "../../ui/status.js";
import { withCode } from "./health.js";

const COLUMNS: readonly Column<Shard>[] = [
  { title: "Shard", cell: ({ shard }) => <strong>{shard}</strong> },
  { title: "From", cell: ({ move }) => move?.from },
  { title: "To", cell: ({ move }) => move?.to },
  { title: "Progress", cell: progressOf },
  { title: "Size", kind: "number", cell: ({ liveBytes }) => formatSize(liveBytes) },
];

function progressOf({ move, replicas }: Shard): string {
  const target = replicas.find(({ nodeId }) => nodeId === move?.to);
  if (move?.to === undefined || target?.voter) return "Finishing";
  return target ? `Copying (lag: ${formatCount(target.lag)})` : "Starting";
}

export function Moves({ cluster: { shards, balancer } }: { cluster: Cluster }): VNode {
  const moving = shards.filter(({ move }) => move !== undefined);
  const activity = formatProgress(balancer);
  const verb = balancer.paused ? "Resume" : "Pause";
  const dialog = (
    <ActionDialog
      title={`${verb} the balancer`}
      verb={verb}
      plan={() => action("setBalancer", { paused: !balancer.paused }, `${verb}d the balancer`)}
    >
      <p>
        A paused balancer completes the moves in progress, but starts no new ones and does not
        replace missing replicas.
      </p>
    </ActionDialog>
  );
  const note = (
    <>
      {balancer.paused && <Badge tone="warning">Paused</Badge>}
      {isAdmin.value && (
        <DialogButton class="quiet" opens={dialog}>
          {verb} balancer
        </DialogButton>
      )}
    </>
  );
  return (
    <Card title="Moves" note={note}>
      <p class="card-text muted">
        {moving.length === 0 && "No replica is being moved. "}
        {!balancer.paused && activity && `Balancer: ${activity}.`}
      </p>
      {balancer.blocked.map((work) => (
        <p class="card-text">
          <Badge tone="warning">Waiting</Badge> {withCode(formatBlockedWork(work))}
        </p>
      ))}
      {moving.length > 0 && <Table label="Moves" columns={COLUMNS} rows={moving} />}
    </Card>
  );
}
