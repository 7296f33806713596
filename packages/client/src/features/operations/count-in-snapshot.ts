/** Counts in a read-only transaction, which waits its turn if the nodes have too many snapshots. */
import {
  COLLECTION,
  countKeysIn,
  ONLY_PREFIX,
  PLAIN_READ,
  type RunOptions,
  readSnapshot,
} from "@titan/kv-common";
import type { KeyRange } from "@titan/proto";
import type { CallOptions } from "../../model/requests.js";
import type { View } from "../view/view.js";

/** @param limit 0 for none */
export function countInSnapshot(
  view: View,
  range: KeyRange,
  limit: number,
  { timeoutMs, signal }: CallOptions,
): Promise<number> {
  const { prefix, start, end } = range;
  const bounds = {
    prefix,
    gte: start,
    ...(end.length > 0 && { lt: end }),
    ...(limit > 0 && { limit }),
  };
  const options: RunOptions = {
    timeoutMs,
    signal,
    independent: true,
    [PLAIN_READ]: true,
    // Counts get a line of their own, so they do not wait for the program's transactions.
    [COLLECTION]: "#count",
    [ONLY_PREFIX]: sharedPrefix(range),
  };
  return readSnapshot(
    (given) => view.transactions.run(view, (tx) => countKeysIn(tx, bounds), given),
    options,
  );
}

/** Text with which all keys of a range begin. If it has a hash tag, only one shard is needed. */
function sharedPrefix({ prefix, start, end }: KeyRange): string {
  let length = 0;
  while (length < start.length && start[length] === end[length]) length += 1;
  const shared = length > prefix.length ? start.subarray(0, length) : prefix;
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(shared).split("\uFFFD")[0] as string;
}
