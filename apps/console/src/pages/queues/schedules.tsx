import type { VNode } from "preact";
import type { OfOwner, ScheduleRow } from "../../model/api.js";
import { QUEUE_COMMANDS } from "../../model/stored-cli.js";
import { call } from "../../state/http.js";
import { ActionDialog } from "../../ui/action-dialog.js";
import { DialogButton } from "../../ui/dialog.js";
import type { Column } from "../../ui/layout.js";
import { Contents, Moment, QueueList } from "./queue-list.js";

const COLUMNS: readonly Column<ScheduleRow>[] = [
  { title: "Key", cell: ({ key }) => <strong class="cell">{key}</strong> },
  { title: "Cron", cell: ({ cron }) => <code>{cron}</code> },
  { title: "Time zone", cell: ({ timeZone }) => timeZone },
  { title: "Next", cell: ({ nextAtMs }) => <Moment atMs={nextAtMs} /> },
  { title: "Job", cell: (row) => <Contents job={row} title={`Schedule ${row.key}`} /> },
];

export function Schedules({ queue }: { queue: OfOwner }): VNode {
  return (
    <QueueList<ScheduleRow>
      queue={queue}
      title="Schedules"
      load={(cursor, signal) => call("listSchedules", { ...queue, cursor }, signal)}
      columns={COLUMNS}
      idOf={({ key }) => key}
      actions={(row) => (
        <DialogButton class="quiet problem" opens={<CancelSchedule queue={queue} schedule={row} />}>
          Cancel
        </DialogButton>
      )}
    >
      A program adds one with <code>schedule()</code>.
    </QueueList>
  );
}

function CancelSchedule({ queue, schedule }: { queue: OfOwner; schedule: ScheduleRow }): VNode {
  const { key } = schedule;
  const run = async (): Promise<string> => {
    const { isDone } = await call("cancelSchedule", { ...queue, key });
    return isDone ? "Cancelled the schedule" : "The schedule was already gone";
  };
  return (
    <ActionDialog
      title={`Cancel schedule ${key}`}
      verb="Cancel the schedule"
      isDestructive
      plan={() => ({ commands: QUEUE_COMMANDS.cancelSchedule(queue, key), run })}
    >
      <p>
        Jobs that it has already added remain. A program that calls <code>schedule()</code> at its
        start adds it again.
      </p>
    </ActionDialog>
  );
}
