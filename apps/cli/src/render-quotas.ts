/** Quotas and their usage as a table. */
import type { QuotaInfo } from "@titan/client";
import type { Colors } from "./output/colors.js";
import { formatCount, formatSize } from "./output/format.js";
import { table } from "./output/table.js";

export function quotasText(quotas: readonly QuotaInfo[], colors: Colors): string {
  if (quotas.length === 0) return "No keyspace has a quota. See `titan quota --help`.\n";
  const rows = quotas.map((quota) => [
    quota.isCounted ? quota.keyspace : `${quota.keyspace} (still counting)`,
    usageText(quota.usedBytes, quota.maxBytes, formatSize),
    usageText(quota.usedKeys, quota.maxKeys, formatCount),
    usageText(quota.usedRate, quota.maxRate, formatCount),
  ]);
  return table(["KEYSPACE", "SIZE", "KEYS", "CALLS/S"], rows, colors);
}

function usageText(used: number, limit: number | null, format: (value: number) => string): string {
  if (limit === null) return format(used);
  return `${format(used)} of ${format(limit)} (${Math.floor((100 * used) / limit)}%)`;
}
