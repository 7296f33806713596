import { posixCode } from "@titan/platform";
import { KvError } from "../kv/kv-error.js";

/** Tells the caller that this node could not write the map to its directory. */
export function throwSaveFailure(cause: unknown): never {
  const isFull = ["ENOSPC", "EDQUOT"].includes(posixCode(cause) ?? "");
  const message = `a node could not save the cluster map${isFull ? ": its disk is full" : ""}`;
  throw new KvError({ code: isFull ? "DISK_FULL" : "NOT_SERVING", message }, { cause });
}
