/** What the parts of an open queue share, and the checks of its store. */
import {
  attempt,
  type CallOptions,
  COLLECTION,
  type Expecting,
  type Key,
  PLAIN_READ,
  type RunOptions,
  type Transaction,
} from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import type { DefaultTtlCheck } from "../records/context/default-ttl-check.js";
import type { ClusterTime } from "./cluster-time.js";
import type { Isolation } from "./isolation.js";
import type { JobCodec } from "./job-codec.js";
import type { ByteStore, Mover } from "./moves.js";
import type { QueueClock } from "./ports.js";
import { FORMAT_VERSION, type QueueKeys, toText } from "./queue-keys.js";

export type ByteTransaction = Transaction<Uint8Array, Key> & Expecting;

export interface QueueContext {
  readonly name: string;
  /** Jobs are moved as bytes, so they keep the fields that this program's schema does not know. */
  readonly store: ByteStore;
  readonly keys: QueueKeys;
  readonly codec: JobCodec;
  readonly mover: Mover;
  readonly isolation: Isolation;
  readonly clock: QueueClock;
  /** On a cluster, this is also `clock`. A call that depends on the time updates it first. */
  readonly clusterTime: ClusterTime | undefined;
  readonly defaultTtl: DefaultTtlCheck;
  readonly leaseMs: number;
  readonly backoffMs: readonly number[];
  readonly countInterruptions: boolean;
}

/** The options of a transaction that only reads, and so may be called within another one. */
export function asPlainRead({ keys }: QueueContext, call: CallOptions | undefined): RunOptions {
  return { ...call, independent: true, [PLAIN_READ]: true, [COLLECTION]: keys.root };
}

/** @param stored the value of the queue's format key */
export function checkFormat({ name, keys }: QueueContext, stored: Uint8Array | undefined): void {
  if (stored === undefined) {
    const message = `the queue ${name} is not in this store or keyspace; use a transaction of the store that it was opened on, or open it again if it was deleted`;
    throw new CollectionError("COLLECTION_DEFINITION_CHANGED", message);
  }
  const format = attempt(() => (JSON.parse(toText(stored)) as { format?: unknown }).format);
  if (format === FORMAT_VERSION) return;
  if (typeof format === "number" && format > FORMAT_VERSION) {
    const message = `the queue ${name} has format ${format}, which needs a newer release of @titan/collections`;
    throw new CollectionError("COLLECTION_UNSUPPORTED", message);
  }
  const message = `the key ${keys.formatKey} was not written by a queue; delete it, and open the queue again`;
  throw new CollectionError("COLLECTION_INCONSISTENT", message);
}

/** Adds the queue's prefix to a refusal by access control. The error keeps its class and its fields. */
export function explainDenial({ name, keys }: QueueContext, error: unknown): unknown {
  if ((Object(error) as { reason?: string }).reason !== "PERMISSION_DENIED") return error;
  const denial = error as Error;
  const { message, stack } = denial;
  const advice = `; the queue ${name} needs read and write on the prefix "${keys.root}#"`;
  // Calls that shared a request also share its error.
  if (message.includes(advice)) return denial;
  denial.message = message + advice;
  if (stack !== undefined) denial.stack = stack.replace(message, () => denial.message);
  return denial;
}
