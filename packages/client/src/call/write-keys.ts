/** Finds the keys of a write, which determine the shards that it needs. */

import type { KeyRange, TxnRequest } from "@titan/proto";
import { hashTagOfRange } from "@titan/ring";
import { NO_BYTES } from "../model/keys.js";

type Keyed = { readonly key: Uint8Array };
type Operation = TxnRequest["then"][number] & { readonly putKeepingTtl?: Keyed | undefined };

/** The fields in which requests with a write id name keys. */
interface Write extends Partial<Keyed> {
  readonly compares?: readonly Keyed[];
  readonly reads?: readonly Keyed[];
  readonly operations?: readonly Operation[];
  readonly then?: readonly Operation[];
  readonly otherwise?: readonly Operation[];
  readonly range?: KeyRange | undefined;
  readonly ranges?: readonly { readonly range: KeyRange | undefined }[];
}

/** @returns a key of each shard that the write involves; undefined if it involves all */
export function keysOfWrite(request: object): readonly Uint8Array[] | undefined {
  const write: Write = request;
  if (write.key !== undefined) return [write.key];
  const { compares = [], reads = [], operations = [], then = [], otherwise = [] } = write;
  const keys = [...compares, ...reads].map(({ key }) => key);
  for (const { operation, putKeepingTtl } of [...operations, ...then, ...otherwise]) {
    keys.push((operation?.value ?? putKeepingTtl)?.key ?? NO_BYTES);
  }
  for (const { range } of "range" in write ? [write] : (write.ranges ?? [])) {
    const tagged = range && hashTagOfRange(range);
    if (tagged === undefined) return undefined;
    keys.push(tagged);
  }
  return keys.length === 0 ? undefined : keys;
}
