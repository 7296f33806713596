/** A value that cannot be read from this replica's disk: the one key that it costs is named. */

import { reasonOf } from "@titan/platform";
import { toKvError } from "../kv/engine-failure.js";
import { fromStoreKey } from "../kv/keyspace.js";
import { KvError, type KvErrorCode } from "../kv/kv-error.js";

/** What one replica's disk has lost, and another's has. */
const DAMAGE: ReadonlySet<KvErrorCode> = new Set(["CORRUPT", "READ_FAILED"]);
const LONGEST_NAME = 64;

/** What every read is told of a replica whose store has lost something that its commands need. */
export function lostStore(cause: unknown): KvError {
  const words = reasonOf(cause);
  const message = `this replica cannot go on from what its disk has kept, and is replaced: ${words}`;
  return new KvError({ code: "CORRUPT", message }, { cause });
}

/** Whether a read failed for what is wrong with one replica's disk only. */
export function isDamage(error: unknown): error is KvError {
  return error instanceof KvError && DAMAGE.has(error.code);
}

/**
 * The same error with the key that it is about, as text in the message and in base64 in the metadata. What is no damage
 * comes back as it is.
 */
export function namingKey(error: unknown, storeKey: Uint8Array): unknown {
  const damage = toKvError(error);
  if (!isDamage(damage)) return error;
  const key = Buffer.from(fromStoreKey(storeKey));
  const text = JSON.stringify(key.toString("utf8").slice(0, LONGEST_NAME));
  const { code, outcome, metadata } = damage;
  return new KvError(
    {
      code,
      outcome,
      message: `the value of the key ${text} cannot be read: ${damage.message}`,
      metadata: { ...metadata, key: key.toString("base64") },
    },
    { cause: error },
  );
}
