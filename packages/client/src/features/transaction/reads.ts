/** What a transaction reads from a cluster, and its conversion from and to messages. */
import type { KeyRead, KeySpan } from "@titan/kv-common";
import type { GetResponse, KeyRange } from "@titan/proto";
import { NO_BYTES } from "../../model/keys.js";

export interface Read extends KeyRead {
  /** 0 if the key is absent. */
  readonly revision: number;
}

export function toRead(key: Uint8Array, { found, value, revision, ttlMs }: GetResponse): Read {
  return { key, value: found ? value : undefined, revision, ttlMs };
}

export function toRange({ from, to }: KeySpan): KeyRange {
  return { prefix: NO_BYTES, start: from, end: to };
}
