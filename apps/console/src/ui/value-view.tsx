/** Shows a value as text, JSON or hex. A large value is shown in part, to keep the page fast. */
import type { ComponentChildren, VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { type Bytes, escapeValue, hexDump, toArray } from "../model/bytes.js";
import { toTextDraft } from "../model/draft.js";
import { isJson, layOutJson } from "../model/json.js";
import { Segmented } from "./fields.js";
import { Icon } from "./icon.js";

const FORMATS = ["Text", "JSON", "Hex"] as const;
const FIRST_LENGTH = 16_384;
const MAX_LENGTH = 262_144;

export function ValueView({ label, base64 }: { label: string; base64: string }): VNode {
  const [chosen, setChosen] = useState<(typeof FORMATS)[number]>();
  const [limit, setLimit] = useState(FIRST_LENGTH);
  const { bytes, text, hasJson } = useMemo(() => inspect(atob(base64)), [base64]);
  const detected = hasJson ? "JSON" : text === undefined ? "Hex" : "Text";
  const format = chosen === undefined || chosen === "JSON" ? detected : chosen;
  const content = useMemo((): ComponentChildren => {
    if (format === "Hex") return hexDump(bytes.slice(0, limit));
    if (text === undefined) return escapeValue(bytes.slice(0, limit));
    if (format === "Text") return text.slice(0, limit);
    return layOutJson(text, limit).map((token) =>
      token.kind ? <span class={token.kind}>{token.text}</span> : token.text,
    );
  }, [bytes, format, limit]);
  return (
    <div class="value">
      <div class="row spread">
        <Segmented
          label={`Format of ${label}`}
          options={FORMATS}
          disabled={hasJson ? [] : ["JSON"]}
          value={format}
          onChange={setChosen}
        />
        <button type="button" class="quiet" onClick={() => download(bytes)}>
          <Icon name="download" />
          Download
        </button>
      </div>
      <pre
        class={format === "Hex" ? "hex" : ""}
        tabIndex={0}
        role="group"
        aria-label={label}
        translate={false}
      >
        {bytes === "" ? <i class="muted">Empty value</i> : content}
      </pre>
      {format === "Text" && text === undefined && (
        <small>Bytes that are not printable are shown as \xNN.</small>
      )}
      {(format === "Hex" ? bytes : (text ?? bytes)).length > limit && (
        <small>
          Only the beginning is shown.{" "}
          {limit < MAX_LENGTH ? (
            <button type="button" class="link" onClick={() => setLimit(4 * limit)}>
              Show more
            </button>
          ) : (
            "Download the value to see all of it."
          )}
        </small>
      )}
    </div>
  );
}

function inspect(bytes: Bytes): { bytes: Bytes; text: string | undefined; hasJson: boolean } {
  // Mixed line endings matter only to an editor.
  const text = toTextDraft(bytes.replaceAll("\r\n", "\n"))?.text;
  return { bytes, text, hasJson: text !== undefined && isJson(text) };
}

function download(bytes: Bytes): void {
  const href = URL.createObjectURL(
    new Blob([toArray(bytes)], { type: "application/octet-stream" }),
  );
  Object.assign(document.createElement("a"), { href, download: "value.bin" }).click();
  URL.revokeObjectURL(href);
}
