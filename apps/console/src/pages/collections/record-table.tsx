import type { VNode } from "preact";
import type { CollectionInfo, RecordRow, ResponseOf } from "../../model/api.js";
import { isJson } from "../../model/json.js";
import { counted } from "../../model/quantities.js";
import { keyJson, keyText } from "../../model/record-key.js";
import { call } from "../../state/http.js";
import { changeCount, gapCount } from "../../state/live.js";
import { useQuery } from "../../state/query.js";
import { CountButton } from "../../ui/count-button.js";
import { type Column, Table } from "../../ui/layout.js";
import { Pager, usePaging } from "../../ui/pager.js";
import { Empty, Loaded, Notice } from "../../ui/status.js";
import { linkTo, type Place } from "./place.js";

const MAX_COLUMNS = 30;

export function RecordTable({ place, info }: { place: Place; info: CollectionInfo }): VNode {
  const { owner, filter, reverse } = place;
  const paging = usePaging();
  const { cursor } = paging;
  const query = useQuery(
    (signal) => call("listRecords", { ...owner, filter, reverse, cursor }, signal),
    [cursor],
    () => `${changeCount.value} ${gapCount.value}`,
  );
  const count = async (): Promise<string> =>
    counted((await call("countRecords", { ...owner, filter })).count, "record");
  return (
    <section class="card" aria-label="Record list">
      <Loaded query={query}>
        {({ rows, unreadable }) => (
          <>
            <Unreadable place={place} records={unreadable} />
            {rows.length === 0 ? (
              <Empty icon="search" title="No records">
                Values are matched as they are stored. Put a string in quotes if it looks like a
                number.
              </Empty>
            ) : (
              <Table label="Records" columns={columnsOf(rows, place, info)} rows={rows} />
            )}
          </>
        )}
      </Loaded>
      <Pager paging={paging} next={query.data.value?.cursor}>
        <CountButton count={count} />
      </Pager>
    </section>
  );
}

/** The primary key, and then the fields that this page's records have. */
function columnsOf(
  rows: readonly RecordRow[],
  place: Place,
  info: CollectionInfo,
): Column<RecordRow>[] {
  const names = new Set(rows.flatMap(({ fields }) => fields.map(([name]) => name)));
  return [
    {
      title: info.key,
      cell: ({ key }) => (
        <a
          class="cell"
          href={linkTo({ ...place, record: key })}
          aria-current={place.record !== undefined && keyJson(key) === keyJson(place.record)}
        >
          {key === "" ? '""' : keyText(key)}
        </a>
      ),
    },
    ...[...names].slice(0, MAX_COLUMNS).map((title) => ({
      title,
      cell: ({ fields }: RecordRow) => toCell(fields.find(([name]) => name === title)?.[1]),
    })),
  ];
}

/** A string loses its quotes, unless it would then look like another value. A tag becomes a title. */
function toCell(json: string | undefined): VNode | undefined {
  if (json === undefined) return undefined;
  const [, type, tagged] = /^\{"#(\w+)":"([^"]+)"\}$/.exec(json) ?? [];
  if (tagged !== undefined)
    return (
      <code class="cell" title={type}>
        {tagged}
      </code>
    );
  const text = /^"(.+?)"?$/s.exec(json)?.[1];
  if (text === undefined || isJson(text)) return <code class="cell">{json}</code>;
  return <span class="cell">{isJson(json) ? (JSON.parse(json) as string) : text}</span>;
}

interface UnreadableProps {
  place: Place;
  records: ResponseOf<"listRecords">["unreadable"];
}

function Unreadable({ place, records }: UnreadableProps): VNode | null {
  if (records.length === 0) return null;
  return (
    <Notice tone="warning" title={`${counted(records.length, "record")} cannot be read.`}>
      {records.map(({ key, damage }) => (
        <p>
          {damage} {key !== undefined && <a href={linkTo({ ...place, record: key })}>Open</a>}
        </p>
      ))}
    </Notice>
  );
}
