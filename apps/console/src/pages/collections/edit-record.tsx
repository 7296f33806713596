/** Creates, edits or deletes a record, provided that it is as the user last saw it. */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { CollectionInfo, RecordEntry, RecordKey } from "../../model/api.js";
import { indentJson, isJson } from "../../model/json.js";
import { keyText } from "../../model/record-key.js";
import { RECORD_COMMANDS } from "../../model/stored-cli.js";
import { call } from "../../state/http.js";
import { type Action, ActionDialog } from "../../ui/action-dialog.js";
import { Conflict } from "../../ui/conflict.js";
import { VERBATIM } from "../../ui/fields.js";
import { JsonView } from "../../ui/json-view.js";
import { asSentence, Notice } from "../../ui/status.js";
import { goTo, type Place } from "./place.js";

/** What a write found instead of the record that the user had seen. */
interface Current {
  readonly entry?: RecordEntry | undefined;
}

export function RecordView({ label, entry }: { label: string; entry: RecordEntry }): VNode {
  if (entry.damage === undefined) return <JsonView label={label} json={entry.json} />;
  return (
    <Notice tone="warning" title="This record cannot be read.">
      {asSentence(entry.damage)}
    </Notice>
  );
}

function RecordConflict({ current, isNew }: { current: Current; isNew?: boolean }): VNode {
  return (
    <Conflict noun="record" current={current} isNew={isNew}>
      {current.entry && <RecordView label="Current record" entry={current.entry} />}
    </Conflict>
  );
}

interface EditProps {
  place: Place;
  info: CollectionInfo;
  /** Absent for a new record. */
  opened?: RecordEntry;
}

export function EditRecord({ place, info, opened }: EditProps): VNode {
  const key = opened && place.record;
  const original = useMemo(() => indentJson(opened?.json || templateOf(info, key)), []);
  const draft = useSignal(original);
  const refusal = useSignal<(Current & { typedKey: string }) | undefined>(undefined);
  // A new record's conflict ends when the user gives it another primary key.
  const isSameRecord = opened !== undefined || refusal.value?.typedKey === keyIn(draft.value, info);
  const conflict = isSameRecord ? refusal.value : undefined;

  const plan = (): Action => {
    const json = draft.value;
    if (!isJson(json)) throw new RangeError("The record is not valid JSON.");
    const version = conflict ? conflict.entry?.version : opened?.version;
    const run: Action["run"] = async () => {
      const result = await call("saveRecord", { ...place.owner, json, key, version });
      if (!result.applied) return void (refusal.value = { ...result, typedKey: keyIn(json, info) });
      if (opened === undefined) goTo({ ...place, record: result.key });
      return "Saved the record";
    };
    return { commands: RECORD_COMMANDS.save(place.owner, json, version === undefined), run };
  };

  const verb = conflict ? (conflict.entry ? "Overwrite" : "Create again") : "Save";
  return (
    <ActionDialog
      title={opened ? "Edit record" : `New record in ${place.owner.name}`}
      verb={verb}
      plan={plan}
      isWide
      isDestructive={verb === "Overwrite"}
      isDirty={draft.value !== original}
    >
      <Notice tone="info" title="The console has no schema.">
        The {info.writeNotice}.
      </Notice>
      {conflict && <RecordConflict current={conflict} isNew={opened === undefined} />}
      <div class="field">
        <label for="record">Record</label>
        <textarea
          {...VERBATIM}
          id="record"
          rows={conflict ? 6 : 12}
          value={draft.value}
          onInput={(event) => (draft.value = event.currentTarget.value)}
        />
        <small>
          Other types than JSON's have tags, such as{" "}
          <code>{'{"#Date": "2027-01-31T09:30:00Z"}'}</code> and{" "}
          <code>{'{"#bigint": "1250"}'}</code>.
        </small>
      </div>
    </ActionDialog>
  );
}

/** A record that has only its primary key. */
function templateOf(info: CollectionInfo, key: RecordKey = ""): string {
  const steps = info.key.split(".");
  return JSON.stringify(steps.reduceRight<unknown>((value, step) => ({ [step]: value }), key));
}

function keyIn(json: string, info: CollectionInfo): string {
  let value: unknown = isJson(json) ? JSON.parse(json) : undefined;
  for (const step of info.key.split(".")) value = Reflect.get(Object(value), step);
  return JSON.stringify(value ?? null);
}

interface DeleteProps {
  place: Place & { record: RecordKey };
  opened: RecordEntry;
}

export function DeleteRecord({ place, opened }: DeleteProps): VNode {
  const { owner, record: key } = place;
  const conflict = useSignal<Current | undefined>(undefined);
  const run: Action["run"] = async () => {
    const { version } = conflict.value?.entry ?? opened;
    const result = await call("deleteRecord", { ...owner, key, version });
    if (!result.applied && result.entry) return void (conflict.value = result);
    goTo({ ...place, record: undefined });
    return result.applied ? "Deleted the record" : "The record was already gone";
  };
  return (
    <ActionDialog
      title="Delete record"
      verb={conflict.value ? "Delete anyway" : "Delete"}
      isDestructive
      plan={() => ({ commands: RECORD_COMMANDS.delete(owner, key), run })}
    >
      <code class="subject">{keyText(key)}</code>
      {conflict.value ? (
        <RecordConflict current={conflict.value} />
      ) : (
        <p>This deletes the record and its index entries, and cannot be undone.</p>
      )}
    </ActionDialog>
  );
}
