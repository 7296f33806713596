/** The process's exit codes. They are public API, since scripts and supervisors rely on them. */

import type { NodeErrorCode } from "./node-error.js";

export const EXIT_OK = 0;
export const EXIT_CRASH = 1;
export const EXIT_USAGE = 2;
const EXIT_DATA_IN_USE = 3;
const EXIT_DATA_DAMAGED = 4;
const EXIT_DATA_NEWER = 5;
export const EXIT_DISK = 6;
export const EXIT_ADDRESS = 7;
const EXIT_STORE_FAILED = 8;
const EXIT_CLUSTER_REFUSED = 9;
/** A signal's number is added, as shells do. */
export const EXIT_SIGNAL_BASE = 128;

export const EXIT_CODES: readonly { readonly code: number; readonly meaning: string }[] = [
  { code: EXIT_OK, meaning: "normal shutdown" },
  { code: EXIT_CRASH, meaning: "internal error" },
  { code: EXIT_USAGE, meaning: "invalid flag, environment variable or config file" },
  { code: EXIT_DATA_IN_USE, meaning: "the data directory is in use by another process" },
  { code: EXIT_DATA_DAMAGED, meaning: "the data is damaged" },
  {
    code: EXIT_DATA_NEWER,
    meaning: "the data was written by a newer version, or an unsupported older one",
  },
  { code: EXIT_DISK, meaning: "disk error: permission denied, no space, or I/O failure" },
  { code: EXIT_ADDRESS, meaning: "cannot listen on an address" },
  { code: EXIT_STORE_FAILED, meaning: "the disk failed while serving" },
  { code: EXIT_CLUSTER_REFUSED, meaning: "the cluster rejected this node" },
  { code: EXIT_SIGNAL_BASE + 1, meaning: "forced by SIGHUP during shutdown" },
  { code: EXIT_SIGNAL_BASE + 2, meaning: "forced by a second SIGINT" },
  { code: EXIT_SIGNAL_BASE + 15, meaning: "forced by a second SIGTERM" },
];

export const EXIT_BY_ERROR: Readonly<Record<NodeErrorCode, number>> = {
  NODE_CONFIG_INVALID: EXIT_USAGE,
  NODE_DATA_IN_USE: EXIT_DATA_IN_USE,
  NODE_DATA_DAMAGED: EXIT_DATA_DAMAGED,
  NODE_DATA_NEWER: EXIT_DATA_NEWER,
  NODE_DATA_OLDER: EXIT_DATA_NEWER,
  NODE_DISK: EXIT_DISK,
  NODE_ADDRESS: EXIT_ADDRESS,
  NODE_STORE_FAILED: EXIT_STORE_FAILED,
  NODE_CLUSTER_REFUSED: EXIT_CLUSTER_REFUSED,
  NODE_STOPPED: EXIT_OK,
};
