import type { LogParts } from "../files/log-parts.js";
import type { KeyIndex } from "../index/key-index.js";
import type { ActiveLog } from "./write/active-log.js";

/** The state that reads, writes and merges share. */
export interface StoreParts extends LogParts {
  readonly keydir: KeyIndex;
  readonly log: ActiveLog;
}
