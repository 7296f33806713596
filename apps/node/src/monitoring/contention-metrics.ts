/** The metric of contention. Its labels never contain a key or a hash tag. */

import { Gauge, type Registry } from "@prometheus-io/client";
import type { HotSpot } from "@titan/proto";

/**
 * The maximum number of collections with their own label. It applies to the node's whole lifetime,
 * because Prometheus keeps every series that it has seen.
 */
const MAX_COLLECTIONS = 64;
const OTHER = { keyspace: "(other)", collection: "(other)" };
/** Matches the hash tag in a name. Tags often identify customers, and their number is unbounded. */
const HASH_TAG = /^\{.*\}/;

/** @returns a function that replaces the series */
export function contentionMetrics(
  registry: Registry,
): (spots: readonly HotSpot[], hidesNames: boolean) => void {
  const gauge = new Gauge({
    name: "titan_contended_calls",
    help: "Conflicts and waits of about the last minute, in the 16 most contended places.",
    labelNames: ["shard", "keyspace", "collection", "kind"],
    registers: [registry],
  });
  const labelled = new Set<string>();
  return (spots, hidesNames) => {
    gauge.reset();
    for (const { shard, keyspace, collection: name, conflicts, waits } of spots) {
      const collection = name.replace(HASH_TAG, "{*}");
      const id = `${keyspace} ${collection}`;
      if (labelled.size < MAX_COLLECTIONS) labelled.add(id);
      const labels = {
        shard,
        ...(labelled.has(id) && !hidesNames ? { keyspace, collection } : OTHER),
      };
      gauge.inc({ ...labels, kind: "conflict" }, conflicts);
      gauge.inc({ ...labels, kind: "wait" }, waits);
    }
  };
}
