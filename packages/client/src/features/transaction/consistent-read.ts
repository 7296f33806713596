/** Reads keys atomically in one request, for `getMany` and for transactions. */
import type { GetResponse } from "@titan/proto";
import type { Caller } from "../../call/caller.js";
import { notApplied } from "../../model/errors.js";
import type { CallOptions } from "../../model/requests.js";
import { explainUnsupported } from "../../model/transaction-refusals.js";

/** @returns one result for each key, all as of one instant */
export async function readConsistently(
  { caller, keyspace }: { readonly caller: Caller; readonly keyspace: string },
  keys: readonly Uint8Array[],
  options: CallOptions,
): Promise<GetResponse[]> {
  if (keys.length === 0) {
    caller.checkCallable(options);
    return [];
  }
  try {
    const request = { gets: keys.map((key) => ({ key })), ranges: [], keyspace };
    const { results } = (await caller.call("getMany", request, options)).answer;
    if (results.length === keys.length) return results;
  } catch (error) {
    throw explainUnsupported(error, "a consistent read");
  }
  throw notApplied("CLIENT_PROTOCOL", "the server did not return one result for each key");
}
