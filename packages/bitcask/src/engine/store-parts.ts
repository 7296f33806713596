import type { LogParts } from "../files/log-parts.js";
import type { DiskIndex } from "../index/disk/disk-index.js";
import type { KeyIndex } from "../index/key-index.js";
import type { ActiveLog } from "./write/active-log.js";

/** The state that reads, writes and merges share. */
export interface StoreParts extends LogParts {
  readonly keydir: KeyIndex;
  /** The same object as `keydir`, if the index is on disk. */
  readonly diskIndex: DiskIndex | undefined;
  readonly log: ActiveLog;
}
