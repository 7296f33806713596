/** Creates a key, edits it or resolves its siblings, provided that it is as the user last saw it. */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { RequestOf } from "../../model/api.js";
import { type Bytes, escapeKey, parseEscaped } from "../../model/bytes.js";
import { COMMANDS, type Command, persistCommand } from "../../model/cli.js";
import { fromDraft, toDraft } from "../../model/draft.js";
import { folderOf } from "../../model/listing.js";
import { call } from "../../state/http.js";
import { type Action, ActionDialog } from "../../ui/action-dialog.js";
import { required, TextField } from "../../ui/fields.js";
import { ValueView } from "../../ui/value-view.js";
import {
  type Expiry,
  ExpiryFields,
  hasExpiryOf,
  remainingMs,
  toExpiryRequest,
  unexpiredMs,
} from "./expiry.js";
import { KeyConflict } from "./key-conflict.js";
import { useBypass } from "./owned-keys.js";
import { delimiter, goTo, keyspaceNamed, type Place } from "./place.js";
import { conditionOf, readKey, type Snapshot } from "./snapshot.js";
import { ValueEditor } from "./value-editor.js";

export function EditKey({ place, snapshot }: { place: Place; snapshot?: Snapshot }): VNode {
  const { keyspace } = place;
  const { value = "", siblings = [] } = snapshot?.entry ?? {};
  const original = useMemo(() => toDraft(atob(value)), []);
  const sinceMs = useMemo(Date.now, []);
  const name = useSignal(escapeKey(snapshot ? place.key : place.prefix));
  const draft = useSignal(original);
  const expiry = useSignal<Expiry>(snapshot ? "keep" : "default");
  const ttl = useSignal("");
  const refusal = useSignal<{ key: Bytes; current: Snapshot } | undefined>(undefined);
  const bypass = useBypass();
  const key = parseEscaped(name.value);
  const conflict = refusal.value?.key === key ? refusal.value.current : undefined;
  const seen = conflict ?? snapshot;

  const plan = (): Action => {
    const target = { keyspace, key: btoa(required(key, "a key")) };
    const request = {
      ...target,
      ...conditionOf(seen),
      ...bypass.request,
      value: btoa(fromDraft(draft.value)),
      ...toExpiryRequest(expiry.value, ttl.value, snapshot),
    };
    const run: Action["run"] = async () => {
      // Each sibling has its own TTL, and the server does not know which one was chosen.
      const ttlMs = request.ttlMs ?? (siblings.length > 1 ? unexpiredMs(seen) : undefined);
      const { applied, warning } = await bypass.observe(call("put", { ...request, ttlMs }));
      const current = applied ? undefined : await readKey(target);
      // A save whose reply was lost makes its own repetition conflict.
      if (current === undefined || isSaved(request, { seen, current, sinceMs })) {
        if (!snapshot) goTo({ keyspace, prefix: folderOf(key, delimiter.value), key });
        return { text: applied ? "Saved the key" : "The key was already saved", warning };
      }
      refusal.value = { key, current };
      if (!current.entry && expiry.value === "keep")
        expiry.value = remainingMs(seen) > 0 ? "custom" : "default";
      return undefined;
    };
    return { commands: commandsOf(request, seen), run };
  };

  const verb = conflict ? (conflict.entry ? "Overwrite" : "Create again") : "Save";
  return (
    <ActionDialog
      title={titleOf(keyspace, snapshot)}
      verb={verb}
      plan={plan}
      isWide
      isDestructive={verb === "Overwrite"}
      isDirty={draft.value.text !== original.text}
    >
      {snapshot ? (
        <code class="subject">{name.value}</code>
      ) : (
        <TextField label="Key" value={name} hint="Write \xNN for any byte." />
      )}
      {conflict && <KeyConflict current={conflict} opened={snapshot} />}
      <ValueEditor draft={draft} />
      {siblings.length > 1 && <Replaced siblings={siblings} />}
      <ExpiryFields
        keyspace={keyspace}
        expiry={expiry}
        ttl={ttl}
        canKeep={snapshot !== undefined && seen?.entry !== undefined}
        hasConflict={snapshot !== undefined && conflict !== undefined}
      />
      {bypass.field}
    </ActionDialog>
  );
}

function Replaced({ siblings }: { siblings: readonly { value: string }[] }): VNode {
  return (
    <details>
      <summary>This value replaces {siblings.length} siblings</summary>
      {siblings.map((one, at) => (
        <ValueView label={`Sibling ${at + 1}`} base64={one.value} />
      ))}
    </details>
  );
}

function titleOf(keyspace: string, snapshot: Snapshot | undefined): string {
  if (snapshot === undefined) return `New key in ${keyspace}`;
  return (snapshot.entry?.siblings?.length ?? 0) > 1 ? "Resolve siblings" : "Edit key";
}

function isSaved(request: RequestOf<"put">, found: Parameters<typeof hasExpiryOf>[1]): boolean {
  const { value, siblings = [] } = found.current.entry ?? {};
  return value === request.value && siblings.length <= 1 && hasExpiryOf(request, found);
}

/** The CLI cannot keep an expiry, so its commands restate it. */
function commandsOf(request: RequestOf<"put">, seen: Snapshot | undefined): Command[] {
  const { quorum, defaultTtlMs = 0 } = keyspaceNamed(request.keyspace) ?? {};
  const ttlMs = request.ttlMs ?? 1000 * Math.ceil(remainingMs(seen) / 1000);
  const put = COMMANDS.put({ ...request, ttlMs, context: quorum && (request.context ?? "") });
  const skipsDefault = request.ttlMs === undefined || request.skipDefaultTtl === true;
  const staysPersistent = skipsDefault && ttlMs === 0 && defaultTtlMs > 0 && !quorum;
  return staysPersistent ? [...put, ...persistCommand(request)] : put;
}
