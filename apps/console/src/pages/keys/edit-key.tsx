/** Creates a key, edits it or resolves its siblings, provided that it is as the user last saw it. */
import { type Signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { RequestOf } from "../../model/api.js";
import { type Bytes, escapeKey, parseEscaped } from "../../model/bytes.js";
import { COMMANDS, type Command, persistCommand } from "../../model/cli.js";
import { fromDraft, toDraft } from "../../model/draft.js";
import { folderOf } from "../../model/listing.js";
import { DURATION, exactQuantity, parseQuantity } from "../../model/quantities.js";
import { call } from "../../state/http.js";
import { type Action, ActionDialog } from "../../ui/action-dialog.js";
import { required, Select, TextField } from "../../ui/fields.js";
import { Conflict } from "./conflict.js";
import { delimiter, goTo, keyspaceNamed, type Place } from "./place.js";
import { conditionOf, readKey, type Snapshot } from "./snapshot.js";
import { ValueEditor } from "./value-editor.js";
import { ValueView } from "./value-view.js";

type Expiry = "keep" | "default" | "custom";

export function EditKey({ place, snapshot }: { place: Place; snapshot?: Snapshot }): VNode {
  const { keyspace } = place;
  const { value = "", siblings = [] } = snapshot?.entry ?? {};
  const original = useMemo(() => toDraft(atob(value)), []);
  const name = useSignal(escapeKey(snapshot ? place.key : place.prefix));
  const draft = useSignal(original);
  const expiry = useSignal<Expiry>(snapshot ? "keep" : "default");
  const ttl = useSignal("");
  const refusal = useSignal<{ key: Bytes; current: Snapshot } | undefined>(undefined);
  const key = parseEscaped(name.value);
  const conflict = refusal.value?.key === key ? refusal.value.current : undefined;
  const seen = conflict ?? snapshot;

  const plan = (): Action => {
    const target = { keyspace, key: btoa(required(key, "a key")) };
    const request = {
      ...target,
      ...conditionOf(seen),
      value: btoa(fromDraft(draft.value)),
      ttlMs: toTtlMs(expiry.value, ttl.value),
    };
    const run: Action["run"] = async () => {
      // Each sibling has its own TTL, and the server does not know which one was chosen.
      const ttlMs = request.ttlMs ?? (siblings.length > 1 ? siblingTtlMs(seen) : undefined);
      const { applied, warning } = await call("put", { ...request, ttlMs });
      if (applied) {
        if (!snapshot) goTo({ keyspace, prefix: folderOf(key, delimiter.value), key });
        return { text: "Saved the key", warning };
      }
      const current = await readKey(target);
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
      {conflict && <Conflict current={conflict} isNew={!snapshot} />}
      <ValueEditor draft={draft} />
      {siblings.length > 1 && (
        <details>
          <summary>This value replaces {siblings.length} siblings</summary>
          {siblings.map((one, at) => (
            <ValueView label={`Sibling ${at + 1}`} base64={one.value} />
          ))}
        </details>
      )}
      <ExpiryFields
        keyspace={keyspace}
        expiry={expiry}
        ttl={ttl}
        canKeep={snapshot !== undefined && seen?.entry !== undefined}
      />
    </ActionDialog>
  );
}

function titleOf(keyspace: string, snapshot: Snapshot | undefined): string {
  if (snapshot === undefined) return `New key in ${keyspace}`;
  return (snapshot.entry?.siblings?.length ?? 0) > 1 ? "Resolve siblings" : "Edit key";
}

function toTtlMs(expiry: Expiry, text: string): number | undefined {
  if (expiry === "custom")
    return parseQuantity(required(text.trim(), "a TTL"), DURATION, "The TTL");
  return expiry === "keep" ? undefined : 0;
}

/** 0 if the key does not expire. */
function remainingMs(seen: Snapshot | undefined): number {
  if (seen?.entry?.ttlMs === undefined) return 0;
  return Math.max(1, seen.entry.ttlMs - (Date.now() - seen.readAtMs));
}

function siblingTtlMs(seen: Snapshot | undefined): number {
  const ttlMs = remainingMs(seen);
  if (ttlMs === 1) throw new RangeError("This sibling has expired. Choose another expiry.");
  return ttlMs;
}

/** The CLI cannot keep an expiry, so its commands restate it. */
function commandsOf(request: RequestOf<"put">, seen: Snapshot | undefined): Command[] {
  const { quorum, defaultTtlMs = 0 } = keyspaceNamed(request.keyspace) ?? {};
  const ttlMs = request.ttlMs ?? 1000 * Math.ceil(remainingMs(seen) / 1000);
  const put = COMMANDS.put({ ...request, ttlMs, context: quorum && (request.context ?? "") });
  const staysPersistent = request.ttlMs === undefined && ttlMs === 0 && defaultTtlMs > 0 && !quorum;
  return staysPersistent ? [...put, ...persistCommand(request)] : put;
}

interface ExpiryProps {
  keyspace: string;
  expiry: Signal<Expiry>;
  ttl: Signal<string>;
  canKeep: boolean;
}

function ExpiryFields({ keyspace, expiry, ttl, canKeep }: ExpiryProps): VNode {
  const defaultTtl = exactQuantity(keyspaceNamed(keyspace)?.defaultTtlMs ?? 0, DURATION);
  const names = {
    ...(canKeep && { keep: "Unchanged" }),
    default: defaultTtl === "" ? "Never" : `Keyspace default (${defaultTtl})`,
    custom: "After a TTL",
  };
  return (
    <div class="pair">
      <Select
        label="Expiry"
        names={names}
        value={expiry.value}
        onChange={(chosen) => (expiry.value = chosen as Expiry)}
      />
      {expiry.value === "custom" && (
        <TextField label="TTL" value={ttl} placeholder="30s, 5m, 2h or 7d" />
      )}
    </div>
  );
}
