/** Stored entries as JSON. */

import type { KeyValue, Versions } from "@titan/proto";
import { z } from "zod";
import { showBytes, toBase64Url } from "./byte-fields.js";
import { text } from "./parameters.js";

export const KEY_FIELDS = {
  key: text("The key, if it is text."),
  keyBase64: text("The key in base64, instead of `key`."),
};

export const VALUE_FIELDS = {
  value: text("The value, if it is text."),
  valueBase64: text("The value in base64, instead of `value`."),
};

export const REVISION = z
  .int()
  .min(0)
  .describe("Of the key's last change; 0 in a quorum keyspace.");
export const SHARD = z.int().describe("The shard that holds the key.");
export const TTL_LEFT = z.int().optional().describe("The time left to live, if the value expires.");

export const VERSIONS = z
  .object({
    siblingCount: z.int().optional().describe("Quorum keyspaces: the number of concurrent values."),
    siblings: z
      .array(z.object({ ...VALUE_FIELDS, ttlMs: TTL_LEFT, writtenAtMs: z.int() }))
      .optional()
      .describe("With siblings=true: the concurrent values, the newest first."),
    context: text("With siblings=true: lets a write replace exactly these values."),
  })
  .meta({ id: "Versions" });

export const ENTRY = z
  .object({
    ...KEY_FIELDS,
    ...VALUE_FIELDS,
    revision: REVISION,
    ttlMs: TTL_LEFT,
    ...VERSIONS.shape,
  })
  .meta({ id: "Entry" });

export interface EntryForm {
  readonly base64?: boolean | undefined;
  readonly keysOnly?: boolean | undefined;
  readonly siblings?: boolean | undefined;
}

export function toEntry(entry: KeyValue, form: EntryForm): z.input<typeof ENTRY> {
  const { key, value, revision, ttlMs, versions } = entry;
  const hasValue = form.keysOnly !== true && form.siblings !== true;
  // A page has thousands of entries, and assigning their fields is much faster than spreading them.
  const shown = showBytes("key", key, form.base64) as z.input<typeof ENTRY>;
  if (hasValue) showBytes("value", value, form.base64, shown);
  shown.revision = revision;
  shown.ttlMs = ttlMs;
  return versions ? { ...shown, ...toVersions(versions, form) } : shown;
}

export function toVersions(versions: Versions, form: EntryForm): z.input<typeof VERSIONS> {
  const siblings = versions.siblings.map(({ value, ttlMs, writtenAtMs }) => ({
    ...showBytes("value", value, form.base64),
    ttlMs,
    writtenAtMs,
  }));
  return {
    siblingCount: versions.count,
    siblings: form.siblings === true ? siblings : undefined,
    context: versions.context && toBase64Url(versions.context),
  };
}
