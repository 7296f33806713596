/** Checks each node's memory and key index. */

import { formatCount, formatSize } from "@titan/platform";
import type { NodeStatus } from "../features/admin/cluster-status.js";
import { type Finding, warning } from "./finding.js";

const KEY_MEMORY_SHARE = 0.85;
/** With less index memory, the Bloom filters do not stay cached. */
const MIN_BYTES_PER_KEY = 2;
/** A backlog is large if it exceeds both this and half of the index. */
const MIN_BACKLOG_BYTES = 1024 ** 3;

export function checkMemory(nodes: readonly NodeStatus[]): readonly Finding[] {
  return nodes.flatMap((node) => [...checkPressure(node), ...checkIndex(node)]);
}

function* checkPressure({ nodeId, activity, store }: NodeStatus): Generator<Finding> {
  if (activity?.memory === undefined) return;
  const { maxBytes, writeBytesPerSecond } = activity.memory;
  if (writeBytesPerSecond === 0) return;
  yield warning(
    "memory",
    `${nodeId} uses ${formatSize(activity.residentBytes)} of ${formatSize(maxBytes)} and limits writes to ${formatSize(writeBytesPerSecond)}/s.`,
    `Give it more memory (--max-memory)${store?.index ? "" : ", use --index disk"} or add nodes.`,
  );
}

function* checkIndex({ nodeId, store }: NodeStatus): Generator<Finding> {
  if (store === undefined) return;
  const { index, keys, keyMemoryBytes: used, maxKeyMemoryBytes: max } = store;
  // A node at the limit reports that itself.
  if (used > KEY_MEMORY_SHARE * max && used < max) {
    yield warning(
      "index",
      `The keys of ${nodeId} take ${formatSize(used)} of ${formatSize(max)}; new keys are rejected at the limit.`,
      "Restart it with --index disk, raise --max-key-memory, or add nodes.",
    );
  }
  if (index === undefined) return;
  if (keys * MIN_BYTES_PER_KEY > index.maxMemoryBytes) {
    yield warning(
      "index",
      `The index of ${nodeId} has only ${formatSize(index.maxMemoryBytes)} for ${formatCount(keys)} keys, so lookups need extra disk reads.`,
      "Give it more memory (--max-memory) or add nodes.",
    );
  }
  const bytes = index.levels.reduce((sum, level) => sum + level.bytes, 0);
  if (index.compactionBacklogBytes > Math.max(MIN_BACKLOG_BYTES, bytes / 2)) {
    yield warning(
      "index",
      `Index compaction on ${nodeId} is ${formatSize(index.compactionBacklogBytes)} behind, which slows writes.`,
      "Check its disk and CPU, write less, or add nodes.",
    );
  }
}
