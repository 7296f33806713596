import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import type { DeadLetterRow, OfOwner, ResponseOf } from "../../model/api.js";
import { counted, formatCount } from "../../model/quantities.js";
import { QUEUE_COMMANDS } from "../../model/stored-cli.js";
import { call } from "../../state/http.js";
import { type Action, ActionDialog, RemoveButton } from "../../ui/action-dialog.js";
import { DialogButton } from "../../ui/dialog.js";
import type { Column } from "../../ui/layout.js";
import { Snippet } from "../../ui/snippet.js";
import { Badge, Notice } from "../../ui/status.js";
import { Contents, JobKey, JobView, Moment, QueueList } from "./queue-list.js";

const GONE = "The dead letter was already gone";

const COLUMNS: readonly Column<DeadLetterRow>[] = [
  {
    title: "ID and key",
    cell: ({ id, key, isOutdated }) => (
      <>
        <code>{id}</code>
        <div class="row">
          <JobKey text={key} />
          {isOutdated && <Badge tone="warning">Outdated</Badge>}
        </div>
      </>
    ),
  },
  { title: "Failed", cell: ({ failedAtMs }) => <Moment atMs={failedAtMs} /> },
  { title: "Attempts", kind: "number", cell: ({ attempts }) => attempts },
  { title: "Error", cell: ({ error }) => <span class="cell">{error}</span> },
  {
    title: "Job",
    cell: (letter) => (
      <Contents job={letter} title={`Dead letter ${letter.id}`}>
        <Snippet label="Error" text={letter.error} />
      </Contents>
    ),
  },
];

export function DeadLetters({ queue }: { queue: OfOwner }): VNode {
  return (
    <QueueList<DeadLetterRow>
      queue={queue}
      title="Dead letters"
      load={(cursor, signal) => call("listDeadLetters", { ...queue, cursor }, signal)}
      columns={COLUMNS}
      idOf={({ id }) => id}
      actions={(letter) => <Actions queue={queue} letter={letter} />}
      listActions={<DialogButton opens={<RetryAll queue={queue} />}>Retry all</DialogButton>}
    >
      A job appears here when its last attempt has failed.
    </QueueList>
  );
}

function Actions({ queue, letter }: { queue: OfOwner; letter: DeadLetterRow }): VNode {
  const { id, isOutdated: force } = letter;
  const retry: Action = {
    commands: QUEUE_COMMANDS.retry(queue, id, force),
    run: async () =>
      (await call("retryDeadLetter", { ...queue, id, force })).isDone
        ? "The job is due again"
        : GONE,
  };
  const discard: Action = {
    commands: QUEUE_COMMANDS.discard(queue, id),
    run: async () =>
      (await call("discardDeadLetter", { ...queue, id })).isDone
        ? "Discarded the dead letter"
        : GONE,
  };
  const retryDialog = (
    <ActionDialog
      title={`Retry dead letter ${id}`}
      verb={force ? "Retry anyway" : "Retry"}
      isDestructive={force}
      plan={() => retry}
    >
      {force && (
        <Notice tone="warning" title="This dead letter is outdated.">
          Its key has been used again or cancelled, so a retry can undo newer work.
        </Notice>
      )}
      <p>The job becomes due now, with all its attempts.</p>
      <JobView job={letter} />
    </ActionDialog>
  );
  return (
    <>
      <DialogButton class="quiet" opens={retryDialog}>
        Retry
      </DialogButton>
      <RemoveButton title={`Discard dead letter ${id}`} verb="Discard" plan={() => discard}>
        <p>This deletes the job and its error, and cannot be undone.</p>
        <JobView job={letter} />
      </RemoveButton>
    </>
  );
}

function RetryAll({ queue }: { queue: OfOwner }): VNode {
  const retried = useSignal(0);
  const run: Action["run"] = async (closed) => {
    let cursor: string | undefined;
    let outdated = 0;
    do {
      const batch: ResponseOf<"retryDeadLetters"> = await call("retryDeadLetters", {
        ...queue,
        cursor,
      });
      retried.value += batch.retried;
      outdated += batch.outdated;
      cursor = batch.cursor;
    } while (cursor !== undefined && !closed.aborted);
    const verb = cursor === undefined ? "Retried" : "Stopped after retrying";
    const rest = outdated === 0 ? "" : `, and left ${formatCount(outdated)} outdated`;
    return `${verb} ${counted(retried.value, "dead letter")}${rest}`;
  };
  return (
    <ActionDialog
      title={`Retry all dead letters of ${queue.name}`}
      verb="Retry all"
      plan={() => ({ commands: QUEUE_COMMANDS.retryAll(queue), run })}
    >
      <p>Every dead letter that is not outdated becomes due now, with all its attempts.</p>
      {retried.value > 0 && (
        <Notice tone="info" title="Closing this dialog stops the retries.">
          {counted(retried.value, "dead letter")} retried so far.
        </Notice>
      )}
    </ActionDialog>
  );
}
