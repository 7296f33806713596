/** The keys and folders under a prefix. Pages load on scrolling. */
import { type Signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { escapeKey } from "../../model/bytes.js";
import { folderOf, type Listing, type Row } from "../../model/listing.js";
import { counted, formatSize } from "../../model/quantities.js";
import { call } from "../../state/http.js";
import { changeCount, gapCount, isLive, lacksMajority } from "../../state/live.js";
import { type Query, useQuery } from "../../state/query.js";
import { Icon } from "../../ui/icon.js";
import { Badge, Empty, Loaded, Loading } from "../../ui/status.js";
import { VirtualList } from "../../ui/virtual-list.js";
import {
  extend,
  type Folder,
  MARGIN,
  MAX_ROWS,
  nextPage,
  refresh,
  type View,
} from "./load-listing.js";
import { delimiter, linkTo, type Place } from "./place.js";
import { Ttl } from "./ttl.js";

const MAX_NAME_BYTES = 300;

function folderAt(place: Place, selected: string, signal: AbortSignal): Folder {
  const request = {
    keyspace: place.keyspace,
    prefix: btoa(place.prefix),
    delimiter: btoa(delimiter.value),
    hashFolders: true,
    stale: lacksMajority.value,
  };
  const list: Folder["list"] = (page) => call("list", { ...request, ...page }, signal);
  return { start: place.start, selected, list };
}

function useListing(place: Place, view: Signal<View>): Query<Listing> {
  const isExtending = useRef(false);
  const query = useQuery<Listing>(
    (signal, previous) => {
      const isSought = previous === undefined && place.key.startsWith(place.prefix);
      const folder = folderAt(place, isSought ? place.key : "", signal);
      const onlyExtends = isExtending.current;
      isExtending.current = false;
      return previous && onlyExtends
        ? extend(folder, previous, view.value)
        : refresh(folder, previous, view.value);
    },
    [lacksMajority.value],
    () => {
      const changes = isLive.value ? `${changeCount.value} ${gapCount.value}` : "";
      return `${changes} ${Math.floor(view.value.first / MARGIN)}`;
    },
  );
  const wanted = query.data.value && nextPage(query.data.value, view.value);
  useEffect(() => {
    if (wanted === undefined) return;
    isExtending.current = true;
    query.reload();
    // The reload may have cancelled a refresh.
    query.invalidate();
  }, [wanted]);
  return query;
}

export function KeyList({ place }: { place: Place }): VNode {
  const view = useSignal<View>({ first: 0, last: 0 });
  const query = useListing(place, view);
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
            <VirtualList
              rows={rows}
              selectedId={btoa(place.key)}
              onRange={(first, last) => (view.value = { first, last })}
            >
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
          <span>{row.size !== undefined && formatSize(row.size)}</span>
        </>
      )}
    </a>
  );
}
