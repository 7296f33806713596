/**
 * Describes the transactions that may be only partly in a stale backup (one read without a
 * majority), and how the backup stores that list.
 */

import { isUtf8 } from "node:buffer";
import { counted } from "@titan/platform";
import type { BackupRescue } from "./manifest.js";

export interface InDoubtKey<Key = Uint8Array> {
  readonly key: Key;
  /** Whether the backup has the transaction's write to it. A later write may have replaced that. */
  readonly state: "applied" | "missing" | "unknown";
}

/** A transaction of which the backup may have only some writes, or which read from a lost state. */
export interface InDoubtTransaction<Key = Uint8Array> {
  readonly type: "transaction";
  readonly id: string;
  readonly keyspace: string;
  /** The keys that it puts or deletes. */
  readonly keys: readonly InDoubtKey<Key>[];
  /** False if it may have written other keys as well. */
  readonly exact: boolean;
}

/**
 * A shard whose keys may be affected by partial transactions, where the backup cannot tell which
 * keys. It reports the shard's range of tokens (hashes of keys) instead, so any key in that range
 * is in doubt.
 */
export interface InDoubtRange {
  readonly type: "range";
  readonly shard: number;
  /** The bounds of the range, in hexadecimal. The end is not included. */
  readonly startToken: string;
  readonly endToken: string;
  /** Whether the backup may have those transactions' writes to this range, or may lack them. */
  readonly state: "applied" | "missing";
  /** The log entries that the shard is known to lack, unless it has no surviving replica. */
  readonly lostEntries?: number | undefined;
  readonly exact: false;
}

export type InDoubt<Key = Uint8Array> = InDoubtTransaction<Key> | InDoubtRange;

/** As in an export, a key is text if it is UTF-8. */
type StoredKey = string | { readonly base64: string };
/** One line of `in-doubt.jsonl`. */
export type StoredDoubt = InDoubt<StoredKey>;

export const IN_DOUBT_FILE = "in-doubt.jsonl";
const NAMED_KEYS = 8;
const NAMED_KEY_LENGTH = 100;

export function toStoredKey(key: Uint8Array): StoredKey {
  return isUtf8(key)
    ? Buffer.from(key).toString()
    : { base64: Buffer.from(key).toString("base64") };
}

function toBytes(key: StoredKey): Buffer {
  return typeof key === "string" ? Buffer.from(key) : Buffer.from(key.base64, "base64");
}

export function fromStored(doubt: StoredDoubt): InDoubt {
  if (doubt.type === "range") return doubt;
  return { ...doubt, keys: doubt.keys.map(({ key, state }) => ({ key: toBytes(key), state })) };
}

/** Selects the doubts that affect these Raft keyspaces and this prefix, which is in hex. */
export function within(
  doubts: readonly StoredDoubt[],
  keyspaces: readonly string[],
  prefix: string,
): StoredDoubt[] {
  const hasPrefix = ({ key }: InDoubtKey<StoredKey>) =>
    toBytes(key).toString("hex").startsWith(prefix);
  return doubts.filter((one) =>
    one.type === "range"
      ? keyspaces.length > 0
      : keyspaces.includes(one.keyspace) && (!one.exact || one.keys.some(hasPrefix)),
  );
}

export function countDoubts(
  doubts: readonly StoredDoubt[],
): Pick<BackupRescue, "transactions" | "keys" | "ranges" | "exact"> {
  const transactions = doubts.filter((one) => one.type === "transaction");
  return {
    transactions: transactions.length,
    keys: transactions.reduce((sum, { keys }) => sum + keys.length, 0),
    ranges: doubts.length - transactions.length,
    exact: doubts.every(({ exact }) => exact),
  };
}

/** The counts and the first keys, for a message. */
export function describeDoubts(doubts: readonly StoredDoubt[]): string {
  const { transactions, keys, ranges } = countDoubts(doubts);
  const named = doubts
    .flatMap((one) => (one.type === "range" ? [] : one.keys))
    .slice(0, NAMED_KEYS)
    .map(({ key, state }) => `${quote(key)} ${state}`);
  if (keys > named.length) named.push(`and ${counted(keys - named.length, "more key")}`);
  const inRanges = `transactions with unknown keys in ${counted(ranges, "token range")}`;
  if (transactions === 0) return `${inRanges} are in doubt`;
  const listed = `${counted(transactions, "transaction")} ${transactions === 1 ? "is" : "are"} in doubt`;
  return `${listed} (${named.join(", ")})${ranges === 0 ? "" : `, as are ${inRanges}`}`;
}

/** Quotes a key and escapes its control characters, since the message may reach a terminal. */
function quote(key: StoredKey): string {
  const text = typeof key === "string" ? key : `base64:${key.base64}`;
  const short = text.length > NAMED_KEY_LENGTH ? `${text.slice(0, NAMED_KEY_LENGTH)}...` : text;
  return JSON.stringify(short).replaceAll(
    /[\p{C}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  );
}
