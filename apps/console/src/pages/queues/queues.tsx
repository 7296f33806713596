import type { VNode } from "preact";
import type { OfOwner } from "../../model/api.js";
import { linkToOwner } from "../../model/owner-links.js";
import { counted, formatCount, formatDuration } from "../../model/quantities.js";
import { pageQuery } from "../../state/browser.js";
import { call } from "../../state/http.js";
import { CountButton } from "../../ui/count-button.js";
import { Segmented } from "../../ui/fields.js";
import { PageHeader } from "../../ui/layout.js";
import { currentOwner, OwnerNote, Owners } from "../owners.js";
import { DeadLetters } from "./dead-letters.js";
import { Jobs } from "./jobs.js";
import { Schedules } from "./schedules.js";

const VIEWS = [
  { id: "", title: "Jobs", View: Jobs },
  { id: "schedules", title: "Schedules", View: Schedules },
  { id: "dead", title: "Dead letters", View: DeadLetters },
] as const;

export function QueuesPage(): VNode {
  const queue = currentOwner();
  if (queue.name === "") return <Owners kind="queue" keyspace={queue.keyspace} />;
  return <Queue key={`${queue.keyspace} ${queue.name}`} queue={queue} />;
}

function Queue({ queue }: { queue: OfOwner }): VNode {
  const shown = VIEWS.find(({ id }) => id === pageQuery.value.get("view")) ?? VIEWS[0];
  const choose = (chosen: string): void => {
    const view = VIEWS.find(({ title }) => title === chosen)?.id;
    location.hash = linkToOwner("queue", queue, { view });
  };
  return (
    <>
      <PageHeader title={queue.name} note={<OwnerNote kind="queue" keyspace={queue.keyspace} />}>
        <Segmented
          label="View"
          options={VIEWS.map(({ title }) => title)}
          value={shown.title}
          onChange={choose}
        />
      </PageHeader>
      <div class="row">
        <CountButton count={() => describe(queue)} />
      </div>
      <shown.View queue={queue} />
    </>
  );
}

async function describe(queue: OfOwner): Promise<string> {
  const { due, delayedOrRunning, dead, oldestWaitMs } = await call("countJobs", queue);
  return [
    `${formatCount(due)} due${due > 0 ? ` for up to ${formatDuration(oldestWaitMs)}` : ""}`,
    `${formatCount(delayedOrRunning)} delayed or running`,
    counted(dead, "dead letter"),
  ].join(" · ");
}
