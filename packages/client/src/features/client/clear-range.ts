/** Implements `clear()` for the adapters that make the client a store of another library. */

import type { KeyValueStore, RangeBounds } from "@titan/kv-common";
import { deleteEach, partlyDone } from "../../call/many.js";
import { isClientError } from "../../model/errors.js";

/** Deletes by range, which the server audits, or key by key if the cluster is too old for that. */
export async function clearRanges(
  client: KeyValueStore<string>,
  ranges: readonly RangeBounds[],
): Promise<void> {
  for (const [at, range] of ranges.entries()) {
    try {
      await client.deleteRange(range).catch((error: unknown) => {
        if (!isUnsupported(error)) throw error;
        return deleteEach(client.view({ keys: "bytes" }).keys(range), (key) => client.delete(key));
      });
    } catch (error) {
      throw at > 0 ? partlyDone(error) : error;
    }
  }
}

function isUnsupported(error: unknown): boolean {
  if (!isClientError(error) || error.outcome !== "not-applied") return false;
  return error.code === "CLIENT_UNIMPLEMENTED" || error.reason === "CLUSTER_STATE";
}
