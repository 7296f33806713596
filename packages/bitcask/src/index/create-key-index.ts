/** The only module that names the implementations of `KeyIndex`. */

import type { ResolvedOptions } from "../model/options.js";
import type * as diskIndex from "./disk/index.js";
import type { MemoryIndex } from "./key-index.js";
import { Keydir } from "./memory/keydir.js";

export type { LoadedDiskIndex } from "./disk/disk-index-loader.js";
export type { CheckContext, IndexCheck, RecordObserver } from "./disk/index-check.js";

type IndexOptions = Pick<ResolvedOptions, "random" | "ordered" | "maxKeydirBytes">;

/** Loads the code of the disk index, which most programs do not need. */
export function importDiskIndex(): Promise<typeof diskIndex> {
  return import("./disk/index.js");
}

/** Makes the empty memory index that a store's options ask for. */
export function createKeyIndex({ random, ordered, maxKeydirBytes }: IndexOptions): MemoryIndex {
  return new Keydir({ random }, { ordered, maxBytes: maxKeydirBytes });
}
