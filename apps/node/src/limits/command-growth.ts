/** How many keys and bytes a write would add to its keyspace. */
import { nameOf } from "../shard/name-of.js";
import type { ShardCommand } from "../shard/shard-command.js";
import type { Usage } from "./shard-usage.js";

interface Step {
  readonly type: string;
  readonly key: Uint8Array;
  readonly value?: Uint8Array | undefined;
}

/** Bytes that a key and its value take now; 0 if it is absent. */
type SizeOf = (key: Uint8Array) => number;

const NONE: Usage = { keys: 0, bytes: 0 };

/** Conditions are not evaluated: a transaction counts with its larger branch. */
export function growthOf(body: ShardCommand["body"], sizeOf: SizeOf): Readonly<Usage> {
  if (body.type === "put") return growthBy([body], sizeOf);
  if (body.type === "batch") return growthBy(body.operations, sizeOf);
  if (body.type === "compare-and-set") {
    return growthBy([{ type: body.type, key: body.key, value: body.newValue }], sizeOf);
  }
  if (body.type === "increment" && sizeOf(body.key) === 0) {
    return { keys: 1, bytes: body.key.length + String(body.delta).length };
  }
  if (body.type !== "txn") return NONE;
  const [one, other] = [growthBy(body.then, sizeOf), growthBy(body.otherwise, sizeOf)];
  return { keys: Math.max(one.keys, other.keys), bytes: Math.max(one.bytes, other.bytes) };
}

function growthBy(steps: readonly Step[], sizeOf: SizeOf): Usage {
  const growth = { keys: 0, bytes: 0 };
  const writes = steps.filter(({ type }) => type !== "get");
  const lastWrites = new Map(writes.map((step) => [nameOf(step.key), step]));
  for (const { key, value } of lastWrites.values()) {
    const before = sizeOf(key);
    const after = value === undefined ? 0 : key.length + value.length;
    growth.keys += Math.sign(after) - Math.sign(before);
    growth.bytes += after - before;
  }
  return growth;
}
