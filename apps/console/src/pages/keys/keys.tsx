import { type Signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { escapeKey, parseEscaped } from "../../model/bytes.js";
import { folderOf } from "../../model/listing.js";
import { isLive, isWatching, lacksMajority } from "../../state/live.js";
import { actionCount } from "../../state/query.js";
import { keyspaces, may } from "../../state/session.js";
import { useWatch } from "../../state/watch.js";
import { CreateButton, DialogButton } from "../../ui/dialog.js";
import { Select, VERBATIM } from "../../ui/fields.js";
import { Icon } from "../../ui/icon.js";
import { PageHeader } from "../../ui/layout.js";
import { Empty, Notice } from "../../ui/status.js";
import { Changes } from "./changes.js";
import { DeletePrefix } from "./delete.js";
import { EditKey } from "./edit-key.js";
import { KeyDetails } from "./key-details.js";
import { KeyList } from "./key-list.js";
import {
  chooseDelimiter,
  currentPlace,
  delimiter,
  goTo,
  keyspaceNamed,
  linkTo,
  type Place,
  readablePrefixes,
} from "./place.js";

const DELIMITERS = {
  "/": "Slash /",
  ":": "Colon :",
  ".": "Dot .",
  "-": "Dash -",
  "#": "Hash #",
  "": "None",
};
const MAX_CRUMBS = 8;

export function KeysPage(): VNode {
  const place = currentPlace();
  const { keyspace, prefix, start, key } = place;
  const info = keyspaceNamed(keyspace);
  const granted = readablePrefixes(keyspace);
  const isReadable = granted.some((one) => prefix.startsWith(one));
  const noWatch =
    (!isLive.value && "Live updates are off.") ||
    (info?.quorum && "Quorum keyspaces have no watches. The list is refreshed periodically.") ||
    (!isReadable && "Open a prefix that you may read to follow its changes.") ||
    (lacksMajority.value && "Watching requires a majority of the nodes.");
  useWatch(keyspace, prefix, !noWatch);
  const typed = useSignal(escapeKey(prefix));
  useLayoutEffect(() => void (typed.value = escapeKey(prefix)), [keyspace, prefix]);
  // The buttons act on the prefix in the field, whether or not it was submitted.
  const target = { ...place, prefix: parseEscaped(typed.value) };
  const mayDelete =
    target.prefix !== "" &&
    granted.some((one) => target.prefix.startsWith(one)) &&
    may("write", keyspace, target.prefix);
  return (
    <>
      <PageHeader title="Keys" note="Browse, watch and edit the stored data.">
        {mayDelete && (
          <DialogButton opens={<DeletePrefix place={target} />}>Delete by prefix</DialogButton>
        )}
        {info && may("write", keyspace) && (
          <CreateButton label="New key" opens={<EditKey place={target} />} />
        )}
      </PageHeader>
      <Toolbar place={place} typed={typed} />
      {granted.length > 0 && !granted.includes("") && <Granted keyspace={keyspace} />}
      {granted.length === 0 ? (
        <div class="card">
          <Empty
            icon="layers"
            title={info ? `You cannot read ${keyspace}` : `There is no keyspace ${keyspace}`}
          >
            Select another keyspace.
          </Empty>
        </div>
      ) : (
        <div class={`browser ${key === "" ? "" : "has-key"}`}>
          <section class="card" aria-label="Key list">
            <header>
              <Breadcrumbs place={place} />
              <label class="switch">
                <input
                  type="checkbox"
                  checked={isLive.value}
                  onChange={() => (isLive.value = !isLive.value)}
                />
                Live
              </label>
            </header>
            <KeyList key={linkTo({ keyspace, prefix, start })} place={place} />
          </section>
          {key === "" ? (
            <Changes
              key={linkTo(place)}
              place={place}
              reason={noWatch || (!isWatching.value && "Connecting…")}
            />
          ) : (
            <KeyDetails key={linkTo(place)} place={place} />
          )}
        </div>
      )}
    </>
  );
}

function Granted({ keyspace }: { keyspace: string }): VNode {
  return (
    <Notice tone="info" title="You can read these prefixes:">
      {readablePrefixes(keyspace).map((prefix) => (
        <>
          <a href={linkTo({ keyspace, prefix })}>
            <code>{escapeKey(prefix)}</code>
          </a>{" "}
        </>
      ))}
    </Notice>
  );
}

function Toolbar({ place, typed }: { place: Place; typed: Signal<string> }): VNode {
  const { keyspace } = place;
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const focusOnSlash = (event: KeyboardEvent): void => {
      if (
        event.key !== "/" ||
        (event.target as Element).closest("input[type=text], select, dialog")
      )
        return;
      event.preventDefault();
      input.current?.focus();
      input.current?.select();
    };
    addEventListener("keydown", focusOnSlash);
    return () => removeEventListener("keydown", focusOnSlash);
  }, []);
  const submit = (event: Event): void => {
    event.preventDefault();
    const prefix = parseEscaped(typed.value);
    if (prefix === place.prefix) actionCount.value++;
    goTo({ keyspace, prefix });
  };
  return (
    <form class="toolbar" role="search" onSubmit={submit}>
      <Select
        label="Keyspace"
        options={keyspaces.value.map(({ name }) => name)}
        value={keyspace}
        onChange={(name) => goTo({ keyspace: name })}
      />
      <Select
        label="Folder separator"
        names={DELIMITERS}
        value={delimiter.value}
        onChange={(chosen) => chooseDelimiter(place, chosen)}
      />
      <div class="field prefix">
        <label for="prefix">Prefix</label>
        <div>
          <input
            {...VERBATIM}
            ref={input}
            id="prefix"
            type="text"
            value={typed.value}
            onInput={(event) => (typed.value = event.currentTarget.value)}
            placeholder="All keys"
            aria-keyshortcuts="/"
          />
          <button type="submit">
            <Icon name="search" />
            Find
          </button>
        </div>
      </div>
    </form>
  );
}

function Breadcrumbs({ place: { keyspace, prefix, start } }: { place: Place }): VNode {
  const crumbs: VNode[] = [];
  for (let path = prefix; path !== "";) {
    const parent = crumbs.length === MAX_CRUMBS ? "" : folderOf(path.slice(0, -1), delimiter.value);
    crumbs.unshift(
      <a href={linkTo({ keyspace, prefix: path })}>{escapeKey(path.slice(parent.length))}</a>,
    );
    path = parent;
  }
  return (
    <nav class="crumbs" aria-label="Folders" translate={false}>
      <a href={linkTo({ keyspace, prefix: "" })}>{keyspace}</a>
      {crumbs}
      {start !== "" && <small>from {escapeKey(start)}</small>}
    </nav>
  );
}
