/** What a command does to the room that a shard takes. Looked at only where room is short: it reads the whole command. */
import { toStoreKey } from "../kv/keyspace.js";
import type { TxnOperation } from "../kv/requests.js";
import { decodeCommand, KINDS } from "./command-codec.js";

const KIND_AT = 1;
/** Those that only ever make room. */
const FREEING: ReadonlySet<number> = new Set([
  KINDS.delete,
  KINDS["delete-range"],
  KINDS.expire,
  KINDS["drop-keyspace"],
  KINDS["close-session"],
]);

/** Whether it makes room whatever it holds, as its first bytes say. */
export function surelyFrees(command: Uint8Array): boolean {
  return FREEING.has(command[KIND_AT] ?? 0);
}

/** Whether it writes no value: one that removes keys, also several, or under a condition. */
export function writesNothing(command: Uint8Array): boolean {
  return surelyFrees(command) || keysPut(command).length === 0;
}

/** Whether it may add a key that is not there. @param has whether the store holds a key */
export function mayAddKeys(command: Uint8Array, has: (storeKey: Uint8Array) => boolean): boolean {
  if (command[KIND_AT] === KINDS["set-ttl"]) return false;
  return !surelyFrees(command) && keysPut(command).some((key) => !has(key));
}

/** Keys of the store that the command may put a value under. */
function keysPut(command: Uint8Array): readonly Uint8Array[] {
  const { body } = decodeCommand(command);
  switch (body.type) {
    case "put":
    case "increment":
    case "set-ttl":
      return [toStoreKey(body.keyspace, body.key)];
    case "compare-and-set":
      return body.newValue === undefined ? [] : [toStoreKey(body.keyspace, body.key)];
    case "batch":
      return putsOf(body.keyspace, body.operations);
    case "txn":
      return putsOf(body.keyspace, [...body.then, ...body.otherwise]);
    case "delete":
    case "take":
    case "delete-range":
    case "expire":
    case "drop-keyspace":
    case "open-session":
    case "close-session":
    case "checksum":
      return [];
  }
}

function putsOf(keyspace: number, operations: readonly TxnOperation[]): readonly Uint8Array[] {
  return operations.flatMap(({ type, key }) => (type === "put" ? [toStoreKey(keyspace, key)] : []));
}
