/** The public types of `watch()`. */
import type * as kv from "@titan/kv-common";
import type { BitcaskError } from "../../model/errors.js";

export type { KeyWatchEvent, Watch, WatchEvent, WatchPosition } from "@titan/kv-common";

/** The store keeps no history, so a `from` that is not empty gives `BITCASK_COMPACTED`. */
export interface WatchOptions extends kv.WatchOptions<BitcaskError> {
  /**
   * The watch fails with `BITCASK_COMPACTED` when its unread changes exceed this size. Each counts
   * 128 bytes plus its key and value. @default 64 MiB
   */
  readonly maxBufferedBytes?: number | undefined;
}
