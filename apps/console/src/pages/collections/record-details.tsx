import type { VNode } from "preact";
import type { CollectionInfo, RecordKey } from "../../model/api.js";
import { keyText } from "../../model/record-key.js";
import { RECORD_COMMANDS } from "../../model/stored-cli.js";
import { call } from "../../state/http.js";
import { changeCount, gapCount } from "../../state/live.js";
import { useQuery } from "../../state/query.js";
import { DialogButton } from "../../ui/dialog.js";
import { Icon } from "../../ui/icon.js";
import { CliSnippet } from "../../ui/snippet.js";
import { Empty, Loaded } from "../../ui/status.js";
import { DeleteRecord, EditRecord, RecordView } from "./edit-record.js";
import { linkTo, type Place } from "./place.js";

interface DetailsProps {
  place: Place & { record: RecordKey };
  info: CollectionInfo;
  isEditable: boolean;
}

export function RecordDetails({ place, info, isEditable }: DetailsProps): VNode {
  const { owner, record: key } = place;
  const query = useQuery(
    (signal) => call("getRecord", { ...owner, key }, signal),
    [],
    () => `${changeCount.value} ${gapCount.value}`,
  );
  const opened = query.data.value?.entry;
  return (
    <section class="card details" aria-label="Record details">
      <header>
        <h2 tabIndex={0}>
          <code>{keyText(key)}</code>
        </h2>
        <div class="row">
          {opened && isEditable && (
            <>
              <DialogButton opens={<EditRecord place={place} info={info} opened={opened} />}>
                Edit
              </DialogButton>
              <DialogButton opens={<DeleteRecord place={place} opened={opened} />}>
                Delete
              </DialogButton>
            </>
          )}
          <a
            class="button quiet"
            href={linkTo({ ...place, record: undefined })}
            aria-label="Close the record"
          >
            <Icon name="close" />
          </a>
        </div>
      </header>
      <div class="details-body">
        <Loaded query={query}>
          {({ entry }) =>
            entry === undefined ? (
              <Empty icon="table" title="This record does not exist">
                It may have been deleted.
              </Empty>
            ) : (
              <>
                <RecordView label="Record" entry={entry} />
                <CliSnippet commands={RECORD_COMMANDS.get(owner, key)} />
              </>
            )
          }
        </Loaded>
      </div>
    </section>
  );
}
