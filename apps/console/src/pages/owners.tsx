/** The list of a keyspace's collections or queues. */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import type { OfOwner, Owner, ResponseOf } from "../model/api.js";
import { linkToOwner } from "../model/owner-links.js";
import { formatDuration } from "../model/quantities.js";
import { elapsedSince, pageQuery } from "../state/browser.js";
import { call } from "../state/http.js";
import { useQuery } from "../state/query.js";
import { keyspaces } from "../state/session.js";
import { Select, TextField } from "../ui/fields.js";
import { Icon } from "../ui/icon.js";
import { PageHeader } from "../ui/layout.js";
import { Empty, Loaded } from "../ui/status.js";

const TEXTS = {
  collection: {
    title: "Collections",
    icon: "table",
    note: "Find records by their indexes, and edit them.",
    origin: "openCollection()",
  },
  queue: {
    title: "Queues",
    icon: "queue",
    note: "See and correct jobs, schedules and dead letters.",
    origin: "openQueue()",
  },
} as const;

/** Quorum keyspaces hold no collections or queues. */
function candidates(): string[] {
  return keyspaces.value
    .filter(({ quorum, readable }) => quorum === undefined && readable.length > 0)
    .map(({ name }) => name);
}

/** What the URL names. `name` is empty on the list. */
export function currentOwner(): OfOwner {
  const query = pageQuery.value;
  const names = candidates();
  const fallback = names.includes("default") ? "default" : (names[0] ?? "default");
  return { keyspace: query.get("keyspace") ?? fallback, name: query.get("name") ?? "" };
}

export function OwnerNote({ kind, keyspace }: { kind: Owner["kind"]; keyspace: string }): VNode {
  return (
    <>
      <a href={linkToOwner(kind, { keyspace })}>{TEXTS[kind].title}</a> in {keyspace}
    </>
  );
}

export function Owners({ kind, keyspace }: { kind: Owner["kind"]; keyspace: string }): VNode {
  const { title, note } = TEXTS[kind];
  const name = useSignal("");
  const open = (event: Event): void => {
    event.preventDefault();
    location.hash = linkToOwner(kind, { keyspace, name: name.value.trim() });
  };
  return (
    <>
      <PageHeader title={title} note={note} />
      <form class="filters" role="search" onSubmit={open}>
        <Select
          label="Keyspace"
          options={candidates()}
          value={keyspace}
          onChange={(chosen) => (location.hash = linkToOwner(kind, { keyspace: chosen }))}
        />
        <TextField label="Name" value={name} />
        <button type="submit">Open</button>
      </form>
      <Found key={keyspace} kind={kind} keyspace={keyspace} />
    </>
  );
}

function Found({ kind, keyspace }: { kind: Owner["kind"]; keyspace: string }): VNode {
  const { title, icon, origin } = TEXTS[kind];
  // An unfinished search continues, and a finished one starts again.
  const query = useQuery<ResponseOf<"listOwners">>(async (signal, previous) => {
    const found = await call("listOwners", { keyspace, start: previous?.next }, signal);
    const earlier = previous?.next === undefined ? [] : previous.owners;
    return { ...found, owners: [...earlier, ...found.owners] };
  }, []);
  return (
    <section class="card" aria-label={title}>
      <Loaded query={query}>
        {({ owners, next }) => {
          const names = owners.filter((one) => one.kind === kind).map(({ name }) => name);
          return (
            <>
              {names.length === 0 && (
                <Empty icon={icon} title={`No ${kind}s${next === undefined ? "" : " found yet"}`}>
                  A program creates one with <code>{origin}</code>. You see those that you may read.
                </Empty>
              )}
              <ul class="owners">
                {names.map((name) => (
                  <li key={name}>
                    <a href={linkToOwner(kind, { keyspace, name })}>
                      <Icon name={icon} />
                      {name}
                    </a>
                  </li>
                ))}
              </ul>
              <footer class="pager row spread">
                <small>
                  {next === undefined ? "Searched" : "Searched a part of the keyspace"}{" "}
                  {formatDuration(elapsedSince(query.readAtMs.value))} ago
                </small>
                <button type="button" onClick={query.reload}>
                  {next === undefined ? "Search again" : "Search further"}
                </button>
              </footer>
            </>
          );
        }}
      </Loaded>
    </section>
  );
}
