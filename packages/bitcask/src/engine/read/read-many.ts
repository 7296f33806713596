/** Implements `getMany` for a store, its snapshots and their typed views. */
import { checkKey } from "../../model/bytes.js";
import type { Key } from "../../model/entries.js";
import type { ReadOptions } from "../../model/options.js";
import { toArray, toOnDamage } from "../call-arguments.js";
import { limitWait } from "../call-deadline.js";
import type { Store } from "../store.js";
import type { RecordReader } from "./record-reader.js";
import { FrozenView } from "./scan.js";

export type ManyValues = Promise<(Uint8Array | undefined)[]>;

/**
 * Checks the arguments and reads the values, which may lie in shared buffers.
 * @param reader that of a snapshot, or else the store's own
 */
export function readMany(
  store: Store,
  keys: readonly Key[],
  options: ReadOptions,
  reader: RecordReader = store.reader,
): ManyValues {
  const list = toArray(keys, "getMany()", "keys");
  for (const key of list) checkKey(key, store.options.maxKeyBytes);
  const onDamage = toOnDamage(options);
  if (reader !== store.reader || options?.consistent !== true)
    return limitWait(store, options, () => reader.getMany(list, onDamage));
  const view = new FrozenView(store);
  try {
    return limitWait(store, options, () => reader.at(view).getMany(list, onDamage));
  } finally {
    // All lookups are done, and reads in progress pin their files.
    view.release();
  }
}
