/**
 * Encodes and decodes snapshot IDs. An ID contains everything that a node needs to route reads from
 * the snapshot, and a random part that identifies the lease which keeps the snapshot open.
 */

import { MalformedBytes, type Random, randomHex } from "@titan/platform";
import { decode, encode, sizedBytes, struct, type ValueOf, varint } from "../layout.js";
import { invalidField, KvError } from "./kv-error.js";

const SECRET_BYTES = 16;
const ID = struct({
  secret: sizedBytes,
  /** How many shards the cluster had. */
  shardCount: varint,
  /** Keyspaces from this number on were created later. */
  nextKeyspace: varint,
  /** When the snapshot was taken, by the cluster's clock. */
  takenAtMs: varint,
});
export type SnapshotScope = Omit<ValueOf<typeof ID>, "secret">;

/** An error lists at most so many shards. */
const LISTED_SHARDS = 64;

export function newSnapshotId(scope: SnapshotScope, random: Random): Uint8Array {
  return encode(ID, { ...scope, secret: Buffer.from(randomHex(random, 2 * SECRET_BYTES), "hex") });
}

/** @throws KvError `FIELD_INVALID` */
export function scopeOf(id: Uint8Array): SnapshotScope {
  try {
    const { secret, ...scope } = decode(ID, id);
    if (secret.length === SECRET_BYTES && scope.shardCount > 0) return scope;
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
  }
  throw invalidField("snapshot_id", "was not issued by OpenSnapshot");
}

/**
 * @param shards the shards whose part of the snapshot a node has lost, if it still has other parts
 */
export function snapshotLost(why: string, shards?: readonly number[]): KvError {
  const listed = shards && { shards: shards.slice(0, LISTED_SHARDS).join() };
  return new KvError({
    code: "CLUSTER_STATE",
    message: `the snapshot can no longer be read: ${why}; take a new one`,
    metadata: { snapshot: "lost", ...listed },
  });
}

export function isSnapshotLost(error: unknown): boolean {
  return error instanceof KvError && error.metadata["snapshot"] === "lost";
}

/** Whether a node's failure means that it cannot serve `shard` either. */
export function affects({ metadata }: KvError, shard: number): boolean {
  return metadata["shards"]?.split(",").includes(String(shard)) ?? true;
}
