/** The keys and folders under a prefix. Pages load on scrolling, and only rows in view refresh. */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { escapeKey } from "../../model/bytes.js";
import { folderOf, type Listing, mergePage, type Row } from "../../model/listing.js";
import { counted, formatSize } from "../../model/quantities.js";
import { call } from "../../state/http.js";
import { changeCount, gapCount, lacksMajority } from "../../state/live.js";
import { useQuery } from "../../state/query.js";
import { Icon } from "../../ui/icon.js";
import { Badge, Empty, Loaded, Loading } from "../../ui/status.js";
import { VirtualList } from "../../ui/virtual-list.js";
import { delimiter, isLive, linkTo, type Place } from "./place.js";
import { Ttl } from "./ttl.js";

const MAX_ROWS = 10_000;
/** Rows above and below the view that are kept loaded and current. */
const MARGIN = 20;
/** Large values make pages short, so the view may span several. */
const MAX_REFRESH_PAGES = 5;
const MAX_NAME_BYTES = 300;

interface View {
  readonly first: number;
  readonly last: number;
}

/** Where the next page begins, if it is needed now. */
function nextPage({ rows, next }: Listing, view: View): string | undefined {
  return rows.length < MAX_ROWS && view.last + MARGIN >= rows.length ? next : undefined;
}

async function load(
  place: Place,
  view: View,
  previous: Listing | undefined,
  signal: AbortSignal,
): Promise<Listing> {
  const request = {
    keyspace: place.keyspace,
    prefix: btoa(place.prefix),
    delimiter: btoa(delimiter.value),
    hashFolders: true,
    stale: lacksMajority.value,
  };
  const top = view.first > MARGIN ? previous?.rows[view.first - MARGIN]?.path : undefined;
  const bottom = previous?.rows[view.last]?.path ?? "";
  let start = (previous && nextPage(previous, view)) ?? top ?? place.start;
  let listing = previous;
  for (let pages = 1; ; pages++) {
    const page = await call("list", { ...request, start: btoa(start) }, signal);
    listing = mergePage(listing, start, page, Date.now());
    if (page.next === undefined || pages === MAX_REFRESH_PAGES) return listing;
    start = atob(page.next);
    if (start > bottom) return listing;
  }
}

export function KeyList({ place }: { place: Place }): VNode {
  const view = useSignal<View>({ first: 0, last: 0 });
  const query = useQuery<Listing>(
    (signal, previous) => load(place, view.value, previous, signal),
    [lacksMajority.value],
    () =>
      isLive.value
        ? `${changeCount.value} ${gapCount.value} ${Math.floor(view.value.first / MARGIN)}`
        : undefined,
  );
  const wanted = query.data.value && nextPage(query.data.value, view.value);
  useEffect(() => {
    if (wanted !== undefined) query.reload();
  }, [wanted]);
  return (
    <Loaded query={query}>
      {({ rows, next }) => {
        if (rows.length === 0 && next !== undefined) return <Loading />;
        if (rows.length === 0)
          return (
            <Empty icon="search" title="No keys">
              {place.prefix === ""
                ? "There is nothing to show in this keyspace yet."
                : "No key that you can read has this prefix."}
            </Empty>
          );
        const folders = rows.filter(({ kind }) => kind === "folder").length;
        return (
          <>
            <div class="key-row heading" aria-hidden="true">
              <span>Name</span>
              <span>TTL</span>
              <span>Size</span>
            </div>
            <VirtualList rows={rows} onRange={(first, last) => (view.value = { first, last })}>
              {(row, tabIndex) => <Item row={row} place={place} tabIndex={tabIndex} />}
            </VirtualList>
            <footer>
              <span>
                {folders > 0 && `${counted(folders, "folder")}, `}
                {counted(rows.length - folders, "key")}
                {next !== undefined && " so far"}
              </span>
              {next !== undefined &&
                (rows.length < MAX_ROWS ? (
                  "Scroll for more"
                ) : (
                  <a href={linkTo({ ...place, start: next })}>Show the next keys</a>
                ))}
            </footer>
          </>
        );
      }}
    </Loaded>
  );
}

function Item({ row, place, tabIndex }: { row: Row; place: Place; tabIndex: number }): VNode {
  const { path, kind } = row;
  const relative = path.slice(folderOf(place.prefix, delimiter.value).length) || path;
  const name = escapeKey(relative.slice(0, MAX_NAME_BYTES));
  const href = linkTo(
    kind === "folder" ? { keyspace: place.keyspace, prefix: path } : { ...place, key: path },
  );
  return (
    <a
      class={`key-row ${kind}`}
      href={href}
      tabIndex={tabIndex}
      aria-current={kind === "key" && path === place.key}
    >
      <span>
        <Icon name={kind} />
        <code title={name}>{name}</code>
        {row.kind === "key" && (row.siblings ?? 0) > 1 && (
          <Badge tone="warning">{row.siblings} siblings</Badge>
        )}
      </span>
      {row.kind === "key" && (
        <>
          <span>
            {row.ttlMs !== undefined && <Ttl ttlMs={row.ttlMs} readAtMs={row.readAtMs} />}
          </span>
          <span>{formatSize(row.size)}</span>
        </>
      )}
    </a>
  );
}
