/**
 * Implements `getMany`. It reads one instant: in one request if the keys and values fit, and from a
 * snapshot if they do not. It reads each key separately only if the caller asks for that or for a
 * weaker read, and in a quorum keyspace, where no write covers two keys.
 */
import { withTimeLeft } from "@titan/kv-common";
import type { GetResponse } from "@titan/proto";
import { forMany } from "../../call/many.js";
import { wholeMs } from "../../model/call-scope.js";
import { isClientError } from "../../model/errors.js";
import type { CallOptions, GetOptions } from "../../model/requests.js";
import { readKeys } from "../snapshot/snapshot-reads.js";
import { readConsistently } from "../transaction/consistent-read.js";
import { isSizeError } from "../transaction/read-snapshot.js";
import type { View } from "../view/view.js";

type Source = Pick<View, "caller" | "keyspace" | "snapshots">;

/** A size limit of the client or of a proxy has no reason. */
const SIZE_REASONS = [undefined, "BATCH_TOO_LARGE", "REQUEST_TOO_LARGE", "RESPONSE_TOO_LARGE"];

/** @returns one result for each key */
export async function getMany(
  source: Source,
  keys: Uint8Array[],
  options: GetOptions & { readonly consistent?: boolean | undefined },
  getOne: (key: Uint8Array, options: GetOptions) => Promise<GetResponse>,
): Promise<GetResponse[]> {
  const isWeak = isWeakRead(options);
  const consistent = options.consistent ?? (!isWeak && keys.length > 1);
  if (typeof consistent !== "boolean") throw new TypeError("consistent must be true or false");
  if (!consistent) return forMany(source.caller, keys, getOne, options);
  if (isWeak) {
    throw new TypeError(
      "a consistent read is linearizable: omit consistency, maxStalenessMs and r",
    );
  }
  const { clock } = source.caller.context;
  const timeoutMs = options.timeoutMs ?? source.caller.options.timeoutMs;
  const endMs = clock.monotonicMs() + timeoutMs;
  const rest = () => withTimeLeft(options, timeoutMs, wholeMs(endMs - clock.monotonicMs()));
  try {
    return await readConsistently(source, keys, options).catch((error: unknown) => {
      if (!isTooLarge(error)) throw error;
      return readFromSnapshot(source, keys, rest);
    });
  } catch (error) {
    const isQuorumKeyspace = isClientError(error) && error.reason === "NEEDS_CONSENSUS";
    if (!isQuorumKeyspace || options.consistent === true) throw error;
    return forMany(source.caller, keys, getOne, rest());
  }
}

/** Whether the caller asks for a read that need not be linearizable. */
export function isWeakRead(
  options: Pick<GetOptions, "consistency" | "maxStalenessMs" | "r">,
): boolean {
  const { consistency = "linearizable", maxStalenessMs, r } = options;
  return consistency !== "linearizable" || (maxStalenessMs ?? r) !== undefined;
}

function isTooLarge(error: unknown): boolean {
  return isClientError(error) && isSizeError(error) && SIZE_REASONS.includes(error.reason);
}

async function readFromSnapshot(
  { snapshots, keyspace }: Source,
  keys: Uint8Array[],
  rest: () => CallOptions,
): Promise<GetResponse[]> {
  const handle = await snapshots.open(keyspace, rest());
  try {
    return await readKeys(handle, { keyspace, keys, keysOnly: false }, rest());
  } finally {
    void handle.release();
  }
}
