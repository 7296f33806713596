/** A node's status as a small table. */
import type { NodeStatus } from "@titan/client";
import type { Colors } from "./output/colors.js";
import { formatCount, formatSize } from "./output/format.js";
import { formatDuration } from "./parse/quantities.js";
import { clusterRows } from "./render-cluster.js";

export function statusText(status: NodeStatus, colors: Pick<Colors, "dim">): string {
  const { store, limits, cluster } = status;
  const rows: [string, string][] = [
    ["node", `${status.nodeId} at ${status.endpoint}`],
    ["version", status.version],
    ["up for", formatDuration(status.uptimeMs)],
    ["requests", requestsText(status)],
  ];
  if (store !== undefined) {
    rows.push(
      ["keys", formatCount(store.keys)],
      ["data", `${formatSize(store.liveBytes)} live, ${formatSize(store.deadBytes)} dead`],
      ["data files", formatCount(store.dataFiles)],
      ["disk free", formatSize(store.diskFreeBytes)],
      ...memoryRow(store),
    );
  }
  if (cluster !== undefined) rows.push(...clusterRows(cluster));
  if (limits !== undefined) {
    const batch = `batch ${formatCount(limits.batchOperations)} operations, ${formatSize(limits.batchBytes)}`;
    rows.push([
      "limits",
      `key ${formatCount(limits.keyBytes)} bytes; value ${formatSize(limits.valueBytes)}; ${batch}`,
    ]);
  }
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, value]) => `${colors.dim(name.padEnd(width))}  ${value}\n`).join("");
}

/** Nodes of the first release do not say. */
function memoryRow(store: NonNullable<NodeStatus["store"]>): [string, string][] {
  const { keyMemoryBytes = 0, maxKeyMemoryBytes = 0 } = store;
  if (maxKeyMemoryBytes === 0) return [];
  return [["key memory", `${formatSize(keyMemoryBytes)} of ${formatSize(maxKeyMemoryBytes)}`]];
}

function requestsText({ requestsInFlight, limits }: NodeStatus): string {
  const most = limits === undefined ? "" : `, at most ${formatCount(limits.concurrentRequests)}`;
  return `${formatCount(requestsInFlight)} under way${most}`;
}
