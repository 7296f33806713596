/** Finds the collections that a request appears to use, for the slow log. */

import type { KeyRange, TxnOperation } from "@titan/proto";
import { collectionCandidate } from "../../model/kv/collection-keys.js";

/** The fields in which requests, and the items of their lists, have keys. */
interface Keyed extends Partial<KeyRange>, Partial<Pick<TxnOperation, "operation">> {
  readonly key?: Uint8Array;
  readonly onlyPrefix?: Uint8Array;
  readonly range?: KeyRange;
  readonly scan?: Keyed;
  readonly putKeepingTtl?: Keyed;
}

/** Writes come first, because they say the most about a commit. */
const LISTS = ["operations", "then", "otherwise", "ranges", "gets", "keys", "reads", "compares"];
const MAX_ITEMS_PER_LIST = 256;
const MAX_CANDIDATES = 4;

/** The names are unconfirmed; see {@link collectionCandidate}. */
export function collectionCandidates(request: object): string[] {
  const items = LISTS.flatMap((field): (Keyed | Uint8Array)[] => {
    const list: unknown = Reflect.get(request, field);
    return Array.isArray(list) ? list.slice(0, MAX_ITEMS_PER_LIST) : [];
  });
  const names = [request, ...items].flatMap((item) => {
    const key = keyOf(item);
    return key instanceof Uint8Array ? (collectionCandidate(key) ?? []) : [];
  });
  return [...new Set(names)].slice(0, MAX_CANDIDATES);
}

function keyOf(item: Keyed | Uint8Array): Uint8Array | undefined {
  if (item instanceof Uint8Array) return item;
  const inner = item.scan ?? item.range ?? item.putKeepingTtl ?? item.operation?.value;
  if (inner !== undefined) return keyOf(inner);
  return item.key ?? item.onlyPrefix ?? (item.prefix?.length ? item.prefix : item.start);
}
