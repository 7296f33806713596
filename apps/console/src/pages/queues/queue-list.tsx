/** What the lists of jobs, schedules and dead letters share. */
import type { ComponentChildren, VNode } from "preact";
import type { JobText, OfOwner, Page } from "../../model/api.js";
import { fromText } from "../../model/bytes.js";
import { formatDate, formatDuration } from "../../model/quantities.js";
import { elapsedSince } from "../../state/browser.js";
import { overview } from "../../state/live.js";
import { useQuery } from "../../state/query.js";
import { may } from "../../state/session.js";
import { closeDialog, Dialog, DialogButton } from "../../ui/dialog.js";
import { JsonView } from "../../ui/json-view.js";
import { actionsColumn, type Column, Table } from "../../ui/layout.js";
import { Pager, usePaging } from "../../ui/pager.js";
import { Empty, Loaded } from "../../ui/status.js";
import { SearchFurther } from "./search-further.js";

const MAX_CELL_LENGTH = 200;

interface ListProps<Row> {
  queue: OfOwner;
  title: string;
  load: (cursor: string | undefined, signal: AbortSignal) => Promise<Page<Row>>;
  columns: readonly Column<Row>[];
  idOf: (row: Row) => string;
  /** The buttons of a row, and those of the whole list. They need the write permission. */
  actions: (row: Row) => ComponentChildren;
  listActions?: ComponentChildren;
  /** Explains an empty list. */
  children: ComponentChildren;
}

export function QueueList<Row>(props: ListProps<Row>): VNode {
  const { queue, title, load, idOf, actions, listActions, children } = props;
  const paging = usePaging();
  // A job becomes due without any write, so the page is read again with each overview.
  const query = useQuery(
    (signal) => load(paging.cursor, signal),
    [paging.cursor],
    () => overview.value,
  );
  const isWritable = mayWrite(queue);
  const columns = isWritable ? [...props.columns, actionsColumn(actions)] : props.columns;
  return (
    <section class="card" aria-label={title}>
      <Loaded query={query}>
        {({ rows, cursor, searchedToMs }) => (
          <>
            {rows.length > 0 && <Table label={title} columns={columns} rows={rows} idOf={idOf} />}
            {rows.length === 0 && searchedToMs === undefined && (
              <Empty
                icon="queue"
                title={`No ${paging.trail.length > 0 ? "more " : ""}${title.toLowerCase()}`}
              >
                {children}
              </Empty>
            )}
            {searchedToMs !== undefined && (
              <SearchFurther
                key={paging.cursor}
                page={{ rows, cursor, searchedToMs }}
                load={load}
                paging={paging}
              />
            )}
          </>
        )}
      </Loaded>
      <Pager paging={paging} next={query.data.value?.cursor}>
        {isWritable && (query.data.value?.rows.length ?? 0) > 0 && listActions}
      </Pager>
    </section>
  );
}

/** docs/formats/queue.md defines the prefix of a queue's keys. */
function mayWrite({ keyspace, name }: OfOwner): boolean {
  const tag = name.startsWith("{") ? "" : `{${name}}`;
  return may("write", keyspace, fromText(`${name}~queue${tag}#`));
}

export function JobKey({ text }: { text: string | undefined }): VNode | null {
  if (text === undefined) return null;
  return (
    <span class="cell short" title={text}>
      {text}
    </span>
  );
}

export function Moment({ atMs }: { atMs: number }): VNode {
  const agoMs = elapsedSince(atMs);
  return (
    <time dateTime={new Date(atMs).toISOString()}>
      {agoMs < 0 ? `in ${formatDuration(-agoMs)}` : `${formatDuration(agoMs)} ago`}
      <small class="block">{formatDate(atMs)}</small>
    </time>
  );
}

/** The beginning of a job, which opens the rest. */
export function Contents({ job, title, children }: ContentsProps): VNode {
  const details = (
    <Dialog title={title} isWide>
      <div class="dialog-body">
        {children}
        <JobView job={job} />
      </div>
      <footer>
        <button type="button" onClick={closeDialog}>
          Close
        </button>
      </footer>
    </Dialog>
  );
  return (
    <DialogButton class="link" opens={details}>
      <code class="cell">{job.json.slice(0, MAX_CELL_LENGTH) || "Empty"}</code>
    </DialogButton>
  );
}

interface ContentsProps {
  job: JobText;
  title: string;
  children?: ComponentChildren;
}

export function JobView({ job }: { job: JobText }): VNode {
  return (
    <>
      <JsonView label="Job" json={job.json} />
      {job.isCut && (
        <small>
          This is only the beginning. <code>titan queue</code> prints all of it.
        </small>
      )}
    </>
  );
}
