import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import type { JobRow, JobState, OfOwner } from "../../model/api.js";
import { linkToOwner } from "../../model/owner-links.js";
import { QUEUE_COMMANDS } from "../../model/stored-cli.js";
import { pageQuery } from "../../state/browser.js";
import { call } from "../../state/http.js";
import { type Action, ActionDialog } from "../../ui/action-dialog.js";
import { DialogButton } from "../../ui/dialog.js";
import { Select, TextField } from "../../ui/fields.js";
import { Icon } from "../../ui/icon.js";
import type { Column } from "../../ui/layout.js";
import { Badge, type Tone } from "../../ui/status.js";
import { Contents, JobKey, JobView, Moment, QueueList } from "./queue-list.js";

const STATES: Readonly<Record<JobState, string>> = {
  due: "Due",
  delayed: "Delayed",
  retrying: "Retrying",
  blocked: "Blocked",
  running: "Running",
};
const TONES: Partial<Record<JobState, Tone>> = { due: "info", retrying: "warning", running: "ok" };

const COLUMNS: readonly Column<JobRow>[] = [
  { title: "ID", cell: ({ id }) => <code>{id}</code> },
  { title: "Key", cell: ({ key }) => <JobKey text={key} /> },
  {
    title: "State",
    cell: ({ state }) => <Badge tone={TONES[state]}>{STATES[state]}</Badge>,
  },
  {
    title: "Due",
    // The time of a running job is the end of its lease.
    cell: ({ state, dueAtMs }) =>
      state === "running" || state === "blocked" ? undefined : <Moment atMs={dueAtMs} />,
  },
  { title: "Attempts", kind: "number", cell: ({ attempts }) => attempts },
  { title: "Job", cell: (job) => <Contents job={job} title={`Job ${job.id}`} /> },
];

export function Jobs({ queue }: { queue: OfOwner }): VNode {
  const key = pageQuery.value.get("key") ?? undefined;
  const chosen = pageQuery.value.get("state") ?? "";
  const state = Object.hasOwn(STATES, chosen) ? (chosen as JobState) : undefined;
  const typed = useSignal("");
  useLayoutEffect(() => void (typed.value = key ?? ""), [key]);
  const find = (event: Event): void => {
    event.preventDefault();
    location.hash = linkToOwner("queue", queue, { key: typed.value });
  };
  return (
    <>
      <form class="filters" role="search" onSubmit={find}>
        <Select
          label="State"
          names={{ "": "Any", ...STATES }}
          value={state ?? ""}
          onChange={(one) => (location.hash = linkToOwner("queue", queue, { state: one }))}
        />
        <TextField label="Key" value={typed} placeholder="Any" />
        <button type="submit">
          <Icon name="search" />
          Find
        </button>
      </form>
      <QueueList<JobRow>
        key={JSON.stringify([key, state])}
        queue={queue}
        title="Jobs"
        load={(cursor, signal) => call("listJobs", { ...queue, cursor, key, state }, signal)}
        columns={COLUMNS}
        idOf={({ id }) => id}
        actions={(job) =>
          job.state === "running" && job.key === undefined ? undefined : (
            <DialogButton class="quiet problem" opens={<CancelJob queue={queue} job={job} />}>
              Cancel
            </DialogButton>
          )
        }
      >
        A job is listed until it succeeds or becomes a dead letter.
      </QueueList>
    </>
  );
}

function CancelJob({ queue, job }: { queue: OfOwner; job: JobRow }): VNode {
  const { id, key, state, dueAtMs } = job;
  const isRunning = state === "running" && key !== undefined;
  const plan = (): Action => {
    if (isRunning) {
      const run = async (): Promise<string> => {
        const { isDone } = await call("cancelJob", { ...queue, key, id });
        if (!isDone) throw new Error("The job was not cancelled, because it has ended.");
        return "The job gets no further attempt";
      };
      return { commands: QUEUE_COMMANDS.cancelJob(queue, key, id), run };
    }
    const run = async (): Promise<string> => {
      const { isDone } = await call("removeJob", { ...queue, id, dueAtMs });
      if (!isDone) throw new Error("The job was not cancelled, because it has started or is gone.");
      return "Cancelled the job";
    };
    return { commands: QUEUE_COMMANDS.remove(queue, id), run };
  };
  return (
    <ActionDialog title={`Cancel job ${id}`} verb="Cancel the job" isDestructive plan={plan}>
      <p>
        {isRunning
          ? "The running attempt continues, but is not retried. A job that waits with the same key starts after it."
          : "This deletes the job, and cannot be undone."}
      </p>
      <JobView job={job} />
    </ActionDialog>
  );
}
