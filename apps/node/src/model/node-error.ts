/** The errors that keep a node from starting or running. */

import { isBitcaskError } from "@titan/bitcask";
import { isRaftHostError } from "@titan/raft";
import { isRaftWalError } from "@titan/raft/wal";
import { isIndexDamage } from "./kv/engine-failure.js";

export type NodeErrorCode =
  /** A setting is invalid. */
  | "NODE_CONFIG_INVALID"
  /** Another process is using the data directory. */
  | "NODE_DATA_IN_USE"
  /** The data is corrupt. */
  | "NODE_DATA_DAMAGED"
  /** The data was written by a newer release. */
  | "NODE_DATA_NEWER"
  /** The data has a layout that is no longer supported. */
  | "NODE_DATA_OLDER"
  /** The disk is full, denied access or reported an error. */
  | "NODE_DISK"
  /** The node cannot listen on a configured address. */
  | "NODE_ADDRESS"
  /** The disk failed while the node was serving. */
  | "NODE_STORE_FAILED"
  /** The cluster rejected this node, or cannot be created as configured. */
  | "NODE_CLUSTER_REFUSED"
  /** The node was stopped before it joined a cluster. */
  | "NODE_STOPPED";

/** An error whose message is meant for whoever runs the node, and says what to do. */
export class NodeError extends Error {
  override readonly name: string = "NodeError";
  readonly code: NodeErrorCode;

  constructor(code: NodeErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

const ELSEWHERE = "or choose another --data-dir";
const NEWER = `run a newer titan-node, ${ELSEWHERE}`;
/**
 * Names the user by numeric ID, because a container's user may have another name on the host, or
 * none.
 */
const USER = process.getuid === undefined ? "this user" : `user ${process.getuid()}`;
const RIGHTS = `give ${USER} read and write permission on it, ${ELSEWHERE}`;
const SPACE = `free space on its disk, ${ELSEWHERE}`;
const CHECK = `check the path and the disk, ${ELSEWHERE}`;
const REPLACE =
  "nothing was changed. If the node belongs to a multi-node cluster, replace it: remove it (titan leave) and " +
  "start it with an empty --data-dir and --join; if it is the only node, restore the directory from a copy";

const HINTS: ReadonlyMap<string, readonly [NodeErrorCode, string]> = new Map([
  ["BITCASK_LOCKED", ["NODE_DATA_IN_USE", ELSEWHERE]],
  ["BITCASK_CORRUPT", ["NODE_DATA_DAMAGED", REPLACE]],
  ["BITCASK_NEWER_FORMAT", ["NODE_DATA_NEWER", NEWER]],
  ["BITCASK_ACCESS_DENIED", ["NODE_DISK", RIGHTS]],
  ["BITCASK_DISK_FULL", ["NODE_DISK", SPACE]],
  ["BITCASK_TOO_MANY_FILES", ["NODE_DISK", "raise the open file limit (ulimit -n)"]],
  ["BITCASK_WRITE_FAILED", ["NODE_DISK", "check the disk"]],
  ["BITCASK_SYNC_FAILED", ["NODE_DISK", "check the disk"]],
  ["BITCASK_READ_FAILED", ["NODE_DISK", CHECK]],
  ["RAFT_WAL_LOCKED", ["NODE_DATA_IN_USE", ELSEWHERE]],
  ["RAFT_WAL_DAMAGED", ["NODE_DATA_DAMAGED", REPLACE]],
  ["RAFT_WAL_WRONG_NODE", ["NODE_DATA_DAMAGED", REPLACE]],
  ["RAFT_WAL_NEWER_FORMAT", ["NODE_DATA_NEWER", NEWER]],
  ["RAFT_WAL_READ_FAILED", ["NODE_DISK", CHECK]],
  ["RAFT_WAL_WRITE_FAILED", ["NODE_DISK", `check the path and the disk, ${RIGHTS}`]],
  ["RAFT_WAL_SYNC_FAILED", ["NODE_DISK", "check the disk"]],
  ["RAFT_WAL_DISK_FULL", ["NODE_DISK", SPACE]],
  ["RAFT_WAL_TOO_MANY_FILES", ["NODE_DISK", "then start the node again"]],
  ["RAFT_HOST_STATE_MISMATCH", ["NODE_DATA_DAMAGED", REPLACE]],
  ["RAFT_HOST_SNAPSHOT_DAMAGED", ["NODE_DATA_DAMAGED", REPLACE]],
]);
const DISK_HINTS: ReadonlyMap<string, string> = new Map([
  ["EACCES", RIGHTS],
  ["EPERM", RIGHTS],
  ["EROFS", RIGHTS],
  ["ENOSPC", SPACE],
  ["EDQUOT", SPACE],
  ["EMFILE", "raise the open file limit (ulimit -n)"],
  ["ENFILE", "raise the open file limit (ulimit -n)"],
  ["EIO", "check the disk"],
  ["ENOTDIR", CHECK],
  ["EISDIR", CHECK],
  ["ENOENT", CHECK],
  ["EEXIST", CHECK],
]);

/** Explains a failure of disk or data and what to do about it; undefined for other errors. */
export function toNodeError(error: unknown, dataDir: string): NodeError | undefined {
  if (error instanceof NodeError) return error;
  if (!(error instanceof Error)) return undefined;
  const hint = hintOf(error);
  if (hint === undefined) return undefined;
  const [code, advice] = hint;
  const message = `data directory ${dataDir}: ${error.message}; ${advice}`;
  return new NodeError(code, message, { cause: error });
}

/** Replaces the advice that does not apply in a container, whose engine sets paths and limits. */
export function withContainerAdvice(message: string): string {
  return message
    .replace(ELSEWHERE, "or mount another volume")
    .replaceAll("ulimit -n", "docker run --ulimit nofile");
}

/** Whether the disk refused a read or a write, or damaged an index. The data may be intact. */
export function isDiskError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return hintOf(error)?.[0] === "NODE_DISK" || isIndexDamage(error) || isDiskError(error.cause);
}

function hintOf(error: Error): readonly [NodeErrorCode, string] | undefined {
  if (isBitcaskError(error) || isRaftWalError(error)) return HINTS.get(error.code);
  if (isRaftHostError(error)) {
    // The Raft host wraps the errors of state machines, logs and files, so check the cause too.
    return (
      HINTS.get(error.code) ?? (error.cause instanceof Error ? hintOf(error.cause) : undefined)
    );
  }
  const advice = "code" in error ? DISK_HINTS.get(String(error.code)) : undefined;
  return advice === undefined ? undefined : ["NODE_DISK", advice];
}
