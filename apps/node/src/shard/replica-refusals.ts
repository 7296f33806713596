/** Why a replica does not take, or answer, a command. */
import type { RaftGroup } from "@titan/raft";
import { KvError } from "../kv/kv-error.js";

export function memoryFull(): KvError {
  const message =
    "the keys take all the memory that they may on a node that keeps this shard (--max-key-memory): delete some, or add nodes; " +
    "writes to keys that exist go on";
  return new KvError({ code: "INDEX_FULL", message });
}

export function tooShort(): KvError {
  return new KvError({ code: "FIELD_INVALID", message: "command: too short to be one" });
}

/** Why a replica's group has stopped on this node. */
export function damageOf(group: RaftGroup): KvError | undefined {
  if (group.status().state !== "failed") return undefined;
  const message = "the shard has stopped on this node; its log says why";
  return new KvError({ code: "STORE_FAILED", message });
}

/** Not to wait for what a replica that has stopped, or has no state, never learns: others do. */
export function assertRunning(group: RaftGroup, loss: KvError | undefined): void {
  const reason = loss ?? damageOf(group);
  if (reason !== undefined) throw reason;
}

export function lostAnswer(cause: unknown): KvError {
  const message = "the node lost the shard's state before it could answer";
  return new KvError({ code: "STORE_FAILED", message, outcome: "unknown" }, { cause });
}
