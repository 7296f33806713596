import type { VNode } from "preact";
import type { CollectionInfo, OfOwner } from "../../model/api.js";
import { fromText } from "../../model/bytes.js";
import { call } from "../../state/http.js";
import { changes, gapCount } from "../../state/live.js";
import { useQuery } from "../../state/query.js";
import { useWatch } from "../../state/watch.js";
import { CreateButton } from "../../ui/dialog.js";
import { PageHeader } from "../../ui/layout.js";
import { Loaded, Notice } from "../../ui/status.js";
import { currentOwner, OwnerNote, Owners } from "../owners.js";
import { EditRecord } from "./edit-record.js";
import { Filter } from "./filter.js";
import { currentPlace, linkTo, mayWrite, type Place, prefixOf } from "./place.js";
import { RecordDetails } from "./record-details.js";
import { RecordTable } from "./record-table.js";

export function CollectionsPage(): VNode {
  const owner = currentOwner();
  if (owner.name === "") return <Owners kind="collection" keyspace={owner.keyspace} />;
  return <Collection key={`${owner.keyspace} ${owner.name}`} owner={owner} />;
}

function Collection({ owner }: { owner: OfOwner }): VNode {
  const place = currentPlace(owner);
  const definitionKey = btoa(fromText(`${owner.name}#definition`));
  const query = useQuery(
    (signal) => call("getCollection", owner, signal),
    [],
    () => `${gapCount.value} ${changes.value.find(({ key }) => key === definitionKey)?.revision}`,
  );
  const info = query.data.value;
  useWatch(owner.keyspace, prefixOf(owner), info !== undefined);
  const isEditable = info !== undefined && info.writeRefusal === undefined && mayWrite(owner);
  return (
    <>
      <PageHeader
        title={owner.name}
        note={<OwnerNote kind="collection" keyspace={owner.keyspace} />}
      >
        {isEditable && (
          <CreateButton label="New record" opens={<EditRecord place={place} info={info} />} />
        )}
      </PageHeader>
      <Loaded query={query}>
        {(loaded) => <Records place={place} info={loaded} isEditable={isEditable} />}
      </Loaded>
    </>
  );
}

interface RecordsProps {
  place: Place;
  info: CollectionInfo;
  isEditable: boolean;
}

function Records({ place, info, isEditable }: RecordsProps): VNode {
  const { record } = place;
  const list = linkTo({ ...place, record: undefined });
  return (
    <>
      {info.writeRefusal !== undefined && (
        <Notice tone="info" title="The records are read-only here.">
          {info.writeRefusal}.
        </Notice>
      )}
      <Filter place={place} info={info} />
      <div class={`records ${record === undefined ? "" : "has-record"}`}>
        <RecordTable key={list} place={place} info={info} />
        {record !== undefined && (
          <RecordDetails
            key={JSON.stringify(record)}
            place={{ ...place, record }}
            info={info}
            isEditable={isEditable}
          />
        )}
      </div>
    </>
  );
}
