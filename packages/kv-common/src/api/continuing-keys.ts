import { classifyError } from "./errors.js";
import type { KeyValueStore } from "./key-value-store.js";
import type { Key } from "./requests.js";

/** Continues after its last key when a scan loses its snapshot, on any backend and release. */
export async function* continuingKeys<K extends Key>(
  store: Pick<KeyValueStore<unknown, K>, "keys">,
  prefix: Key | undefined,
  gt?: K,
): AsyncGenerator<K, void> {
  let last: K | undefined;
  try {
    for await (last of store.keys({ prefix, gt })) yield last;
  } catch (error) {
    if (last === undefined || classifyError(error).kind !== "compacted") throw error;
    yield* continuingKeys(store, prefix, last);
  }
}
