/** Implements `clear()` for the adapters that make the client a store of another library. */

import type { KeyValueStore, RangeBounds } from "@titan/kv-common";
import { partlyDone } from "../../call/many.js";

/** Deletes by range, which the server audits. */
export async function clearRanges(
  client: KeyValueStore<string>,
  ranges: readonly RangeBounds[],
): Promise<void> {
  for (const [at, range] of ranges.entries()) {
    try {
      await client.deleteRange(range);
    } catch (error) {
      throw at > 0 ? partlyDone(error) : error;
    }
  }
}
