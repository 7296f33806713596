/**
 * Adds the name of the relevant setting to an error about a size limit. This happens only when the
 * error is sent to a client, because replicas of all releases must produce identical messages.
 */
import type { KvError, KvErrorCode } from "./kv-error.js";

/** By the error's code, and its `unit` if it has one. */
const SETTINGS: ReadonlyMap<string, string> = new Map<`${KvErrorCode}${string}`, string>([
  ["KEY_TOO_LARGE", "--max-key-bytes"],
  ["VALUE_TOO_LARGE", "--max-value-bytes"],
  ["BATCH_TOO_LARGE bytes", "--max-batch-bytes"],
  ["BATCH_TOO_LARGE operations", "--max-batch-operations"],
  ["RESPONSE_TOO_LARGE", "--max-response-bytes"],
  ["TOO_MANY_SIBLINGS bytes", "--max-response-bytes"],
  ["TOO_MANY_SIBLINGS siblings", "--max-siblings"],
]);

/** The error's message, followed by the setting of its limit unless it already mentions one. */
export function messageWithSetting({ code, message, metadata }: KvError): string {
  const { limit, unit } = metadata;
  if (limit === undefined || message.includes("--max-")) return message;
  // A shard reports this limit with the code and unit of a batch.
  if (message.startsWith("the JSON conditions")) return `${message} (--max-response-bytes)`;
  const setting = SETTINGS.get(unit === undefined ? code : `${code} ${unit}`);
  return setting === undefined ? message : `${message} (${setting})`;
}
