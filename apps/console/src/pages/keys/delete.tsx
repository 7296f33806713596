import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import type { ResponseOf } from "../../model/api.js";
import { escapeKey } from "../../model/bytes.js";
import { COMMANDS } from "../../model/cli.js";
import { counted } from "../../model/quantities.js";
import { call } from "../../state/http.js";
import { useQuery } from "../../state/query.js";
import { type Action, ActionDialog } from "../../ui/action-dialog.js";
import { Loaded, Notice } from "../../ui/status.js";
import { KeyConflict } from "./key-conflict.js";
import { useBypass } from "./owned-keys.js";
import { goTo, type Place } from "./place.js";
import { conditionOf, readKey, type Snapshot } from "./snapshot.js";

export function DeleteKey({ place, snapshot }: { place: Place; snapshot: Snapshot }): VNode {
  const conflict = useSignal<Snapshot | undefined>(undefined);
  const target = { keyspace: place.keyspace, key: btoa(place.key) };
  const bypass = useBypass();
  const request = { ...target, ...bypass.request, ...conditionOf(conflict.value ?? snapshot) };
  const run: Action["run"] = async () => {
    const { applied, warning } = await bypass.observe(call("delete", request));
    // In a quorum keyspace, a delete succeeds but leaves concurrent values in place.
    const current = applied && request.context === undefined ? undefined : await readKey(target);
    if (current?.entry) {
      if (applied) return "Deleted the values that you saw. A concurrent value remains.";
      conflict.value = current;
      return undefined;
    }
    goTo({ ...place, key: "" });
    return applied ? { text: "Deleted the key", warning } : "The key was already gone";
  };
  return (
    <ActionDialog
      title="Delete key"
      verb={conflict.value ? "Delete anyway" : "Delete"}
      isDestructive
      plan={() => ({ commands: COMMANDS.delete(request), run })}
    >
      <code class="subject">{escapeKey(place.key)}</code>
      {conflict.value ? (
        <KeyConflict current={conflict.value} opened={snapshot} />
      ) : (
        <p>This cannot be undone.</p>
      )}
      {bypass.field}
    </ActionDialog>
  );
}

export function DeletePrefix({ place: { keyspace, prefix } }: { place: Place }): VNode {
  const target = { keyspace, prefix: btoa(prefix) };
  const bypass = useBypass();
  const request = { ...target, ...bypass.request };
  const preview = useQuery((signal) => call("previewDelete", target, signal), []);
  const deleted = useSignal(0);
  const run: Action["run"] = async (closed) => {
    let warning: string | undefined;
    let cursor: string | undefined;
    do {
      const batch: ResponseOf<"deletePrefix"> = await bypass.observe(
        call("deletePrefix", { ...request, cursor }),
      );
      deleted.value += batch.deleted;
      cursor = batch.cursor;
      warning ??= batch.warning;
    } while (cursor !== undefined && !closed.aborted);
    const text = `${cursor === undefined ? "Deleted" : "Stopped after deleting"} ${counted(deleted.value, "key")}`;
    return { text, warning };
  };
  const plan = (): Action => {
    if (preview.data.value === undefined) throw new RangeError("Wait for the preview.");
    if (preview.data.value.count === 0) throw new RangeError("There is nothing to delete.");
    return { commands: COMMANDS.deletePrefix(request), run };
  };
  return (
    <ActionDialog
      title="Delete by prefix"
      verb="Delete keys"
      isDestructive
      confirmWith="delete"
      plan={plan}
    >
      <p>
        This permanently deletes every key in <strong>{keyspace}</strong> that begins with{" "}
        <code class="subject">{escapeKey(prefix)}</code>, including keys written after this preview.
      </p>
      <Loaded query={preview}>
        {({ count, isExact, keys }) => (
          <div class="snippet">
            <div class="row spread">
              <strong>
                {!isExact && "More than "}
                {counted(count, "key")}
              </strong>
              {keys.length < count && <small>The first {keys.length}</small>}
            </div>
            <pre tabIndex={0} role="group" aria-label="Keys to delete">
              {keys.map((key) => escapeKey(atob(key))).join("\n")}
            </pre>
          </div>
        )}
      </Loaded>
      {bypass.field}
      {deleted.value > 0 && (
        <Notice tone="info" title="Closing this dialog stops the deletion.">
          {counted(deleted.value, "key")} deleted so far.
        </Notice>
      )}
    </ActionDialog>
  );
}
