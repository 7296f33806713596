import type { VNode } from "preact";
import type { Entry } from "../../model/api.js";
import { escapeKey } from "../../model/bytes.js";
import { getCommand } from "../../model/cli.js";
import { formatDate, formatSize } from "../../model/quantities.js";
import { changes, gapCount, isLive, lacksMajority } from "../../state/live.js";
import { useQuery } from "../../state/query.js";
import { may } from "../../state/session.js";
import { DialogButton } from "../../ui/dialog.js";
import { Icon } from "../../ui/icon.js";
import { Fact } from "../../ui/layout.js";
import { CliSnippet } from "../../ui/snippet.js";
import { Empty, Loaded, Notice } from "../../ui/status.js";
import { ValueView } from "../../ui/value-view.js";
import { DeleteKey } from "./delete.js";
import { EditKey } from "./edit-key.js";
import { OwnerNotice } from "./owned-keys.js";
import { linkTo, type Place } from "./place.js";
import { readKey, type Snapshot } from "./snapshot.js";
import { Ttl } from "./ttl.js";

export function KeyDetails({ place }: { place: Place }): VNode {
  const request = { keyspace: place.keyspace, key: btoa(place.key), stale: lacksMajority.value };
  const query = useQuery<Snapshot>(
    (signal) => readKey(request, signal),
    [request.stale],
    () =>
      isLive.value
        ? `${gapCount.value} ${changes.value.find(({ key }) => key === request.key)?.revision}`
        : undefined,
  );
  const seen = query.data.value;
  const hasSiblings = (seen?.entry?.siblings?.length ?? 0) > 1;
  const View = hasSiblings ? Siblings : Value;
  return (
    <section class="card details" aria-label="Key details">
      <header>
        <h2 tabIndex={0}>
          <code>{escapeKey(place.key)}</code>
        </h2>
        <div class="row">
          {seen?.entry && may("write", place.keyspace, place.key) && (
            <>
              {!hasSiblings && (
                <DialogButton opens={<EditKey place={place} snapshot={seen} />}>Edit</DialogButton>
              )}
              <DialogButton opens={<DeleteKey place={place} snapshot={seen} />}>
                Delete
              </DialogButton>
            </>
          )}
          <a class="button quiet" href={linkTo({ ...place, key: "" })} aria-label="Close the key">
            <Icon name="close" />
          </a>
        </div>
      </header>
      <div class="details-body">
        {place.key.includes("#") && <OwnerNotice place={place} />}
        <Loaded query={query}>
          {(snapshot) =>
            snapshot.entry === undefined ? (
              <Empty icon="key" title="This key does not exist">
                It may have expired or been deleted.
              </Empty>
            ) : (
              <>
                <View place={place} snapshot={snapshot} entry={snapshot.entry} />
                <CliSnippet commands={getCommand(request, hasSiblings)} />
              </>
            )
          }
        </Loaded>
      </div>
    </section>
  );
}

interface EntryProps {
  place: Place;
  snapshot: Snapshot;
  entry: Entry;
}

function Value({ snapshot, entry }: EntryProps): VNode {
  const version = entry.siblings?.[0];
  return (
    <>
      <dl class="facts">
        <Fact title="Size">{formatSize(atob(entry.value).length)}</Fact>
        <Fact title="TTL">
          <Ttl ttlMs={entry.ttlMs} readAtMs={snapshot.readAtMs} />
        </Fact>
        {version ? (
          <Fact title="Written">{formatDate(version.writtenAtMs)}</Fact>
        ) : (
          <Fact title="Revision">{entry.revision}</Fact>
        )}
        <Fact title="Shard">{snapshot.shard}</Fact>
      </dl>
      <ValueView label="Value" base64={entry.value} />
    </>
  );
}

function Siblings({ place, snapshot, entry }: EntryProps): VNode {
  const { siblings = [] } = entry;
  return (
    <>
      <Notice tone="warning" title={`This key has ${siblings.length} concurrent values.`}>
        Choose one, and keep it or merge the others into it.
      </Notice>
      {siblings.map(({ value, ttlMs, writtenAtMs }, at) => (
        <div class="sibling" key={`${writtenAtMs} ${at}`}>
          <div class="row spread">
            <div>
              <h3>Sibling {at + 1}</h3>
              <small>
                {formatDate(writtenAtMs)} · <Ttl ttlMs={ttlMs} readAtMs={snapshot.readAtMs} />
              </small>
            </div>
            {may("write", place.keyspace, place.key) && (
              <DialogButton
                opens={
                  <EditKey
                    place={place}
                    snapshot={{ ...snapshot, entry: { ...entry, value, ttlMs } }}
                  />
                }
              >
                Resolve with this
              </DialogButton>
            )}
          </div>
          <ValueView label={`Sibling ${at + 1}`} base64={value} />
        </div>
      ))}
    </>
  );
}
