import type { Signal } from "@preact/signals";
import type { VNode } from "preact";
import { type Draft, fromDraft, type Notation, toDraft, toTextDraft } from "../../model/draft.js";
import { hasTypeNotes, indentJson, isJson } from "../../model/json.js";
import { formatSize } from "../../model/quantities.js";
import { validate } from "../../ui/action-dialog.js";
import { Segmented, VERBATIM } from "../../ui/fields.js";
import { Badge } from "../../ui/status.js";

const NOTATIONS: readonly Notation[] = ["Text", "Escaped", "Hex"];

export function ValueEditor({ draft }: { draft: Signal<Draft> }): VNode {
  const { notation, text, hasBom, hasCrlf } = draft.value;
  const bytes = validate(() => fromDraft(draft.value));
  const setText = (changed: string): void => void (draft.value = { ...draft.value, text: changed });
  const disabled = NOTATIONS.filter(
    (one) =>
      one !== notation && (bytes instanceof Error || (one === "Text" && !toTextDraft(bytes))),
  );
  const notes = [
    bytes instanceof Error ? bytes.message : formatSize(bytes.length),
    hasCrlf && "CRLF line endings",
    hasBom && "Byte order mark",
    hasTypeNotes(text) && "The tabs and spaces note types, such as dates; keep them",
    notation === "Escaped" && "\\xNN is a byte, and \\\\ a backslash",
  ];
  return (
    <div class="field">
      <div class="row spread">
        <label for="value">Value</label>
        <Segmented
          label="Notation"
          options={NOTATIONS}
          disabled={disabled}
          value={notation}
          onChange={(chosen) => (draft.value = toDraft(fromDraft(draft.value), chosen))}
        />
      </div>
      <textarea
        {...VERBATIM}
        id="value"
        rows={8}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <div class="row spread editor-notes">
        <small>{notes.filter(Boolean).join(" · ")}</small>
        {notation === "Text" &&
          !hasTypeNotes(text) &&
          /^\s*[[{]/.test(text) &&
          (isJson(text) ? (
            <button type="button" class="quiet" onClick={() => setText(indentJson(text))}>
              Indent JSON
            </button>
          ) : (
            <Badge tone="warning">Not valid JSON</Badge>
          ))}
      </div>
    </div>
  );
}
