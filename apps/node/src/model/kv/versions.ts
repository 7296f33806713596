/** The types of a key's concurrent values (*siblings*) in a quorum keyspace. */

export interface QuorumValue {
  readonly value: Uint8Array;
  /** Identifies the retries of one write. Empty if the client sent none. */
  readonly writeId: Uint8Array;
  /** Cluster time. It orders siblings for display and never discards one. */
  readonly writtenAtMs: number;
  readonly expiresAtMs: number | undefined;
}

export interface Versions {
  readonly key: Uint8Array;
  /** The concurrent values, newest first. */
  readonly siblings: readonly QuorumValue[];
  /** A write with this context replaces all of `siblings`. It is computed on each access. */
  readonly context: Uint8Array;
  readonly shard: number;
  readonly nowMs: number;
}
