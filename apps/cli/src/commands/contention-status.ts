/** The rows of `status` that say where calls contend. */

import { Buffer } from "node:buffer";
import type { NodeStatus } from "@titan/client";
import { counted } from "../output/format.js";
import { jsonBytes } from "../output/json.js";
import { printable } from "../output/printable.js";

type Row = [name: string, value: string];
type HotSpot = NonNullable<NodeStatus["contention"]>["spots"][number];

const MAX_SPOTS = 3;

export function contentionRows({ contention }: NodeStatus, withKeys: boolean): Row[] {
  if (contention === undefined) {
    return withKeys ? [["hot keys", "unknown: this node is starting"]] : [];
  }
  const { spots, keys, missingNodes } = contention;
  const textOf = (spot: HotSpot): string => printable(Buffer.from(spotText(spot)));
  const rows = spots.slice(0, MAX_SPOTS).map((spot): Row => ["contention", textOf(spot)]);
  for (const spot of keys) rows.push(["hot key", `${textOf(spot)}: ${printable(spot.key)}`]);
  if (withKeys && keys.length === 0) rows.push(["hot keys", "none in the last minute"]);
  if (rows.length > 0 && missingNodes.length > 0) {
    rows.push(["", `without the counts of ${missingNodes.join(", ")}`]);
  }
  return rows;
}

export function contentionJson({ contention }: NodeStatus): object | undefined {
  if (contention === undefined) return undefined;
  const keys = contention.keys.map((spot) => ({ ...spot, key: jsonBytes(spot.key) }));
  return { ...contention, keys };
}

function spotText({ shard, keyspace, collection, conflicts, waits }: HotSpot): string {
  const place = [`shard ${shard}`];
  if (keyspace !== "") place.push(`keyspace ${keyspace}`);
  if (collection !== "") place.push(`collection ${collection}`);
  const counts = `${counted(conflicts, "conflict")}, ${counted(waits, "wait")}`;
  return `${counts} on ${place.join(", ")}`;
}
